/**
 * The operation that edits a name, in both protocols, on a real catalog and a real content engine.
 */
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterAll, describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { Rights } from '#cluster/access/api.ts';
import { fallbackOf } from '#cluster/catalog/names/names.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { begunMarker, putRow } from '#search/plan/rows.ts';
import { useEngine } from '../../api/http/test-agent.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { useNodes } from './cluster.ts';

const nodeOf = useNodes();
const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.openHere('edits');
const owner: Rights = { id: 'node:master-1', scope: 'admin', only: null };

function setUp() {
  const node = nodeOf();
  const { agent, bench } = node;
  useEngine(agent, engine);
  agent.verifiedCopiesOf = () => 2;
  const record = (name = 'home') => queries['names.get'](bench.db, { name });
  // No time passes between two edits.
  agent.reachedWallMs = () => record()?.versions[0].atMs ?? 0;
  agent.clusterWallMs = agent.reachedWallMs;
  agent.reads.block = (where) => engine.block(where, { timeoutMs: 1000 });
  agent.search = ((search) => () => ({ ...search, isEnabled: false }))(agent.search());
  const put = (path: string, body: string, how = {}, caller = owner) =>
    agent.pinset.names.edit(caller, { name: 'home', ...how }, [
      { type: 'put', path, content: { file: Readable.from([Buffer.from(body)]) } },
    ]);
  const current = (name = 'home') => record(name)?.versions[0].cid ?? '';
  const read = (path: string) => text(agent.reads.cat(current(), path));
  const pins = () => queries['pins.list'](bench.db, {}).pins.map(({ cid }) => cid);
  return { ...node, record, put, current, read, pins };
}

test('search counts a name as behind while its last edit is in no queue yet', async () => {
  const { agent, bench, put } = setUp();
  agent.search = ((search) => () => ({ ...search, isEnabled: true }))(agent.search());
  const behind = () => queries['tree.searched'](bench.db, {}).behind;
  const { cid } = await put('a', 'one');
  const marker = putRow('pin', cid, { ...begunMarker, hasText: true });
  await agent.propose(marker, { idempotency: null, timeoutMs: 1000 });
  expect(behind()).toBe(0);
  await put('b', 'two');
  expect(behind()).toBe(1);
});

test('an edit takes one entry, which lets go of the passed state without a tombstone', async () => {
  const { bench, put, pins, pinOf } = setUp();
  await put('first', 'x');
  const before = bench.log.index();
  for (let n = 0; n < 10; n++) await put(`${n}`, `${n}`);
  const { cid } = await put('last', 'x');
  expect(bench.log.index() - before).toBe(11);
  expect(pins()).toEqual([cid]);
  expect(pinOf(cid)).toMatchObject({ blocks: 12, allocation: { peers: ['peer-1'] } });
  expect(queries['tombstones.list'](bench.db, {}).tombstones).toEqual([]);
});

test('a repeat with the same key gets the first answer, also for an edit that changed nothing', async () => {
  const { put, read } = setUp();
  const first = await put('a', 'one', { idempotencyKey: 'first' });
  const same = await put('a', 'one', { idempotencyKey: 'same' });
  await put('a', 'two');
  expect(await put('a', 'one', { idempotencyKey: 'first' })).toMatchObject({
    ...first,
    moved: true,
  });
  expect(await put('a', 'one', { idempotencyKey: 'same' })).toMatchObject({
    ...same,
    moved: false,
  });
  await expect(put('a', 'other', { idempotencyKey: 'first' })).rejects.toThrow('another request');
  expect(await read('a')).toBe('two');
});

test('a token for one name reaches no other name, and no content by its CID', async () => {
  const { agent, put } = setUp();
  const { cid } = await put('a', 'one');
  const caller: Rights = { id: 'a'.repeat(12), scope: 'write', only: 'own' };
  const copy = { type: 'put', path: 'b', content: { source: cid } } as const;
  await expect(put('a', 'two', {}, caller)).rejects.toMatchObject({ code: 'forbidden' });
  await expect(agent.pinset.names.edit(caller, { name: 'own' }, [copy])).rejects.toMatchObject({
    code: 'forbidden',
  });
  await put('a', 'two', { name: 'own' }, caller);
});

test('a name keeps its copies beside other holders of its CID, and `pin add @NAME` sets them', async () => {
  const { put, call, current, pinOf } = setUp();
  const copiesOf = (name: string) => [pinOf(current(name))?.min, pinOf(current(name))?.max];
  await put('a', 'x', { name: 'few' });
  await call('PUT', '/v1/pins/@few', { min: 1, max: 1 });
  await put('a', 'y', { name: 'many' });
  await call('PUT', '/v1/pins/@many', { min: 3, max: 4 });
  await put('a', 'same', { name: 'few' });
  expect(copiesOf('few')).toEqual([1, 1]);
  await put('a', 'same', { name: 'many' });
  await call('PUT', `/v1/pins/${current('few')}`, { min: 1, max: 2 });
  expect(copiesOf('few')).toEqual([3, 4]);
  for (const name of ['few', 'many']) await put('b', name, { name });
  expect([copiesOf('few'), copiesOf('many')]).toEqual([
    [1, 1],
    [3, 4],
  ]);
});

test("puts keep the previous version's files served, and a removal ends that", async () => {
  const { agent, put, call, record } = setUp();
  const first = await put('old.js', 'old', { name: 'one' });
  const second = await put('index.html', 'new', { name: 'two' });
  await call('PUT', '/v1/names/home', { cid: first.cid, public: true, previousFilesMs: 60_000 });
  await call('PUT', '/v1/names/home', { cid: second.cid });
  await put('index.html', 'newer');
  await put('more.html', 'more');
  expect(fallbackOf(present(record(), 'the name'))?.cid).toBe(first.cid);
  await agent.pinset.names.edit(owner, { name: 'home' }, [{ type: 'remove', path: 'more.html' }]);
  await put('last.html', 'last');
  expect(fallbackOf(present(record(), 'the name'))).toBeNull();
});

test("a user's own pin is listed, although it has the name and the expiry of an upload", async () => {
  const { agent, put, call, pinOf } = setUp();
  const { cid } = await put('a', 'x');
  await call('DELETE', '/v1/names/home');
  await call('PUT', `/v1/pins/${cid}`, { name: 'unpinned upload', expiresInMs: 1e13 });
  await call('PUT', `/v1/pins/${cid}`, { min: 1 });
  expect(pinOf(cid)?.kind).toBe('user');
  expect(await Array.fromAsync(agent.pinset.pins.ofUsers())).toMatchObject([{ cid }]);
  expect(JSON.stringify((await call('GET', '/v1/files')).body)).toContain(cid);
});

describe('edits that wait together', () => {
  test('after a move by another node, the edit is applied to the new version', async () => {
    const { meanwhile, put, set, read } = setUp();
    const first = await put('a', 'one');
    await put('a', 'two');
    meanwhile.push(() => set('home', first.cid));
    await put('b', 'new');
    expect([await read('a'), await read('b')]).toEqual(['one', 'new']);
  });

  test('of edits that wait together, a refused one fails no other', async () => {
    const { put, read } = setUp();
    await put('file', 'x');
    const ends = await Promise.allSettled([put('a', 'a'), put('file/b', 'b'), put('c', 'c')]);
    expect(ends.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled']);
    expect([await read('a'), await read('c')]).toEqual(['a', 'c']);
  });
});
