/** Edits of one name through all nodes, while the leader and then a holder are killed. */
import { afterAll, expect, test } from 'vitest';
import type { ContentListing, NameHistory } from '#api/client/index.ts';
import { createPrng } from '#base/prng.ts';
import type { AskedChange } from '#base/wire/files/edit-message.ts';
import { undoPointsMax } from '#cluster/catalog/names/name-undo.ts';
import { runsWholeTables } from '../tables.ts';
import { createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';
import { blocksOf, storedBlocks } from './stored-blocks.ts';

const clients = runsWholeTables ? 64 : 16;
const deadline = { deadlineMs: 120_000, everyMs: 100 };
const names = ['master-1', 'master-2', 'worker-1'];
const cluster = await createCluster({ names, isLean: false });
afterAll(cluster.stop);

/** A client's files by their paths. Only that client changes them. */
type Files = ReadonlyMap<string, string>;

async function send(node: string, changes: readonly AskedChange[]): Promise<number> {
  const response = await fetch(`${cluster.node(node).url}/v1/names/home/files`, {
    method: 'POST',
    headers: { authorization: `Bearer ${cluster.token(node)}`, 'content-type': 'application/json' },
    body: JSON.stringify({ changes }),
  }).catch(() => null);
  await response?.body?.cancel();
  return response?.status ?? 0;
}

/**
 * Writes, moves and removes until it is stopped. An edit without a clear answer may still be made,
 * so the client then leaves that folder alone, and notes both states that it may have.
 */
async function work(client: number, run: { acknowledged: number; isOver: boolean }) {
  const prng = createPrng(client + 1);
  const folders = new Map<string, Files[]>();
  let folder = `${client}-0`;
  let files: Files = new Map();
  for (let step = 0; !run.isOver; step++) {
    const next = new Map(files);
    const fresh = `${folder}/${step}`;
    const old = files.size < 2 ? null : prng.pick([...files.keys()]);
    const kind = old === null ? 'put' : prng.pick(['put', 'replace', 'move', 'remove']);
    const path = kind === 'put' || old === null ? fresh : old;
    let change: AskedChange = { type: 'put', path, text: `${fresh} `.repeat(50) };
    if (kind === 'move') change = { type: 'move', from: path, to: fresh };
    if (kind === 'remove') change = { type: 'remove', path };
    if (change.type === 'put') next.set(path, change.text ?? '');
    else next.delete(path);
    if (kind === 'move') next.set(fresh, files.get(path) ?? '');
    const running = cluster.nodes.filter((node) => node.running());
    const status = await send(prng.pick(running).name, [change]);
    expect([404, 409], `the answer to ${JSON.stringify(change)}`).not.toContain(status);
    folders.set(folder, status === 200 ? [next] : [files, next]);
    if (status === 200) run.acknowledged += 1;
    else folder = `${client}-${step + 1}`;
    files = status === 200 ? next : new Map();
  }
  return folders;
}

/** A node that has just returned may have to fetch the blocks, so a read has no time limit. */
async function read(url: string): Promise<string> {
  const response = await fetchAsOwner(url);
  const text = await response.text();
  expect(response.status, `${url}: ${text}`).toBe(200);
  return text;
}

async function filesOf(url: string, cid: string): Promise<Map<string, string>> {
  const listing: ContentListing = JSON.parse(await read(`${url}/v1/content/${cid}?list=true`));
  const files = new Map<string, string>();
  for (const { path, type } of listing.items)
    if (type === 'file') files.set(path, await read(`${url}/v1/content/${cid}/${path}`));
  return files;
}

test('every acknowledged edit is in the final tree, and the passed states go', async () => {
  cluster.startAll();
  await cluster.voters(3);
  for (const name of names) {
    const isMade = async () => (await send(name, [{ type: 'mkdir', path: name }])) === 200 || null;
    await until(`${name} makes a folder`, isMade, deadline);
  }
  const run = { acknowledged: 0, isOver: false };
  const working = Promise.all(Array.from({ length: clients }, (_, client) => work(client, run)));
  async function goOn(): Promise<void> {
    const wanted = run.acknowledged + 3 * clients;
    const isReached = () => run.acknowledged >= wanted || null;
    await Promise.race([working, until('edits are acknowledged', isReached, deadline)]);
  }
  try {
    await goOn();
    const leader = await cluster.leader();
    for (const victim of [leader, names.find((name) => name !== leader) ?? '']) {
      await cluster.signal(victim, 'SIGKILL');
      await goOn();
      cluster.start(victim);
      await cluster.voters(3);
    }
  } finally {
    run.isOver = true;
  }
  const folders = (await working).flatMap((own) => [...own]);

  const { url } = cluster.node(await cluster.leader());
  // An edit queues behind those that are still under way.
  for (const name of names) expect(await send(name, [{ type: 'mkdir', path: 'end' }])).toBe(200);
  const history: NameHistory = JSON.parse(await read(`${url}/v1/names/home/history`));
  const cid = history.versions[0]?.cid ?? '';
  const stored = [...(await filesOf(url, cid))];
  for (const [folder, possible] of folders) {
    const found = new Map(stored.filter(([path]) => path.startsWith(`${folder}/`)));
    expect(possible, folder).toContainEqual(found);
  }
  const whole = cluster.nodes.filter(({ data }) => blocksOf(cid, [storedBlocks(data)]) !== null);
  expect(whole.length).toBeGreaterThanOrEqual(2);

  // The run, at most five steps and the undo points stay, once search has caught up.
  const isIndexed = async () =>
    (await getJson<{ pending: number }>(`${url}/v1/indexing`))?.pending === 0 || null;
  await until('the states are indexed', isIndexed, deadline);
  const pinsLeft = async () =>
    (await getJson<{ pins: unknown[] }>(`${url}/v1/pins?name=home`))?.pins.length;
  // The test may touch two hours, and the oldest undo point of each stays too.
  await expect.poll(pinsLeft, { timeout: 120_000 }).toBeLessThanOrEqual(6 + undoPointsMax + 2);
  // A name with a `keep` of its own has no undo points.
  const words = ['name', 'set', 'home', '--keep', '9', '--data', cluster.node('master-1').data];
  expect(await runCommand(cluster.program, words)).toMatchObject({ exit: 0 });
  await expect.poll(pinsLeft, { timeout: 120_000 }).toBeLessThanOrEqual(6);
}, 600_000);
