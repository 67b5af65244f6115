/** What a name promises about its edits and its copies, when nodes freeze, stop or lose blocks. */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { present } from '#base/assert.ts';
import { sampleOf } from '../tables.ts';
import { cidOfFile } from './folders.ts';
import { createNameCluster, eventually, except, type NodeName, nodes } from './name-cluster.ts';
import type { Answer } from './requests.ts';

const { cluster, ask, must, rootOf, read, sync, holdersOf, copied, storeOf, ...control } =
  await createNameCluster();
beforeAll(control.startAll);
afterAll(cluster.stop);

const [first] = nodes;
const other = (node: NodeName): NodeName => present(except(node)[0], 'another node');
const fileAt = (path: string): string => `/v1/names/${path.replace('/', '/files/')}`;
const rawCid = async (text: string): Promise<CID> => CID.parse(await cidOfFile(Buffer.from(text)));

/** Writes a file such as `NAME/PATH`, and returns the name's new CID. */
async function put(node: NodeName, path: string, text: string): Promise<string> {
  const { json } = await must(node, `PUT ${fileAt(path)}?timeoutMs=60000`, { body: text });
  return present(json.cid, 'the CID of the name');
}

/** Syncs these texts to the name, and waits for so many copies. */
async function make(name: string, texts: Record<string, string>, query: string, copies: number) {
  const { json, text } = await sync(first, name, texts, query);
  const cid = present(json.cid, text);
  await copied(cid, copies);
  return cid;
}

async function whileFrozen<T>(node: NodeName, act: () => Promise<T>): Promise<T> {
  await cluster.signal(node, 'SIGSTOP');
  try {
    return await act();
  } finally {
    await cluster.signal(node, 'SIGCONT');
    await control.startAll();
  }
}

/** One client for each endpoint writes new files, each with its own name as its text. */
function writeFiles(name: string, endpoints: readonly NodeName[], timeoutMs: number) {
  const answers = new Map<string, Answer>();
  let isOver = false;
  async function write(endpoint: NodeName): Promise<void> {
    while (!isOver) {
      const file = randomUUID();
      const request = `PUT ${fileAt(`${name}/${file}`)}?timeoutMs=${timeoutMs}`;
      answers.set(file, await ask(endpoint, request, { body: file }));
    }
  }
  const writing = Promise.all(endpoints.map(write));
  async function stop(): Promise<ReadonlyMap<string, Answer>> {
    isOver = true;
    await writing;
    return answers;
  }
  onTestFinished(async () => void (await stop()));
  function goOn(): Promise<void> {
    const wanted = answers.size + 10;
    return eventually('edits are answered', () => (answers.size < wanted ? answers.size : null));
  }
  return { goOn, stop };
}

/** An edit through every node, which queues behind whatever that node still has of the name. */
async function flush(name: string): Promise<void> {
  for (const node of nodes) await put(node, `${name}/flushed`, randomUUID());
}

/** The blocks of the first name. The other tests run while the leases on them expire. */
const keysOfRemovedName = new Set<string>();

describe('while nodes stop and return under edits', () => {
  const name = 'restarted';
  const acknowledged: string[] = [];

  beforeAll(() => make(name, { name }, 'min=2&max=3', 3).then(() => undefined));

  // The sample has each node once, and the signals take turns.
  const stops = nodes.flatMap((node, nodeAt) =>
    sampleOf(['SIGKILL', 'SIGTERM'] as const, (_, at) => at === nodeAt % 2).map((signal) => ({
      node,
      signal,
    })),
  );
  test.for(stops)(
    'no edit through another node fails: $signal to $node',
    async ({ node, signal }) => {
      const writers = writeFiles(name, [...except(node), ...except(node)], 30_000);
      await writers.goOn();
      await cluster.signal(node, signal);
      await writers.goOn();
      const answers = [...(await writers.stop())];
      await control.startAll();
      acknowledged.push(...answers.filter(([, { ok }]) => ok).map(([file]) => file));
      expect(answers.filter(([, { ok }]) => !ok).map(([, { text }]) => text)).toEqual([]);
      await copied(await rootOf(first, name), 3);
    },
  );

  test('the name has exactly the acknowledged files', async () => {
    const { items } = (await must(first, `GET /v1/content/${await rootOf(first, name)}?list=true`))
      .json;
    const paths = (items as { path: string }[]).map(({ path }) => path);
    expect.soft(paths.sort()).toEqual([...acknowledged, 'name'].sort());
  });

  afterAll(async () => {
    await must(first, `DELETE /v1/names/${name}`);
    for (const node of nodes) for (const key of storeOf(node).keys()) keysOfRemovedName.add(key);
  });
});

describe('an edit takes effect once or never', () => {
  test.for(nodes)('what %s took before it froze does not replace a newer write', async (node) => {
    const name = `frozen-${node}`;
    await make(name, { name }, 'min=2&max=3', 3);
    const endpoint = other(node);
    await control.lead(endpoint);
    const writers = writeFiles(name, [endpoint, endpoint, endpoint, endpoint], 10_000);
    await writers.goOn();
    const files = await whileFrozen(node, async () => {
      // The last edits were under way when the node froze.
      const last = [...(await writers.stop())].slice(-8);
      for (const [file, { ok, json, text }] of last) {
        expect.soft(json.code, text).not.toBe('outcome-unknown');
        expect.soft(await read(endpoint, `@${name}/${file}`)).toBe(ok ? file : null);
      }
      await Promise.all(last.map(([file]) => put(endpoint, `${name}/${file}`, 'new')));
      return last.map(([file]) => file);
    });
    await flush(name);
    for (const file of files) expect(await read(node, `@${name}/${file}`)).toBe('new');
  });

  test('an edit that waits is refused once its token is revoked', async () => {
    await make('revoked', { name: 'revoked' }, 'min=3&max=3', 3);
    const body = { scope: 'write', only: 'revoked' };
    const { id, token } = (await must(first, 'POST /v1/api-tokens', { body })).json;
    const text = 'written with a revoked token';
    const cid = await rawCid(text);
    await control.lead(first);
    const { waiting } = await whileFrozen('worker-1', async () => {
      const request = `PUT ${fileAt('revoked/file')}?timeoutMs=60000`;
      const waiting = ask(first, request, { body: text, token: `${token}` });
      const isStored = () => nodes.some((node) => storeOf(node).has(cid));
      await eventually('a holder has taken the edit', () => (isStored() ? null : 'none has'));
      await must(first, `DELETE /v1/api-tokens/${id}`);
      return { waiting };
    });
    const answer = await waiting;
    await flush('revoked');
    expect(await read(first, '@revoked/file')).toBeNull();
    expect(answer.json.code, answer.text).toBe('unauthorized');
  });

  test('a repeat with the same key, through any node, only gets the first answer', async () => {
    const headers = { 'idempotency-key': 'written once' };
    const write = (node: NodeName, body = 'old') =>
      ask(node, `PUT ${fileAt('keyed/file')}`, { body, headers });
    await put(first, 'keyed/other', 'other');
    const racing = await Promise.all(nodes.map((node) => write(node)));
    const { cid, version } = present(racing[0], 'an answer').json;
    await put(first, 'keyed/file', 'new');
    const later = await Promise.all(nodes.map((node) => write(node)));
    for (const { ok, json, text } of [...racing, ...later])
      expect({ ok, ...json }, text).toMatchObject({ ok: true, cid, version });
    expect((await write(first, 'another request')).ok).toBe(false);
    expect(await read(first, '@keyed/file')).toBe('new');

    const remove = { headers: { 'idempotency-key': 'removed once' } };
    for (const node of nodes) await must(node, `DELETE ${fileAt('keyed/file')}`, remove);
    await put(first, 'keyed/file', 'again');
    await must(first, `DELETE ${fileAt('keyed/file')}`, remove);
    expect(await read(first, '@keyed/file')).toBe('again');
  });

  test('a repeat through a node that has yet to replay its log is not made again', async () => {
    const endpoint = other(first);
    const write = (node: NodeName, timeoutMs: number) =>
      ask(node, `PUT ${fileAt('replayed/file')}?timeoutMs=${timeoutMs}`, {
        body: 'old',
        headers: { 'idempotency-key': 'before the power cut' },
      });
    const { cid } = (await write(first, 60_000)).json;
    await put(first, 'replayed/file', 'new');
    await cluster.signal(endpoint, 'SIGKILL');
    rmSync(join(cluster.node(endpoint).data, 'catalog'), { recursive: true });
    // Without a leader the node does not know which of its entries are committed.
    for (const node of except(endpoint)) await cluster.signal(node, 'SIGSTOP');
    let repeating: Promise<Answer>;
    try {
      cluster.start(endpoint);
      await eventually('it answers', async () => ((await cluster.status(endpoint)) ? null : 'no'));
      repeating = write(endpoint, 60_000);
      // The repeat has arrived once a later request has timed out.
      await ask(endpoint, 'GET /v1/names?consistency=linearizable&timeoutMs=300');
    } finally {
      for (const node of except(endpoint)) await cluster.signal(node, 'SIGCONT');
    }
    await repeating;
    await control.startAll();
    await flush('replayed');
    expect(await read(first, '@replayed/file')).toBe('new');
    expect((await write(endpoint, 60_000)).json.cid).toBe(present(cid, 'the first answer'));
  });
});

describe('a name keeps its own copies and rule', () => {
  async function policyOf(cid: string) {
    const { min, max, on } = (await must(first, `GET /v1/pins/${cid}`)).json;
    return { min, max, on };
  }

  test('after it was as empty as a name with one copy', async () => {
    await make('scratch', { x: 'scratch' }, 'min=1&max=1', 1);
    await make('inbox', { x: 'inbox' }, 'min=3&max=3', 3);
    for (const name of ['scratch', 'inbox']) await must(first, `DELETE ${fileAt(`${name}/x`)}`);
    const inbox = await put(first, 'inbox/contract', 'a contract');
    expect(holdersOf(inbox)).toEqual(nodes);
    expect(await policyOf(inbox)).toMatchObject({ min: 3, max: 3 });
    const scratch = await put(first, 'scratch/note', 'a note');
    expect(await policyOf(scratch)).toMatchObject({ min: 1, max: 1 });
  });

  test('after one build was synced to it and to a name with one copy', async () => {
    await make('staging', { build: 'staging' }, 'min=1&max=1', 1);
    await make('prod', { build: 'prod' }, 'min=3&max=3', 3);
    await make('staging', { build: 'shared' }, '', 1);
    await make('prod', { build: 'shared' }, '', 3);
    const next = (name: string) => make(name, { build: `next of ${name}` }, '', 1);
    expect(await policyOf(await next('prod'))).toMatchObject({ min: 3, max: 3 });
    expect(await policyOf(await next('staging'))).toMatchObject({ min: 1, max: 1 });
  });

  test('`pin add @NAME` sets them for later states, and for that name alone', async () => {
    await make('loose', { x: 'loose' }, 'min=2&max=2', 2);
    await make('ruled', { x: 'ruled' }, 'min=2&max=2', 2);
    await must(first, 'PUT /v1/pins/@ruled', { body: { min: 1, max: 1, on: ['worker-1'] } });
    for (const name of ['loose', 'ruled']) await must(first, `DELETE ${fileAt(`${name}/x`)}`);
    const ruled = await put(first, 'ruled/y', 'on the worker');
    // The old holders count until the worker has caught up.
    expect(holdersOf(ruled)).not.toEqual([]);
    await eventually('the worker alone is allocated, and has the state', async () => {
      const { allocations } = (await ask(first, `GET /v1/pins/${ruled}`)).json;
      const worker = (await cluster.status('worker-1'))?.node.peerId;
      const isMoved = `${allocations}` === worker && holdersOf(ruled).includes('worker-1');
      return isMoved ? null : allocations;
    });
    expect(await policyOf(ruled)).toEqual({ min: 1, max: 1, on: ['worker-1'] });
    const loose = await policyOf(await put(first, 'loose/y', 'anywhere'));
    expect(loose).toMatchObject({ min: 2, max: 2 });
    expect(loose.on ?? []).toEqual([]);

    await must(first, 'PUT /v1/pins/@ruled', { body: { min: 3, max: 3, on: [] } });
    expect(holdersOf(await put(first, 'ruled/z', 'everywhere'))).toEqual(nodes);
  });
});

test('a put of the intact file repairs its only, damaged copy', async () => {
  const text = 'precious '.repeat(340);
  const cid = await rawCid(text);
  const root = await make('damaged', { file: text }, 'min=1&max=1', 1);
  const holders = nodes.filter((node) => storeOf(node).has(cid));
  for (const node of holders) storeOf(node).overwrite(cid, 'x'.repeat(text.length));
  await ask(first, `POST /v1/pins/${root}/verify`);
  await put(other(present(holders[0], 'a holder')), 'damaged/file', text);
  expect(holdersOf(root)).not.toEqual([]);
  for (const node of nodes) expect(await read(node, '@damaged/file')).toBe(text);
  await put(first, 'damaged/next', 'another edit');
});

test('a sync through a node without the name brings none of its blocks there', async () => {
  const texts = { kept: 'a file that stays', changed: 'before' };
  const holders = holdersOf(await make('elsewhere', texts, 'min=2&max=2', 2));
  const endpoint = present(except(...holders)[0], 'a node without the name');
  await control.catchUp(endpoint);
  const { json, text } = await sync(endpoint, 'elsewhere', { ...texts, changed: 'after' });
  const cid = present(json.cid, text);
  await copied(cid, 2);
  expect(holdersOf(cid)).toEqual(holders);
  expect(storeOf(endpoint).has(await rawCid(texts.kept))).toBe(false);
});

test('edits leave no tombstones, and no events that push out the others', async () => {
  const edits = 100;
  const lastEvent = async () => {
    const { events } = (await must(first, 'GET /v1/events?last=1')).json;
    return present((events as { seq: number }[]).at(-1), 'an event').seq;
  };
  const pinsOfName = async () =>
    ((await must(first, 'GET /v1/pins?name=busy')).json.pins as unknown[]).length;
  await put(first, 'busy/first', 'first');
  const tombstones = () => control.catalogRows(first).tombstones ?? Number.NaN;
  const before = { tombstones: tombstones(), event: await lastEvent() };
  for (let i = 0; i < edits; i++) await put(first, `busy/${i}`, `busy ${i}`);
  await expect.poll(pinsOfName, { timeout: 60_000 }).toBeLessThanOrEqual(6);
  // The versions of other names may be released meanwhile.
  expect.soft(tombstones() - before.tombstones).toBeLessThan(edits / 10);
  const { events } = (await must(first, `GET /v1/events?after=${before.event}&limit=1000`)).json;
  const types = (events as { type: string }[]).map(({ type }) => type);
  expect.soft(types.length, types.join()).toBeLessThan(edits / 4);
});

test('the removal of a name frees every store, although nodes stopped during its edits', async () => {
  expect(keysOfRemovedName.size).toBeGreaterThan(0);
  async function leftOnNodes(): Promise<number[] | null> {
    await ask(first, 'POST /v1/gc');
    const left = nodes.map(
      (node) =>
        storeOf(node)
          .keys()
          .filter((key) => keysOfRemovedName.has(key)).length,
    );
    return left.some((count) => count > 0) ? left : null;
  }
  await eventually('the blocks of the name are gone', leftOnNodes, 180_000);
});
