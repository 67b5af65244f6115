/** When the editor of a name acknowledges an edit, and what it proposes for it. */
import { describe, expect, test } from 'vitest';
import type { ErrorCode } from '#base/error.ts';
import type { TreeChange } from '#base/wire/files/edit-message.ts';
import { type NameRecord, settingsDefault } from '#cluster/catalog/names/names.ts';
import type { EditBase } from '#cluster/catalog/names/query-edits.ts';
import { notMade } from '#files/names/edit/queue.ts';
import { checkQuota } from '#files/names/edit/rules.ts';
import {
  answersOf,
  copyOf,
  failing,
  keyed,
  made,
  put,
  recordOf,
  startNode,
  type TestNode,
  type World,
} from './test-node.ts';

const refused = (code: string, text = '') =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });
const statesOf = (node: TestNode) => node.entries().map(([claim]) => Object(claim).cid);
const batchSizesOf = (node: TestNode) => node.sent('tree.apply').map(({ edits }) => edits.length);
const catchUpsOf = (node: TestNode) => node.sent('catalog.catchUp').length;
const unchanged = () => ({ root: null, blocks: [], hasLoss: false, refusals: [] });

describe('an acknowledgement', () => {
  test.each([
    ['the second copy', 'prepare', 2, 0],
    ['the entry', 'propose', 1, 1],
    ['this node to apply the entry', 'catalog.catchUp', 2, 1],
  ] as const)('waits for %s', (_, call, count, entries) => {
    const node = startNode();
    node.hold(call, () => node.sent(call).length === count);
    const outcomes = node.take([put('x'), put('y')]);
    node.pass(1000);
    expect(outcomes()).toBeUndefined();
    expect(node.entries()).toHaveLength(entries);
    node.release();
    expect(outcomes()).toEqual([made('sxy'), made('sxy')]);
  });

  test.each<[string, Partial<World>, number]>([
    ['the applied index', {}, 10],
    ["the name's row", { record: recordOf('s', 12) }, 12],
    ['the fence', { base: { fence: { leases: 13, tickets: 0 } } }, 13],
  ])('rests on leases that are no older than %s', (_, world, index) => {
    const node = startNode(world);
    node.take([put('x')]);
    const request = { cid: 'sx', blocks: put('x').blocks, wantedBy: { name: 'home', index } };
    expect(node.sent('prepare')).toMatchObject([...'ab'].map((to) => ({ to, request })));
    expect(node.entries()[0]?.[0]).toMatchObject({ leaseIndex: index });
  });

  test('is given only to the edits that the entry claims', () => {
    const node = startNode();
    node.answers['tree.apply'] = () => ({
      ...unchanged(),
      root: 'sz',
      refusals: [notMade('y is missing', 'not-found'), null],
    });
    const stale = { ...keyed('x', 'first'), expectedVersion: 4 };
    const outcomes = node.take([stale, keyed('y', 'second'), { ...keyed('z'), token: 'token' }]);
    expect(outcomes()).toEqual([refused('conflict'), refused('not-found'), made('sz')]);
    expect(node.entries()[0]?.[0]).toEqual({
      type: 'edit.claim',
      leaseIndex: 10,
      cid: 'sz',
      version: null,
      tickets: [{ id: 'ticket', since: 7, places: [2] }],
      keys: [{ key: 'key', requestHash: 'z' }],
      tokens: ['token'],
    });
  });
});

describe('an edit takes effect once', () => {
  const earlier = made('old', 3);
  const ticket = (places: number[], isSettled = false) =>
    Array(2).fill({ made: [{ ...earlier, places }], isSettled });

  test.each<[string, Partial<EditBase>, unknown[]]>([
    ['a revoked token', { revoked: ['token'] }, [made('sx'), refused('unauthorized')]],
    ['a repeat', { keys: [{ requestHash: 'y', made: earlier }] }, [made('sx'), earlier]],
    [
      'the key of another edit',
      { keys: [{ requestHash: 'z', made: earlier }] },
      [made('sx'), refused('conflict')],
    ],
    [
      'the key of a request that was no edit',
      { keys: [{ requestHash: 'y', made: null }] },
      [made('sx'), refused('conflict')],
    ],
    ['a place that is made', { tickets: ticket([1]) }, [made('sx'), null]],
    ['a ticket at the fence', { fence: { leases: 0, tickets: 7 } }, [made('sxy'), made('sxy')]],
  ])('with %s', (_, base, expected) => {
    const outcomes = startNode({ base }).take([put('x'), { ...keyed('y'), token: 'token' }]);
    expect(outcomes()).toEqual(expected);
  });

  test.each<[string, Partial<EditBase>]>([
    ['settled', { tickets: ticket([], true) }],
    ['behind the fence', { fence: { leases: 0, tickets: 8 } }],
  ])('so a ticket that is %s goes back to its forwarder', (_, base) => {
    const node = startNode({ base });
    expect(node.take([put('x'), put('y')])()).toEqual([null, null]);
    expect(batchSizesOf(node)).toEqual([]);
  });

  test.each<[ErrorCode, string]>([
    ['outcome-unknown', 'outcome-unknown'],
    ['session-expired', 'outcome-unknown'],
    ['internal', 'outcome-unknown'],
    ['no-quorum', 'no-quorum'],
  ])('so a proposal that fails with %s is not repeated', (thrown, code) => {
    const node = startNode();
    node.answers.propose = failing(thrown);
    expect(node.take([put('x')])()).toEqual([refused(code)]);
    expect(statesOf(node)).toEqual(['sx']);
  });
});

describe('a refused edit takes no effect', () => {
  test.each<[ErrorCode, unknown]>([
    ['conflict', null],
    ['unauthorized', refused('unauthorized')],
  ])('if its entry ends with %s', (code, outcome) => {
    const node = startNode();
    node.answers.propose = () => ({ ok: false, index: 11, code, detail: '' });
    expect(node.take([put('x')])()).toEqual([outcome]);
  });

  test('if conflicts use up its time', () => {
    const node = startNode();
    node.answers.propose = () => {
      node.clock.monoMs += 400;
      return { ok: false, index: 11, code: 'conflict', detail: '' };
    };
    expect(node.edit(put('x'), 1000)()).toEqual(refused('overloaded', 'came between'));
    expect(node.entries()).toHaveLength(3);
  });

  test('if it times out while the holders store it', () => {
    const node = startNode();
    node.hold('prepare');
    const outcomes = node.take([put('x'), put('y')], [1000]);
    node.pass(1200);
    expect(batchSizesOf(node)).toEqual([2, 1]);
    node.release();
    expect(outcomes()).toEqual([refused('unavailable', '0 of the 2 copies'), made('sy')]);
    expect(statesOf(node)).toEqual(['sy']);
  });

  test('if it times out in a freeze, before any timer has run', () => {
    const node = startNode();
    node.answers.prepare = () => {
      node.clock.monoMs = 1000;
      return copyOf('pinned');
    };
    const outcomes = node.take([put('x'), put('y')], [1000]);
    expect(outcomes()).toEqual([refused('unavailable'), made('sy')]);
    expect(statesOf(node)).toEqual(['sy']);
  });

  test('so one that is proposed outlasts its time, and then has an unknown outcome', () => {
    const node = startNode();
    node.hold('propose');
    const outcomes = node.take([put('x'), put('y')], [1000, 2000]);
    node.pass(4000);
    node.release();
    expect(outcomes()).toEqual([refused('outcome-unknown'), made('sxy')]);
  });

  test('if it waits behind a proposal that gets no answer', () => {
    const node = startNode();
    node.hold('propose');
    node.take([put('x')]);
    const outcomes = node.take([put('y')], [1000]);
    node.pass(1000);
    node.release();
    expect(outcomes()).toEqual([refused('no-quorum')]);
    expect(statesOf(node)).toEqual(['sx']);
  });

  test.each([
    ['catalog.catchUp', refused('no-quorum')],
    ['tree.apply', refused('unavailable', 'were not read in time')],
  ] as const)('if %s gives no answer', (call, refusal) => {
    const node = startNode();
    node.hold(call);
    const outcomes = node.take([put('x')], [1000]);
    node.pass(1000);
    node.release();
    expect(outcomes()).toEqual([refusal]);
    expect(node.entries()).toEqual([]);
  });
});

describe('the name', () => {
  const follow = { source: '/ipns/example.org', seen: [], error: null };

  test.each<[string, NameRecord | null, boolean, unknown]>([
    ['follows another', recordOf('s', 5, { follow }), false, refused('conflict', 'follows')],
    ['is public', recordOf('s', 5, { public: true }), false, made('sx')],
    [
      'would publish a copy',
      recordOf('s', 5, { public: true }),
      true,
      refused('needs-confirmation'),
    ],
    ['keeps a copy private', recordOf('s', 5), true, made('sx')],
    ['is new', null, true, made('x')],
  ])('%s', (_, record, mustStayPrivate, outcome) => {
    expect(startNode({ record }).take([put('x', { mustStayPrivate })])()).toEqual([outcome]);
  });

  test('is missing, although the edit expects a version', () => {
    const outcomes = startNode({ record: null }).take([put('x', { expectedVersion: 5 })]);
    expect(outcomes()).toEqual([refused('conflict', 'does not exist')]);
  });

  test.each<[string, NameRecord | null, unknown]>([
    ['moves', recordOf('t', 6), null],
    ['is removed', null, null],
    ['becomes public', recordOf('s', 5, { public: true }), null],
    ['begins to follow', recordOf('s', 5, { follow }), null],
    ['gets more copies', recordOf('s', 5, { copies: { min: 3, max: 3, on: [] } }), null],
    ['keeps more versions', recordOf('s', 5, { keep: 20 }), made('sx')],
  ])('%s while the tree is read', (_, record, outcome) => {
    const node = startNode();
    node.hold('tree.apply');
    const outcomes = node.take([put('x')]);
    node.world.record = record;
    node.release();
    expect(outcomes()).toEqual([outcome]);
  });

  test.each<[TreeChange, boolean]>([
    [{ type: 'mkdir', path: 'x' }, true],
    [{ type: 'remove', path: 'x' }, false],
    [{ type: 'move', from: 'x', to: 'y' }, false],
  ])('that serves previous files gets %j', (change, keeps) => {
    const versions = [{ cid: 's', version: 5, atMs: 0, hasPreviousFiles: true }] as const;
    const node = startNode({ record: { ...recordOf('s', 5), versions } });
    node.take([put('x', { changes: [change] })]);
    expect(JSON.stringify(node.entries()).includes('keepsPreviousFiles')).toBe(keeps);
  });
});

describe('an edit that changes nothing', () => {
  test('needs no copies and no entry', () => {
    const node = startNode();
    node.answers['tree.apply'] = unchanged;
    const outcomes = node.take([put('x', { changes: [{ type: 'mkdir', path: 'x' }] })]);
    expect(outcomes()).toEqual([made('s', 5, false)]);
    expect([node.sent('prepare'), node.entries()]).toEqual([[], []]);
  });

  test.each([
    ['are stored', () => copyOf('pinned'), made('s', 5, false)],
    ['have no room', failing('disk-full'), refused('disk-full')],
  ])('is a put, whose copies %s', (_, prepare, outcome) => {
    const node = startNode();
    Object.assign(node.answers, { 'tree.apply': unchanged, prepare });
    expect(node.take([put('x')])()).toEqual([outcome]);
  });

  test('has its idempotency key recorded', () => {
    const node = startNode();
    node.answers['tree.apply'] = unchanged;
    expect(node.take([keyed('x')])()).toEqual([made('s', 5, false)]);
    expect(node.entries()).toMatchObject([
      [{ version: 5, keys: [{ key: 'key' }] }, { expectedVersion: 5 }],
    ]);
  });
});

describe('after its own entry, the editor', () => {
  function afterEntry(): TestNode {
    const node = startNode();
    node.take([put('x')]);
    node.answers.propose = (args) => {
      const result = answersOf(node.world).propose(args);
      node.world.appliedIndex = result.index;
      return result;
    };
    return node;
  }
  const catchUpsOfEntry = 2;

  test.each([
    [999, 0],
    [1000, 1],
  ])('waits %i ms, and catches up %i times for the next', (pauseMs, count) => {
    const node = afterEntry();
    node.pass(pauseMs);
    expect(node.take([put('y')])()).toEqual([made('sxy', 12)]);
    expect(catchUpsOf(node)).toBe(catchUpsOfEntry + count);
  });

  test('catches up before it answers without an entry', () => {
    const node = afterEntry();
    node.answers['catalog.catchUp'] = () => {
      node.world.record = recordOf('other', 12);
      node.world.committedIndex = 12;
    };
    expect(node.take([put('y', { expectedVersion: 12 })])()).toEqual([made('othery', 13)]);
  });

  test.each<[string, Partial<TestNode['answers']>]>([
    ['an unreadable base', { 'tree.apply': failing('unavailable') }],
    ['a failed copy', { prepare: failing('unavailable') }],
    ['a conflict', { propose: () => ({ ok: false, index: 12, code: 'conflict', detail: '' }) }],
  ])('catches up after %s', (_, stale) => {
    const node = afterEntry();
    Object.assign(node.answers, stale);
    node.answers['catalog.catchUp'] = () => Object.assign(node.answers, answersOf(node.world));
    const outcome = node.edit(put('y'));
    node.pass(500);
    expect(outcome()).toEqual(made('sxy', 12));
  });

  test('asks a lost majority only once', () => {
    const node = afterEntry();
    node.pass(1000);
    node.answers['catalog.catchUp'] = failing('no-quorum');
    expect(node.take([put('y')])()).toEqual([refused('no-quorum')]);
    expect(catchUpsOf(node)).toBe(catchUpsOfEntry + 1);
  });
});

describe('a failure', () => {
  test('that one edit causes on the holders refuses no other', () => {
    const node = startNode();
    node.answers.prepare = ({ request }) =>
      request.cid.includes('x') ? failing('too-large')() : copyOf('pinned');
    const outcomes = node.take([...'xyzw'].map((path) => put(path)));
    expect(outcomes()).toEqual([
      refused('unavailable'),
      made('sy'),
      made('syzw', 12),
      made('syzw', 12),
    ]);
  });

  test.each<[ErrorCode, number[]]>([
    ['too-large', [2, 1, 1]],
    ['unavailable', [2]],
  ])('of the tree with %s has batches of %j', (code, sizes) => {
    const node = startNode();
    node.answers['tree.apply'] = failing(code);
    expect(node.take([put('x'), put('y')])()).toEqual([refused(code), refused(code)]);
    expect(batchSizesOf(node)).toEqual(sizes);
  });

  test.each(['catalog.catchUp', 'tree.apply'] as const)(
    'of the holders is retried ever more slowly, and stays the cause during %s',
    (call) => {
      const node = startNode();
      node.answers.prepare = failing('unavailable');
      node.hold(call, () => node.clock.monoMs >= 700);
      const outcomes = node.take([put('x')], [1000]);
      node.pass(1000);
      expect(catchUpsOf(node)).toBe(4);
      expect(outcomes()).toEqual([refused('unavailable', 'node-b has failed')]);
    },
  );

  test.each([
    ['moves the name', answersOf],
    ['changes nothing', (world: World) => ({ ...answersOf(world), 'tree.apply': unchanged })],
  ])('is no longer the cause once an edit %s', (_, mended) => {
    const node = startNode();
    node.answers.prepare = failing('disk-full');
    node.take([put('x')]);
    Object.assign(node.answers, mended(node.world));
    node.take([put('x')]);
    node.hold('tree.apply');
    const outcomes = node.take([put('y')], [1000]);
    node.pass(1000);
    expect(outcomes()).toEqual([refused('unavailable', 'were not read in time')]);
  });
});

describe('an edit follows the allocation of its name', () => {
  const advanceOf = (node: TestNode) =>
    node
      .entries()
      .at(-1)
      ?.find(({ type }) => type === 'allocation.advance');
  const askedOf = (node: TestNode) =>
    node
      .sent('prepare')
      .map(({ to }) => to)
      .join('');

  test('and asks the leader for nothing while `min` holders store it', () => {
    const node = startNode({ holders: 'abc', leader: 'a' });
    node.answers.prepare = ({ to }) => copyOf(to === 'b' ? 'failed' : 'pinned');
    node.take([put('x')]);
    expect(advanceOf(node)).toMatchObject({
      from: 's',
      stored: ['a', 'c'],
      failing: ['b'],
      close: [],
    });
    expect([...node.sent('takers'), ...node.sent('standIns')]).toEqual([]);
  });

  test('and relies on the stand-in that the leader grants', () => {
    const node = startNode({ leader: 'a' });
    node.answers.prepare = ({ to }) => copyOf(to === 'b' ? 'failed' : 'pinned');
    node.take([put('x')]);
    expect(node.sent('standIns')).toMatchObject([{ request: { needed: 2, lacking: ['b'] } }]);
    expect(advanceOf(node)).toMatchObject({ stored: ['a', 'c'] });
  });

  test('and takes no other node without a leader', () => {
    const node = startNode();
    node.answers.prepare = ({ to }) => copyOf(to === 'b' ? 'failed' : 'pinned');
    node.take([put('x')]);
    expect([askedOf(node), node.entries()]).toEqual(['ab', []]);
  });

  test('and asks for no stand-in if no holder finds a block', () => {
    const node = startNode({ leader: 'a' });
    node.answers.prepare = () => copyOf('unavailable');
    node.take([put('x')]);
    expect(node.sent('standIns')).toEqual([]);
  });

  test.each([
    [1, ['b', 'c']],
    [0, ['a', 'b']],
  ])('and does not rely on a node whose stop is reserved until %i', (expiresAtMs, stored) => {
    const node = startNode({ holders: 'abc', base: { stopping: { peer: 'a', expiresAtMs } } });
    node.take([put('x')]);
    expect(askedOf(node)).toContain('a');
    expect(advanceOf(node)).toMatchObject({ stored });
  });

  const ruled = recordOf('s', 5, { copies: { min: 2, max: 2, on: ['node-a', 'node-c'] } });

  test('and relies on a holder outside its rule while the new one is behind', () => {
    const node = startNode({ holders: 'abc', leader: 'a', record: ruled });
    node.hold('prepare', () => node.sent('prepare').at(-1)?.to === 'c');
    node.take([put('x')]);
    expect(askedOf(node)).toBe('abc');
    expect(advanceOf(node)).toMatchObject({ stored: ['a', 'b'], outside: [] });
  });

  test('and sends nothing to any other node outside its rule', () => {
    const node = startNode({ holders: 'a', leader: 'a', record: ruled });
    node.take([put('x')]);
    expect(askedOf(node)).toBe('ac');
    expect(advanceOf(node)).toMatchObject({ stored: ['a', 'c'] });
  });
});

describe('an edit of S3', () => {
  const versionOf = (node: TestNode) => Object(node.entries()[0]?.[1]).value.versions[0];

  test('is refused if its bucket is gone', () => {
    const node = startNode({ record: null });
    const outcomes = node.take([put('x', { bucket: 'existing' })]);
    expect(outcomes()).toMatchObject([{ code: 'not-found', members: { missingName: 'home' } }]);
  });

  test.each([
    ['new', 30 * 86_400_000],
    [undefined, settingsDefault.keepForMs],
  ] as const)('with the bucket %s gives a new name the age limit %s', (bucket, keepForMs) => {
    const node = startNode({ record: null });
    node.take([put('x', { bucket })]);
    expect(Object(node.entries()[0]?.[1]).value.settings.keepForMs).toBe(keepForMs);
  });

  test.each([
    ['delete', true, true],
    ['delete', false, undefined],
    ['remove', true, undefined],
  ] as const)('of the type %s with loss %s is a deletion: %s', (type, hasLoss, isDeletion) => {
    const node = startNode();
    node.answers['tree.apply'] = () => ({ ...unchanged(), root: 'sx', hasLoss, refusals: [null] });
    node.take([put('x', { changes: [{ type, path: 'x' }] })]);
    expect(versionOf(node).isDeletion).toBe(isDeletion);
  });

  test.each([
    [['remove', 'delete'], true],
    [['remove', 'mkdir'], undefined],
  ] as const)('with the changes %j only removes: %s', (types, onlyRemoves) => {
    const node = startNode();
    node.answers['tree.apply'] = () => ({
      ...unchanged(),
      root: 'sx',
      hasLoss: true,
      refusals: [null],
    });
    node.take([put('x', { changes: types.map((type) => ({ type, path: 'x' })) })]);
    expect(versionOf(node).onlyRemoves).toBe(onlyRemoves);
  });

  test('is checked against the quota, including the parts of the other uploads', () => {
    const record = recordOf('s', 5);
    const settings = { ...record.settings, quotaBytes: 100 };
    const node = startNode({ record: { ...record, settings } });
    const { query } = node.answers;
    node.answers.query = (asked) => (asked.name === 'uploads.partBytes' ? 30 : query(asked));
    node.take([put('x', { completes: 'own' })]);
    expect(node.sent('query')[1]?.args).toEqual({ name: 'home', without: ['own'] });
    expect(node.sent('tree.apply')[0]?.quota).toEqual({ quotaBytes: 100, partBytes: 30 });
  });
});

test.each([
  [10, 70, true],
  [10, 71, false],
  [200, 200, true],
  [200, 201, false],
])(
  'with 30 of 100 bytes in parts, a name may go from %d to %d bytes: %s',
  (before, after, fits) => {
    const check = () => checkQuota('home', { quotaBytes: 100, partBytes: 30 }, { before, after });
    if (fits) expect(check).not.toThrow();
    else expect(check).toThrow(`would have ${after}, and its open uploads have 30`);
  },
);
