/** Nothing piles up under a long run of edits with kills. `BELLWETHER_EDITS` sets their number. */
import { isDeepStrictEqual } from 'node:util';
import { afterAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { createPrng } from '#base/prng.ts';
import { undoPointsMax } from '#cluster/catalog/names/name-undo.ts';
import { filesOfTar, tarOf, wideFiles } from './folders.ts';
import { createNameCluster, eventually, type NodeName, nodes } from './name-cluster.ts';
import { tarType } from './requests.ts';
import { blocksOf, keyOf } from './stored-blocks.ts';

const edits = Number(process.env.BELLWETHER_EDITS ?? 2000);
const kills = 10;
const clients = 32;
const filesOfClient = 20;
/** What awaits its entry stays until its lease ends. */
const restMsMax = 300_000;
/** What any table of the catalog may gain, whatever the number of edits: kills add ballots, too. */
const rowsMax = 300;
/** These tables hold the latest results, up to a limit of their own. */
const windows = ['idempotency', 'session_results'];

const { cluster, ask, must, storeOf, catalogRows, startAll } = await createNameCluster();
afterAll(cluster.stop);

const [first] = nodes;
const files = new Map(wideFiles('wide', 'soak'));
let begun = 0;
let acknowledged = 0;

/** Writes, replaces and removes its own files. It repeats each edit until that is acknowledged. */
async function work(client: number): Promise<void> {
  const prng = createPrng(client + 1);
  while (begun < edits) {
    const number = ++begun;
    const path = `${prng.pick(['wide', 'few'])}/${client}-${prng.int(filesOfClient / 2)}`;
    const isRemoval = files.has(path) && prng.chance(0.3);
    const body = Buffer.alloc(number % 500 === 0 ? 1_100_000 : 1000, `${number} `);
    const request = `${isRemoval ? 'DELETE' : 'PUT'} /v1/names/soak/files/${path}`;
    const headers = { 'idempotency-key': `edit-${number}` };
    await eventually(request, async () => {
      const answer = await ask(prng.pick(nodes), request, { headers, ...(!isRemoval && { body }) });
      return answer.ok ? null : answer.text;
    });
    if (isRemoval) files.delete(path);
    else files.set(path, body);
    acknowledged += 1;
  }
}

async function killInTurn(): Promise<void> {
  for (let kill = 1; kill <= kills; kill++) {
    const due = (edits * kill) / (kills + 1);
    await eventually(`${due} edits`, () => (acknowledged < due ? acknowledged : null), 1_800_000);
    await cluster.signal(present(nodes[kill % nodes.length], 'a node'), 'SIGKILL');
    await startAll();
  }
}

async function cidsAt(path: string, field: string): Promise<string[]> {
  const { json } = await must(first, `GET ${path}`);
  return (json[field] as { cid: string }[]).map(({ cid }) => cid);
}

/** How a node's catalog and store differ from what these versions need; null if they don't. */
function surplusOn(node: NodeName, versions: readonly string[]): object | null {
  const store = storeOf(node);
  const lists = versions.map((cid) => blocksOf(cid, [store]));
  const needed = new Set(lists.flatMap((blocks) => blocks ?? []).map(keyOf));
  const figures = {
    missingVersions: lists.filter((blocks) => blocks === null).length,
    extraBlocks: store.keys().filter((key) => !needed.has(key)).length,
    extraPins: (catalogRows(node).pins ?? Number.NaN) - new Set(versions).size,
  };
  return Object.values(figures).every((count) => count === 0) ? null : { node, ...figures };
}

function comeToRest(versionsNow: () => Promise<string[]>): Promise<void> {
  async function surplus(): Promise<object | null> {
    await ask(first, 'POST /v1/gc');
    const versions = await versionsNow();
    return nodes.map((node) => surplusOn(node, versions)).find((one) => one !== null) ?? null;
  }
  return eventually('only what the versions need is left', surplus, restMsMax);
}

test(`${edits} edits and ${kills} kills leave only the kept versions, and \`name rm\` nothing`, {
  timeout: 3_600_000,
}, async () => {
  await startAll();
  const tar = { body: await tarOf(files), headers: { 'content-type': tarType } };
  await must(first, 'PUT /v1/names/soak/files/?timeoutMs=60000', tar);
  const before = catalogRows(first);
  await Promise.all([killInTurn(), ...Array.from({ length: clients }, (_, i) => work(i))]);

  const versions = () => cidsAt('/v1/names/soak/history?consistency=linearizable', 'versions');
  await comeToRest(versions);
  // The run touches at most two hours, and each keeps its oldest undo point.
  expect((await versions()).length).toBeLessThanOrEqual(15 + undoPointsMax + 2);
  for (const node of nodes) {
    const { bytes } = await must(node, 'GET /v1/content/@soak');
    // `toEqual` takes minutes for maps of this size.
    expect(isDeepStrictEqual(await filesOfTar(bytes), files), `the files on ${node}`).toBe(true);
    const rows = catalogRows(node);
    console.log(`note: rows on ${node}: ${JSON.stringify(rows)}`);
    expect.soft(rows.tombstones, `tombstones on ${node}`).toBeLessThanOrEqual(15);
    for (const [table, count] of Object.entries(rows))
      if (!windows.includes(table))
        expect.soft(count - (before[table] ?? 0), `${table} on ${node}`).toBeLessThan(rowsMax);
  }

  await must(first, 'DELETE /v1/names/soak');
  await comeToRest(async () => []);
});
