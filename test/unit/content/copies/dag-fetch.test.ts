import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encode } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { fetchDag } from '#content/copies/dag-fetch.ts';
import { traceDag } from '#content/copies/dag-trace.ts';
import { listDag } from '#content/copies/list-dag.ts';
import { createVerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { blockKey, dagPbCode, rawCode } from '#content/ipld/cid-text.ts';
import { type BlockStore, createBlockStore } from '#content/stores/block-store.ts';
import { type ContentDb, openContentDb } from '#content/stores/content-db.ts';
import { createBlockFiles } from '#content/stores/embedded/block-files.ts';
import type { BlockExchange } from '#content/transfer/block-exchange.ts';
import { completeDag, tablesOf } from '../stored-pins.ts';

let dir: string;
let db: ContentDb;
let opened: BlockStore[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-dag-'));
  db = openContentDb(dir);
  opened = [];
});
afterEach(async () => {
  // What is still being written would make the folder anew.
  await Promise.allSettled(opened.map((store) => store.settle(0)));
  db.close();
  rmSync(dir, { recursive: true });
});

async function cidOf(bytes: Uint8Array, code: number): Promise<CID> {
  return CID.createV1(code, await sha256.digest(bytes));
}

/** A root with so many raw leaves, as blocks by key; `claims`: bytes that it says of each. */
async function makeDag(leaves: number, claims = 100) {
  const blocks = new Map<string, Uint8Array>();
  const links = [];
  const cids: CID[] = [];
  for (let i = 0; i < leaves; i++) {
    const bytes = Buffer.alloc(100, i);
    const cid = await cidOf(bytes, rawCode);
    blocks.set(blockKey(cid), bytes);
    cids.push(cid);
    links.push({ Hash: cid, Name: '', Tsize: claims });
  }
  const rootBytes = encode({ Data: new Uint8Array([8, 2]), Links: links });
  const root = await cidOf(rootBytes, dagPbCode);
  blocks.set(blockKey(root), rootBytes);
  return { blocks, root, cids };
}

/** `unreadable`: blocks whose sectors the disk fails to read, until they are written anew. */
function openStore(unreadable = new Set<string>(), diskFree = () => 1e9) {
  const made = createBlockFiles({ lanes: createSemaphore(2) }, { dir });
  const files: typeof made = {
    ...made,
    read: async (key, bytes) => {
      if (!unreadable.has(key)) return made.read(key, bytes);
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' });
    },
    write: async (key, bytes) => {
      await made.write(key, bytes);
      unreadable.delete(key);
    },
  };
  const generation = { raise: () => undefined };
  const deps = { db, files, generation, monoMs: () => 0, diskFree };
  const store = createBlockStore(deps, { reserveBytes: () => 0, storeBytesMax: null });
  opened.push(store);
  const { table, links } = tablesOf(db);
  const verifiedBlocks = createVerifiedBlocks({ table, store, onLost: () => undefined });
  return { store, links, table, verifiedBlocks, pushed: { adopt: () => false, bytes: () => 0 } };
}

type Fetch = (cid: CID) => Promise<Uint8Array>;
function exchangeOf(fetch: Fetch): BlockExchange {
  const unused = (): never => {
    throw new Error('not used here');
  };
  const handlers = {
    onBlock: unused,
    onBytes: unused,
    onPresence: unused,
    onLink: unused,
    onWantsLost: unused,
    onSilent: unused,
  };
  return {
    fetch: (_session, cid, { signal }) =>
      new Promise((resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason));
        fetch(cid).then(resolve, reject);
      }),
    lookup: unused,
    setProviders: unused,
    connect: unused,
    stop: unused,
    handlers,
  };
}

const options = (stallMs = 10_000) => ({
  gcLease: 1,
  skipped: new Set<number>(),
  session: { peers: new Set<string>() },
  stallMs,
  signal: new AbortController().signal,
  onProgress: () => undefined,
});

test('what is whole here needs no room', async () => {
  const { blocks, root } = await makeDag(3);
  const exchange = exchangeOf(async (cid) => blocks.get(blockKey(cid)) ?? new Uint8Array());
  const before = openStore();
  await fetchDag({ ...before, exchange }, root, options());
  const full = openStore(undefined, () => 0);
  const none = exchangeOf(async () => Promise.reject(new Error('asked')));
  expect(await fetchDag({ ...full, exchange: none }, root, { ...options(), gcLease: 2 })).toBe(
    true,
  );
});

test('a failure among many blocks that arrive in the same turn is never lost', async () => {
  const { blocks, root, cids } = await makeDag(60);
  for (const bad of [0, 1, 30, 59]) {
    const badKey = blockKey(cids[bad] ?? root);
    const { promise: together, resolve } = Promise.withResolvers<void>();
    const exchange = exchangeOf(async (cid) => {
      if (cid.equals(root)) return blocks.get(blockKey(cid)) ?? new Uint8Array();
      setImmediate(resolve);
      await together;
      if (blockKey(cid) === badKey) throw new AgentError('unavailable', 'gone');
      return blocks.get(blockKey(cid)) ?? new Uint8Array();
    });
    const fetching = fetchDag({ ...openStore(), exchange }, root, options());
    await expect(fetching).rejects.toMatchObject({ code: 'unavailable' });
    await Promise.allSettled(opened.map((store) => store.settle(0)));
    db.sql.exec('DELETE FROM holds; DELETE FROM blocks');
    rmSync(join(dir, 'blocks'), { recursive: true });
  }
});

test('the whole DAG is durable and in order afterwards, with each block fetched once', async () => {
  const { blocks, root, cids } = await makeDag(300);
  const fetched: string[] = [];
  const opened = openStore();
  const exchange = exchangeOf(async (cid) => {
    fetched.push(blockKey(cid));
    return blocks.get(blockKey(cid)) ?? new Uint8Array();
  });
  const unique = new Set(cids.map(blockKey));
  await fetchDag({ ...opened, exchange }, root, options());
  expect(fetched).toHaveLength(unique.size + 1);
  const keys = await listDag(root, opened);
  expect(keys).toEqual([blockKey(root), ...unique]);
  expect(db.sql.prepare('SELECT count(*) AS n FROM blocks').get()).toEqual({ n: keys.length });
  await fetchDag({ ...opened, exchange }, root, options());
  expect(fetched).toHaveLength(unique.size + 1);
});

test('large blocks are asked for a few at a time: what has come waits for the disk', async () => {
  const { blocks, root } = await makeDag(60, 1024 * 1024);
  const held: (() => void)[] = [];
  let most = 0;
  const exchange = exchangeOf(async (cid) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    if (cid.equals(root)) resolve();
    else held.push(resolve);
    most = Math.max(most, held.length);
    await promise;
    return blocks.get(blockKey(cid)) ?? new Uint8Array();
  });
  const fetching = fetchDag({ ...openStore(), exchange }, root, options());
  const letOne = setInterval(() => held.shift()?.(), 1);
  expect(await fetching).toBe(true);
  clearInterval(letOne);
  expect(most).toBe(16);
});

test('the time limit counts from the last progress', async () => {
  const { blocks, root } = await makeDag(8);
  const late: (() => void)[] = [];
  const exchange = exchangeOf(async (cid) => {
    if (!cid.equals(root)) await new Promise<void>((resolve) => late.push(resolve));
    return blocks.get(blockKey(cid)) ?? new Uint8Array();
  });
  const fetching = fetchDag({ ...openStore(), exchange }, root, options(60)).catch(
    (thrown: unknown) => thrown,
  );
  const release = setInterval(() => {
    if (late.length > 1) late.shift()?.();
  }, 20);
  expect(await fetching).toMatchObject({ code: 'timeout' });
  expect(late).toHaveLength(1); // all but the one that never came had time enough
  clearInterval(release);
  late[0]?.();
});

test('a block that the disk fails to read stays until its bytes come from elsewhere', async () => {
  const { blocks, root, cids } = await makeDag(3);
  const unreadable = new Set<string>();
  const opened = openStore(unreadable);
  let isAlone = false;
  const exchange = exchangeOf(async (cid) => {
    if (isAlone) throw new AgentError('unavailable', 'nobody else has it');
    return blocks.get(blockKey(cid)) ?? new Uint8Array();
  });
  const fetchAll = () => fetchDag({ ...opened, exchange }, root, options());
  await fetchAll();
  const [pin] = opened.table.ensure(['cid'], 0);
  await completeDag(opened, pin?.id ?? 0, root);

  const key = blockKey(cids[1] ?? root);
  unreadable.add(key);
  isAlone = true;
  expect(await opened.verifiedBlocks.inspect(key)).toContain('EIO');
  expect(opened.table.find('cid')?.state).toBe('queued'); // no copy to count on
  await expect(fetchAll()).rejects.toMatchObject({ code: 'unavailable' });
  unreadable.clear(); // the disk was only away for a while
  expect(await opened.verifiedBlocks.inspect(key)).toEqual(new Uint8Array(blocks.get(key) ?? []));

  unreadable.add(key);
  isAlone = false;
  await fetchAll();
  expect(await opened.store.get(key)).toEqual(new Uint8Array(blocks.get(key) ?? []));
});

test('a trace reads no large leaf again, but follows a large node with links', async () => {
  const leafBytes = encode({ Data: Buffer.alloc(100_000), Links: [] });
  const leaf = await cidOf(leafBytes, dagPbCode);
  const rootBytes = encode({ Data: Buffer.alloc(100_000), Links: [{ Hash: leaf }] });
  const root = await cidOf(rootBytes, dagPbCode);
  const deps = openStore();
  const exchange = exchangeOf(async (cid) => (cid.equals(root) ? rootBytes : leafBytes));
  const how = { ...options(), leaves: new Set<string>() };
  await fetchDag({ ...deps, exchange }, root, how);
  const reads: string[] = [];
  function read(key: string) {
    reads.push(key);
    return deps.verifiedBlocks.read(key);
  }
  const { nodes } = await traceDag({ ...deps, verifiedBlocks: { read } }, root, how);
  expect(nodes.map(({ key }) => key)).toEqual([leaf, root].map(blockKey));
  expect(reads).toEqual([blockKey(root)]);
});
