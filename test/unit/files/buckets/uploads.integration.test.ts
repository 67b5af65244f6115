/** When a multipart upload acknowledges a part or an object, and when it lets its parts go. */
import { hash } from 'node:crypto';
import { afterAll, expect, test, vi } from 'vitest';
import type { Rights } from '#cluster/access/api.ts';
import {
  type PartRow,
  partRowId,
  partRows,
  uploadRowId,
  uploadRows,
  uploadsLastMs,
} from '#cluster/catalog/names/upload-rows.ts';
import { holdForShare } from '#cluster/catalog/pins/holds.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { endAbandonedUploads } from '#files/buckets/upload-cleanup.ts';
import type { UploadName } from '#files/buckets/uploads.ts';
import { firstAllocation } from '#replication/plan/first-allocation.ts';
import { createTestAgent, useEngine } from '../../api/http/test-agent.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';

const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.openHere('uploads');
const { signal } = new AbortController();

interface PartOptions {
  readonly number?: number;
  readonly caller?: Rights;
  /** Runs while the body arrives. */
  readonly meanwhile?: () => unknown;
}

/** The bucket `home` with one open upload. */
async function openUpload() {
  const agent = createTestAgent();
  useEngine(agent, engine);
  agent.verifiedCopiesOf = () => 2;
  const { owner } = agent.access;
  const buckets = await agent.pinset.buckets();
  await buckets.create(owner, 'home');

  async function begin({ bucket = 'home', key = 'file', caller = owner as Rights } = {}) {
    const id = await buckets.beginUpload(caller, bucket, { key, headers: {}, checksum: null });
    return { bucket, key, id };
  }

  function put(upload: UploadName, text: string, how: PartOptions = {}): Promise<PartRow> {
    const { number = 1, caller = owner, meanwhile } = how;
    async function* content() {
      await meanwhile?.();
      yield Buffer.from(text);
    }
    const describe = () => ({ etag: hash('md5', text), checksum: null });
    const open = () => ({ content: content(), describe });
    return buckets.putPart(caller, { ...upload, number, bytes: text.length, open, signal });
  }

  function complete(upload: UploadName, part: PartRow, caller: Rights = owner) {
    const how = { parts: [part], checksumOf: async () => undefined, conditions: {}, signal };
    return buckets.completeUpload(caller, { ...upload, ...how });
  }

  const keysOf = (kind: typeof uploadRows | typeof partRows) =>
    queries['index.keys'](agent.bench.db, kind.range).keys;
  return {
    agent,
    owner,
    buckets,
    begin,
    put,
    complete,
    upload: await begin(),
    abort: (upload: UploadName, caller: Rights = owner) => buckets.abortUpload(caller, upload),
    arePinned: (...parts: PartRow[]) => parts.map(({ cid }) => agent.pinOf(cid) !== null),
    rows: () => [...keysOf(uploadRows), ...keysOf(partRows)],
  };
}

const refused = (work: Promise<unknown>, s3Code: string) =>
  expect(work).rejects.toMatchObject({ s3Code });

test('a part is pinned until it is replaced or its upload is completed', async () => {
  const { upload, put, complete, arePinned, rows } = await openUpload();
  const [first, second] = [await put(upload, 'one'), await put(upload, 'two')];
  expect(arePinned(first, second)).toEqual([false, true]);
  await refused(complete(upload, first), 'InvalidPart');
  await complete(upload, second);
  expect([arePinned(second), rows()]).toEqual([[false], []]);
});

test('only a repeat of the same completion gets its answer again', async () => {
  const { upload, begin, put, complete, abort } = await openUpload();
  const aborted = await begin();
  await abort(aborted);
  const part = await put(upload, 'one');
  const info = await complete(upload, part);
  expect(await complete(upload, part)).toEqual(info);
  await refused(complete(aborted, part), 'NoSuchUpload');
  await refused(complete(upload, { ...part, etag: hash('md5', 'two') }), 'NoSuchUpload');
});

test('a part is not acknowledged without its copies', async () => {
  const { agent, upload, put } = await openUpload();
  Object.assign(agent, { waitForCopies: () => Promise.reject(new Error('no copies')) });
  await expect(put(upload, 'one')).rejects.toThrow('no copies');
});

test('a part is allocated to the nodes that its add has chosen', async () => {
  const { agent, upload, put } = await openUpload();
  const { add } = agent;
  agent.add = (entries, options, plan) =>
    add(entries, options, ([root], ...rest) =>
      plan([{ ...root, commands: [firstAllocation(root.cid, ['peer-1'], 1)] }], ...rest),
    );
  const { cid } = await put(upload, 'one');
  expect(agent.proposals.map(({ command }) => command)).toContainEqual({
    type: 'batch',
    commands: expect.arrayContaining([firstAllocation(cid, ['peer-1'], 1)]),
  });
});

test('a part that arrives after the abort is refused, and leaves nothing', async () => {
  const { upload, put, abort, rows } = await openUpload();
  await refused(put(upload, 'one', { meanwhile: () => abort(upload) }), 'NoSuchUpload');
  expect(rows()).toEqual([]);
});

test('the quota counts the other parts, before and after a body', async () => {
  const { agent, owner, upload, put } = await openUpload();
  const move = { name: 'home', timeoutMs: 1000, settings: { quotaBytes: 1000 } };
  await agent.pinset.names.move(owner, move, { cid: '@home' });
  const text = 'x'.repeat(600);
  const racing = { number: 2, meanwhile: vi.fn(() => put(upload, text)) };
  await expect(put(upload, text, racing)).rejects.toMatchObject({ code: 'too-large' });
  await expect(put(upload, text, racing)).rejects.toMatchObject({ code: 'too-large' });
  expect(racing.meanwhile).toHaveBeenCalledOnce();
  await put(upload, text);
});

test('a wrong bucket, key or id, and a key that may only read, change nothing', async () => {
  const { owner, buckets, upload, begin, put, complete, abort } = await openUpload();
  const part = await put(upload, 'one');
  await refused(begin({ bucket: 'other' }), 'NoSuchBucket');
  await refused(buckets.listUploads(owner, 'other'), 'NoSuchBucket');
  await refused(begin({ key: 'a//b' }), 'InvalidArgument');
  await refused(begin({ key: 'folder/' }), 'InvalidRequest');
  await refused(abort({ ...upload, key: 'other' }), 'NoSuchUpload');
  await refused(abort({ ...upload, id: 'x'.repeat(5000) }), 'NoSuchUpload');
  const caller = { ...owner, scope: 'read' } as const;
  const forbidden = { code: 'forbidden' };
  await expect(begin({ caller })).rejects.toMatchObject(forbidden);
  await expect(put(upload, 'two', { caller })).rejects.toMatchObject(forbidden);
  await expect(abort(upload, caller)).rejects.toMatchObject(forbidden);
  await complete(upload, part);
  await expect(complete(upload, part, caller)).rejects.toMatchObject(forbidden);
});

test('an abort removes any number of parts, and leaves the pins that others want', async () => {
  const { agent, upload, put, abort, arePinned, rows } = await openUpload();
  const { run, db } = agent.bench;
  const partOf = (number: number) => put(upload, 'one', { number });
  const [own, renamed, shared, expired] = [
    await partOf(300),
    await partOf(1),
    await partOf(2),
    await partOf(3),
  ];
  run(pinPut(renamed.cid, { name: 'mine', expiresAtMs: null }));
  for (const holds of queries['holds.get'](db, { cids: [shared.cid] }))
    run({ type: 'batch', commands: holdForShare(holds, pinPut(shared.cid, {})) });
  run({ type: 'pin.rm', cid: expired.cid, expectedVersion: null });
  const commands = Array.from({ length: 200 }, (_, at) =>
    partRows.put(partRowId(upload, at + 4), expired, 0),
  );
  run({ type: 'batch', commands });
  await abort(upload);
  expect([arePinned(own, renamed, shared), rows()]).toEqual([[false, true, true], []]);
});

test("the leader ends old and half-ended uploads, by a majority's clocks and outside a pause", async () => {
  const { agent, upload, begin, put, arePinned } = await openUpload();
  const closed = await begin();
  agent.clusterWallMs = () => Date.now() - uploadsLastMs - 1000;
  const old = await begin();
  const parts = [await put(upload, 'one'), await put(closed, 'one'), await put(old, 'one')];
  agent.bench.run(uploadRows.remove(uploadRowId(closed)));
  const afterRound = (how: object) =>
    endAbandonedUploads({ ...agent, ...how }).then(() => arePinned(...parts));
  const all = [true, true, true];
  expect(await afterRound({ leader: () => ({ acting: false }) })).toEqual(all);
  expect(await afterRound({ operations: { paused: async () => ({}) } })).toEqual(all);
  expect(await afterRound({ reachedWallMs: () => 0 })).toEqual([true, false, true]);
  expect(await afterRound({ reachedWallMs: () => Infinity })).toEqual([true, false, false]);
});
