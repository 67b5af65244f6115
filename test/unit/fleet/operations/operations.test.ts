/** What a node may do without asking anybody, and what of a drain nobody can tell. */
import { expect, test } from 'vitest';
import { encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Service } from '#cluster/prediction/facts.ts';
import { createOperations, type OperationsDeps } from '#fleet/operations/operations.ts';
import { factsOf, lotusOn } from '../../cluster/prediction/given-facts.ts';

/** A node without a leader, and how many pins name it in its own copy of the catalog. */
function alone(votes: boolean, over: object = {}) {
  const state = { adding: 0, allocated: 0, copies: 0, services: [] as Service[] };
  const left: string[] = [];
  const node = {
    self: 'w2',
    certificate: () => ({ votes }),
    custody: { part: () => () => undefined, whyKept: async () => null },
    removal: () => null,
    leadership: { view: () => ({ leader: null, term: 0 }), denied: () => false },
    peers: { serve: () => undefined },
    replica: { status: () => ({ commitIndex: 0 }), snapshotMeta: () => null },
    stores: { catalog: { query: async () => ({ value: { count: state.allocated } }) } },
    ...over,
  } as unknown as Node;
  const operations = createOperations({
    node,
    adding: () => state.adding,
    replication: () => ({ holdsCopies: async () => state.copies > 0 }),
    onLeft: async () => void left.push('left'),
    facts: () => factsOf(['m1'], {}, { services: state.services }),
  } as unknown as OperationsDeps);
  return { state, left, operations };
}

test('a leecher may stop at any time, without a turn and without a leader', async () => {
  const { state, operations } = alone(false);
  const free = { safe: true, reserved: false, reasons: [] };
  expect(await operations.safeToStop(60_000)).toEqual(free);
  expect(await operations.safeToStop(null)).toEqual(free);
  state.adding = 1;
  expect(await operations.safeToStop(60_000)).toMatchObject({ safe: false });
});

test('a leecher that stored before asks the leader until its pins name others', async () => {
  const { state, left, operations } = alone(false);
  state.allocated = 1;
  const refused = { safe: false, reserved: false, reasons: [{ code: 'no-leader' }] };
  expect(await operations.safeToStop(60_000)).toMatchObject(refused);
  await expect(operations.leave({ owner: 'op', force: false })).rejects.toThrow('would be missed');
  expect(left).toEqual([]);
});

test('so does one that holds copies, though no pin names it', async () => {
  const { state, operations } = alone(false);
  state.copies = 1;
  expect(await operations.safeToStop(null)).toMatchObject({ safe: false });
});

test('the last synced Lotus keeps its machine from stopping, but not its agent', async () => {
  const { state, operations } = alone(false);
  state.services = [lotusOn('w2', 'serves'), lotusOn('m1', 'down')];
  const reasons = [{ code: 'last-daemon', detail: "it has the fleet's last synced Lotus" }];
  expect(await operations.safeToStop(null)).toMatchObject({ safe: false, reasons });
  expect(await operations.safeToStop(null, { part: 'agent' })).toMatchObject({ safe: true });
  await expect(operations.leave({ owner: 'op', force: false })).rejects.toThrow('synced Lotus');
});

test('a member has left only once a committed configuration lacks it', async () => {
  const [w1, w2] = ['w1', 'w2'].map((peerId) => ({ peerId, name: peerId }));
  const departed = [{ peerId: 'w2', name: 'w2', role: 'worker', how: 'left', atMs: 0, by: '' }];
  const before = { members: [w1, w2], voters: ['w1', 'w2'], outgoing: null };
  // The leader went down over it: without this node's vote it could never complete the change.
  const joint = { ...before, voters: ['w1'], outgoing: before.voters, leaving: ['w2'], departed };
  const after = { members: [w1], voters: ['w1'], outgoing: null, departed };
  const log = [before, joint, after];
  let commitIndex = 0;
  const { left, operations } = alone(true, {
    directory: { configuration: () => log[Math.min(commitIndex + 1, 2)] },
    replica: {
      status: () => ({ commitIndex }),
      snapshotMeta: (index: number) => ({ configuration: log[index] }),
    },
  });
  const leave = () => operations.leave({ owner: 'op', force: false });
  for (commitIndex of [0, 1]) await expect(leave()).rejects.toThrow('would be missed');
  expect(left).toEqual([]);
  commitIndex = 2;
  await leave();
  expect(left).toEqual(['left']);
});

test('what relies on a draining node is unknown without a leader or a report', async () => {
  const members = ['m1', 'w1'].map((peerId) => ({ peerId }));
  let acting = false;
  let held: readonly object[] | null = null;
  const node = {
    self: 'm1',
    leadership: { view: () => ({ leader: 'm1', term: 3 }) },
    directory: { byName: () => members[1] },
    peers: { serve: () => undefined },
    replica: {
      mayAct: () => (acting ? {} : null),
      status: () => ({
        term: 3,
        progress: [],
        commitIndex: 0,
        configuration: { members, voters: ['m1'], outgoing: null },
      }),
    },
  } as unknown as Node;
  const drains = [{ peer: 'w1', owner: 'me', reason: '', sinceMs: 0 }];
  const { drainState } = createOperations({
    node,
    clock: { now: () => ({ monoMs: 0, skippedMs: 0 }) },
    maintenanceState: { read: async () => ({ drains, stopping: null }) },
    replication: () => ({ holding: async () => ({ held, allocated: 4 }) }),
    facts: () => factsOf(['m1']),
    writes: async () => undefined,
  } as unknown as OperationsDeps);
  const unknown = { draining: true, drained: false, pinsAtRisk: null };
  expect(await drainState('w1')).toMatchObject({ ...unknown, allocated: null });
  acting = true;
  expect(await drainState('w1')).toMatchObject({ ...unknown, allocated: 4 });
  held = [{ cid: 'a', pins: 1, min: 2, holders: ['w1', 'm1'] }];
  expect(await drainState('w1')).toMatchObject({ drained: false, pinsAtRisk: 1, allocated: 4 });
  held = [];
  expect(await drainState('w1')).toMatchObject({ drained: true, pinsAtRisk: 0, allocated: 4 });
});

/** A leader, and three others that hold the only copies of a pin with a minimum of 2. */
function leaderOfThree() {
  let members = ['m1', 'w8', 'w9', 'w10'].map((peerId) => ({ peerId, name: peerId }));
  let departed: object[] = [];
  const configuration = () => ({ members, departed, voters: ['m1'], outgoing: null });
  const served = new Map<string, (from: string, body: Uint8Array) => Promise<unknown>>();
  const node = {
    self: 'm1',
    leadership: { view: () => ({ leader: 'm1', term: 3 }) },
    directory: { configuration, nameOf: (peer: string) => peer },
    peers: { serve: (name: string, _need: string, serve: never) => served.set(name, serve) },
    replica: {
      mayAct: () => ({}),
      snapshotMeta: () => ({ configuration: configuration() }),
      status: () => ({ term: 3, progress: [], commitIndex: 0, configuration: configuration() }),
      reconfigure: async ({ peerId }: { peerId: string }) => {
        await new Promise(setImmediate);
        if (!members.some((one) => one.peerId === peerId)) throw new Error('not a member');
        members = members.filter((one) => one.peerId !== peerId);
        departed = [...departed, { peerId, name: peerId, how: 'left' }];
      },
    },
  } as unknown as Node;
  const holders = () => members.map(({ peerId }) => peerId).filter((peer) => peer !== 'm1');
  createOperations({
    node,
    event: () => undefined,
    keepKey: async () => undefined,
    clock: { now: () => ({ monoMs: 0, skippedMs: 0 }), wallMs: () => 0 },
    maintenanceState: { read: async () => ({ drains: [], stopping: null }) },
    replication: () => ({
      holding: async () => ({
        held: [{ cid: 'a', pins: 1, min: 2, holders: holders() }],
        allocated: 1,
      }),
    }),
    facts: () => factsOf(['m1']),
    writes: async () => undefined,
  } as unknown as OperationsDeps);
  const ask = async (peer: string, force?: boolean) =>
    served.get('leave')?.(peer, encodeNodeMessage({ by: 'op', force }));
  return { ask, names: () => members.map(({ name }) => name) };
}

test('members that leave at once don’t take every copy of a pin with them', async () => {
  const { ask, names } = leaderOfThree();
  const ends = await Promise.allSettled(['w8', 'w9', 'w10'].map((peer) => ask(peer, false)));
  expect(ends.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected']);
  expect(ends[1]).toMatchObject({ reason: { code: 'conflict' } });
  expect(String(Object(ends[1]).reason)).toMatch(/1 pin would fall below.*with --force$/);
  expect(names()).toEqual(['m1', 'w9', 'w10']);
  // Whose answer was lost asks again; an older program has judged by itself, or was forced.
  await ask('w8', false);
  await ask('w9', true);
  await ask('w10');
  expect(names()).toEqual(['m1']);
});
