/** Which states the entry of an edit pins, keeps and releases. */
import { expect, test } from 'vitest';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import {
  type Indexing,
  type NameValue,
  type NameVersion,
  namesMax,
} from '#cluster/catalog/names/names.ts';
import type { EditRows } from '#cluster/catalog/names/query-edits.ts';
import type { Holds } from '#cluster/catalog/pins/holds.ts';
import { replacesLabel } from '#cluster/catalog/pins/pin-labels.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type EntryContext, planEntry } from '#files/names/edit/entry.ts';
import { versionsMax } from '#files/names/edit/rules.ts';
import { firstAllocation } from '#replication/plan/first-allocation.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { pin } from '../../../replication/plan/cluster.ts';
import { recordOf } from './test-node.ts';

const holdsOf = (cid: string, record: PinRecord | null, names: string[] = []): Holds => ({
  cid,
  pin: record,
  count: names.length,
  names,
  shares: 0,
  pinVersion: 5,
  rowVersion: 5,
});

/** Each version is `CID KIND INDEXING`, the newest first. A sync has made the kind `synced`. */
function plan(
  history: string[],
  moment: Partial<EntryContext> = {},
  rows: Partial<EditRows> = {},
  state = {},
) {
  const fields = history.map((text) => text.split(' '));
  const versions = fields.map(([cid, edit], at) => {
    return { cid, version: 1000 - at, atMs: 0, ...(edit !== 'synced' && { edit }) } as NameVersion;
  });
  const [newest, ...older] = versions;
  const held = versions.map(({ cid }) => holdsOf(cid, pin(cid, ['a']), ['home']));
  return planEntry(
    {
      name: 'home',
      cid: 'new',
      bytes: 1,
      blocks: 1,
      policy: { min: 2, max: 2, on: [] },
      allocation: firstAllocation('new', ['a', 'b'], 1),
      hasLoss: false,
      hasRemoval: false,
      ...state,
    },
    {
      record: newest ? { ...recordOf('', 1000), versions: [newest, ...older] } : null,
      names: 0,
      fence: 0,
      holds: [holdsOf('new', null), ...held],
      hasTombstone: false,
      indexing: fields.map(([, , indexing = 'none']) => indexing as Indexing),
      ...rows,
    },
    { wallMs: 0, isSearchEnabled: true, inUse: new Set(), ...moment },
  );
}
type Entry = ReturnType<typeof plan>;

const versionsOf = ([first]: Entry) => (Object(first).value as NameValue).versions;
const releasedBy = (entry: Entry) => entry.flatMap((one) => (one.type === 'pin.rm' ? one.cid : []));
const pinOf = (entry: Entry) => entry.find(({ type }) => type === 'pin.put');
const afterRun = { wallMs: 3_600_000 };
const noSearch = { isSearchEnabled: false };

test.each<[string, string[], Partial<EntryContext>, string, 'now' | 'later' | 'never']>([
  ['a new name', [], {}, '', 'now'],
  ['a new name without search', [], noSearch, '', 'never'],
  ['a synced version', ['a synced done'], {}, '', 'now'],
  ['a state of the same run', ['b last', 'a synced'], {}, 'b', 'never'],
  ['the end of an earlier run', ['b last', 'a synced'], afterRun, '', 'never'],
  [
    'a state that a holder is storing',
    ['b last', 'a synced'],
    { inUse: new Set('b') },
    '',
    'never',
  ],
  ['a state that search has skipped', ['b last', 'a synced done'], {}, 'b', 'now'],
  ['the state that search has', ['b last done', 'a synced done'], {}, '', 'later'],
  ['that state without search', ['b last done', 'a synced done'], noSearch, 'b', 'never'],
  [
    'a run that search has in part',
    ['c last', 'b passed done', 'a passed done'],
    afterRun,
    'a',
    'now',
  ],
  ['a run that search is working on', ['b last', 'a passed waiting'], afterRun, '', 'later'],
])('after %s', (_, history, moment, released, indexed) => {
  const entry = plan(history, moment);
  const [newest, ...older] = versionsOf(entry);
  const staying = history.map(([cid = '']) => cid).filter((cid) => cid !== released);
  expect(releasedBy(entry)).toEqual([...released]);
  expect(older.map(({ cid }) => cid)).toEqual(staying);
  expect(newest).toEqual({
    cid: 'new',
    edit: 'last',
    ...(indexed === 'later' && { awaitsIndexing: true }),
  });
  const asksSearch = expect.arrayContaining([requestIndexing('new')]).asymmetricMatch(entry);
  expect(asksSearch).toBe(indexed === 'now');
});

test('a new bucket is not indexed', () => {
  expect(plan([], {}, {}, { isNewBucket: true })).not.toContainEqual(requestIndexing('new'));
});

test('a passed state keeps its pin if another version has the same content', () => {
  expect(releasedBy(plan(['a last', 'a synced']))).toEqual([]);
});

test('a state whose holds were not read stays a version, so that its pin is not lost track of', () => {
  const entry = plan(['b last', 'a synced'], {}, { holds: [holdsOf('new', null)] });
  expect(versionsOf(entry).map(({ cid }) => cid)).toEqual(['new', 'b', 'a']);
});

test('a new state is pinned where it is stored, and needs a tombstone only if it had one', () => {
  const entry = plan(['a synced']);
  expect(pinOf(entry)).toMatchObject({
    cid: 'new',
    kind: 'state',
    labels: { [replacesLabel]: 'a' },
  });
  expect(entry.find(({ type }) => type === 'allocation.set')).toMatchObject({ peers: ['a', 'b'] });
  expect(pinOf(plan([], {}, { hasTombstone: true }))).not.toHaveProperty('kind');
});

test("the name takes over the pin of an upload, but not a user's", () => {
  const pinAfter = (old: Partial<PinRecord>) =>
    pinOf(plan([], {}, { holds: [holdsOf('new', pin('new', ['a'], old))] }));
  const taken = { name: 'home', expiresAtMs: null, keeps: [], expectedVersion: 5 };
  expect(pinAfter({ name: temporaryName, expiresAtMs: 1 })).toMatchObject(taken);
  expect(pinAfter({})).toMatchObject({ keeps: expect.arrayContaining(['name']) });
});

test('the limits on names and versions apply to edits', () => {
  expect(() => plan([], {}, { names: namesMax })).toThrow('which is the limit');
  const last = plan([], {}, { names: namesMax - 1, namesFence: { version: 7 } });
  expect(last).toContainEqual(
    expect.objectContaining({ key: '$bw/limit-fence/names', expectedVersion: 7 }),
  );
  expect(() => plan(Array(versionsMax.verified).fill('a synced'))).toThrow('200 versions');
});

test.each([
  [{ hasLoss: true, hasRemoval: true, onlyRemoves: true }, 10, [true, true]],
  [{ hasLoss: true, hasRemoval: true }, 10, [undefined, true]],
  [{ hasLoss: true, hasRemoval: true, onlyRemoves: true }, 11, [undefined, undefined]],
  [{ hasLoss: true }, 10, [undefined, undefined]],
  [{ hasRemoval: true }, 10, [undefined, undefined]],
])('an edit with %j of a name that keeps %d marks an undo point: %j', (state, keep, marks) => {
  const record = recordOf('a', 1000);
  const rows = { record: { ...record, settings: { ...record.settings, keep } } };
  const [newest, before] = versionsOf(plan(['a last'], {}, rows, state));
  expect([newest?.onlyRemoves, before?.precedesRemoval]).toEqual(marks);
});
