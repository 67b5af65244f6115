/**
 * Five voters, three of them killed: what is left serves content by its CID, gives an old answer
 * only when asked to, says that and why it decides nothing, and takes no write. With the others
 * back it goes on, and nothing is lost.
 */
import { afterEach, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { type Cluster, createCluster, getJson, type Page, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';
import { compare, createWriter, readIndex } from './writer.ts';

const names = ['master-1', 'master-2', 'worker-1', 'worker-2', 'worker-3'];
const survivors = ['worker-2', 'worker-3'];
let cluster: Cluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

type ModePage = Page & { mode: string; degradedReason: string | null };

/**
 * The last entry that any survivor knows as decided. What one of them knows it may still tell the
 * other, so how far a single one has come says nothing.
 */
async function decidedUpTo(it: Cluster): Promise<number> {
  const pages = await Promise.all(survivors.map(it.status));
  return Math.max(...pages.map((page) => present(page, 'a survivor answers').log.commitIndex));
}

async function put(it: Cluster, name: string, path: string): Promise<Response> {
  return fetch(`${it.node(name).url}${path}`, {
    method: 'PUT',
    headers: { authorization: `Bearer ${it.token(name)}`, 'content-type': 'application/json' },
    body: '{"to":"nowhere"}',
  });
}

test('three of five voters are killed', async () => {
  const it = await createCluster({ names });
  cluster = it;
  it.startAll();
  await it.leader();
  await it.voters(5);
  const target = { url: it.node('worker-3').url, token: it.token('worker-3') };
  const writer = createWriter({ target: () => target, prefix: 'k' });
  await until('writes flow', () => (writer.acknowledged.size > 50 ? true : null), {
    deadlineMs: 60_000,
  });
  await writer.stop();
  const text = 'content that a survivor holds';
  const added = await fetch(`${target.url}/v1/content?name=note&min=1&max=2`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${target.token}`,
      'content-type': 'application/octet-stream',
    },
    body: text,
  });
  expect(added.status).toBe(201);
  const { cid } = (await added.json()) as { cid: string };

  // The three that die may have been the majority of a write.
  for (const name of survivors)
    await until(
      `${name} has every acknowledged write`,
      async () => {
        const found = await readIndex(it.node(name).url, 'k');
        return compare(writer.acknowledged, found).lost.length === 0 ? true : null;
      },
      { deadlineMs: 60_000 },
    );
  for (const name of names.slice(0, 3)) await it.signal(name, 'SIGKILL');
  for (const name of survivors)
    await until(
      `${name} says that there is no quorum`,
      async () => {
        const page = (await it.status(name)) as ModePage | null;
        const told = page?.mode === 'degraded' && page.degradedReason === 'no-quorum';
        // One that was elected between two kills leads until its lease is over, and tells the
        // other what was decided before.
        return told && page.election.leader === null ? page : null;
      },
      { deadlineMs: 60_000, seen: () => it.status(name) },
    );
  const ready = await fetch(`${it.node('worker-2').url}/readyz`);
  expect(ready.status).toBe(503);
  const unready = (await ready.json()) as { unmet: string[] };
  expect(unready).toMatchObject({ mode: 'degraded', degradedReason: 'no-quorum' });
  expect(unready.unmet).toContain('quorum');
  expect((await fetch(`${it.node('worker-2').url}/livez`)).status).toBe(200);

  // Local reads and content go on.
  const before = await decidedUpTo(it);
  for (const name of survivors)
    expect(compare(writer.acknowledged, await readIndex(it.node(name).url, 'k'))).toMatchObject({
      lost: [],
      doubled: [],
    });
  const got = await fetchAsOwner(`${target.url}/v1/content/${cid}`);
  expect(await got.text()).toBe(text);
  const run = (...words: string[]) =>
    runCommand(it.program, [...words, '--data', it.node('worker-3').data]);
  const [plain, stale, diagnosis] = await Promise.all([
    run('cat', 'note'),
    run('cat', 'note', '--stale'),
    run('pin', 'status', cid),
  ]);
  expect(plain).toMatchObject({ exit: 5, out: '', err: expect.stringContaining('--stale') });
  expect(stale).toMatchObject({ exit: 0, out: text });
  expect(diagnosis).toMatchObject({ exit: 0, out: expect.stringContaining(cid) });
  // Nothing is decided: not a write, not a plain read, not by itself.
  const refused = await put(it, 'worker-3', '/v1/index/knowledge_graph/lost?timeoutMs=1000');
  expect([503, 504]).toContain(refused.status);
  const asked = '/v1/index/knowledge_graph/k1?timeoutMs=1000';
  expect(await getJson(`${target.url}${asked}`)).toBeNull();
  expect(await decidedUpTo(it)).toBe(before);
  expect((await it.status('worker-3'))?.election).toMatchObject({ acting: false, leader: null });

  it.startAll();
  await it.leader();
  const kept = await put(it, 'worker-3', '/v1/index/knowledge_graph/found');
  expect(kept.status).toBe(200);
  const page = (await it.status('worker-3')) as ModePage | null;
  expect(page).toMatchObject({ mode: 'normal', degradedReason: null });
  const found = await readIndex(it.node('worker-3').url, 'k');
  expect(compare(writer.acknowledged, found)).toMatchObject({ lost: [], doubled: [] });
});
