/** Which of the pins that a service no longer lists are removed here. */
import { expect, test } from 'vitest';
import { takeOver } from '#base/wire/replication/adoption-rows.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { isOurs } from '#daemons/cluster/rest.ts';
import { metadataOf } from '#replication/adoption/their-pins.ts';
import { open, setUp } from './open-fleet.ts';
import { cidOf, version0Of } from './shared-fleet.ts';

test.each([false, true])(
  'an unpin is followed once no peer has the pin; external: %s',
  async (isExternal) => {
    const { services, first, cids, ours, removed, round, spread } = await setUp(3, { isExternal });
    services[0].unpin(first);
    expect(await round()).toEqual({ unknown: [], lacking: 1 });
    expect([ours(), removed]).toEqual([cids, []]);
    spread();
    await round();
    expect([ours(), removed]).toEqual([cids.slice(1), [first]]);
  },
);

test('a pin that is listed again before the round ends stays', async () => {
  const { services, first, cids, ours, round, spread } = await setUp(3);
  services[0].unpin(first);
  spread();
  await round(() => services[0].pin(first));
  expect(ours()).toEqual(cids);
});

test('the unpin of a pin that was added here is followed, and the add takes one write', async () => {
  const { services, add, ours, settle } = open();
  add(cidOf(0));
  await settle();
  expect(services[0].writes()).toHaveLength(1);
  services[1].unpin(cidOf(0));
  await settle();
  expect(ours()).toEqual([]);
});

test('pins that killed services have forgotten are pinned there again, as they were', async () => {
  const { services, add, ours, events, held, settle } = open();
  add(cidOf(0), { name: 'added here' });
  services[0].pin(version0Of(1), { name: 'old', mode: 'recursive', metadata: { team: 'web' } });
  services[0].pin(version0Of(2), { name: 'block', mode: 'direct', metadata: {} });
  await settle();
  const entries = () =>
    Object.fromEntries(
      services[0].list().map(({ timestamp: _, expire_at: __, ...entry }) => {
        return [entry.cid, { ...entry, metadata: metadataOf(entry), isOurs: isOurs(entry) }];
      }),
    );
  const before = { entries: entries(), ours: ours() };
  for (const service of services) service.kill();
  await settle();
  expect({ entries: entries(), ours: ours() }).toEqual(before);
  expect(events.filter((type) => type === 'cluster-pin-restored')).toHaveLength(3);
  expect(held()).toBe(0);

  services[0].unpin(version0Of(1));
  await settle();
  expect(ours()).toEqual(before.ours.filter((cid) => cid !== cidOf(1)));
});

test('a new leader keeps a pin of which the running services have never heard', async () => {
  const { services, world, add, ours, round } = open();
  add(cidOf(0));
  await round();
  await round();
  world.silent.add(services[0]);
  world.leader = 1;
  await round();
  expect([ours(), services[1].get(cidOf(0))?.cid]).toEqual([[cidOf(0)], cidOf(0)]);
});

test('a forgotten pin waits for silent members, but not for those that are gone', async () => {
  const { services, world, first, cids, ours, round } = await setUp(1);
  for (const service of services) service.kill();
  world.away.add(services[1]);
  world.silent.add(services[2]);
  expect([(await round()).lacking, services[0].get(first)]).toEqual([1, null]);
  world.away.add(services[2]);
  expect([(await round()).lacking, services[0].get(first)?.cid]).toEqual([0, first]);
  expect(ours()).toEqual(cids);
});

test('an unpin waits while most members are gone, and is followed when they return', async () => {
  const { services, world, first, cids, ours, round, settle } = await setUp(1);
  services[0].unpin(first);
  world.away = new Set([services[1], services[2]]);
  expect([(await round()).lacking, services[0].get(first), ours()]).toEqual([1, null, cids]);
  world.away.clear();
  await settle();
  expect(ours()).toEqual([]);
});

test('a service that restarts during a round gives no evidence', async () => {
  const { services, world, first, cids, ours, round, spread } = await setUp(2);
  services[0].unpin(first);
  spread();
  world.whileAsking = () => services[0].kill(0);
  await round();
  expect(ours()).toEqual(cids);
});

test.each(['added again', 'removed and added again'])(
  'a pin that is %s here outlasts an earlier unpin on another peer',
  async (how) => {
    const { services, first, cids, ours, theirs, add, remove, round, settle } = await setUp(2);
    services[1].unpin(first);
    if (how.startsWith('removed')) remove(first);
    add(first);
    await round();
    await settle();
    expect([ours(), theirs().sort()]).toEqual([cids, cids]);
  },
);

test('a change on both sides at once outlasts an earlier unpin too', async () => {
  const { services, first, cids, ours, add, round, settle } = await setUp(2);
  services[0].pin(first, { name: 'renamed' });
  services[1].hear(services[0]);
  services[1].unpin(first);
  add(first);
  await round();
  await settle();
  expect(ours()).toEqual(cids);
});

test('an entry that expires does not end a pin that was prolonged here', async () => {
  const { services, world, add, ours, settle } = open();
  add(cidOf(0), { expiresAtMs: world.wallMs + 100_000 });
  await settle();
  add(cidOf(0), { expiresAtMs: null });
  services[0].unpin(cidOf(0));
  await settle();
  expect([ours(), services[0].get(cidOf(0))?.expire_at]).toEqual([[cidOf(0)], null]);
});

test("a peer whose clock is ahead does not end a pin before the leader's does", async () => {
  const { services, world, add, ours, round, settle, spread } = open();
  const expiresAtMs = world.wallMs + 100_000;
  add(cidOf(0), { expiresAtMs });
  await settle();
  world.wallMs = expiresAtMs - 10_000;
  services[1].unpin(cidOf(0));
  spread();
  await round();
  expect(ours()).toEqual([cidOf(0)]);
});

test.each([
  ['were killed', true],
  ["can't be told apart", false],
])('the removals of external services that %s are held', async (_what, knowsProcesses) => {
  const fleet = await setUp(3, { isExternal: true });
  const { services, world, cids, ours, theirs, held, add, settle } = fleet;
  world.knowsProcesses = knowsProcesses;
  for (const service of services) if (knowsProcesses) service.kill();
  for (const cid of cids) services[0].unpin(cid);
  await settle();
  add(cidOf(9));
  await settle();
  expect([ours().length, theirs(), held()]).toEqual([4, [cidOf(9)], 3]);

  // Pinning one again, on either side, ends its hold.
  add(cids[0] ?? '');
  services[0].pin(cids[1] ?? '');
  await settle();
  expect([ours().length, theirs().length, held()]).toEqual([4, 3, 1]);
});

test.each([
  ['are too many', 101, null],
  ['the guard refuses', 2, 'needs-confirmation'],
] as const)(
  'unpins that %s stay held, also under the next leader',
  async (_what, gone, refusal) => {
    const { services, world, cids, ours, theirs, held, settle, bench } = await setUp(150);
    world.refusal = refusal;
    for (const cid of cids.slice(0, gone)) services[0].unpin(cid);
    await settle();
    world.refusal = null;
    for (const leader of [0, 1]) {
      world.leader = leader;
      await settle();
      expect([ours().length, theirs().length, held()]).toEqual([150, 150 - gone, gone]);
    }
    const [known] = queries['clusterPins.get'](bench.db, { cids: cids.slice(0, 1) });
    expect(known?.row?.held).toBe('unpinned');
  },
);

test("an unpin waits while the leader's service catches up, and is then followed", async () => {
  const { services, cids, ours, held, round, settle, witnessPass } = await setUp(150);
  const last = cids.at(-1) ?? '';
  await witnessPass(1);
  services[0].kill(120);
  for (const service of services.slice(1)) service.unpin(last);
  expect((await round()).lacking).toBe(120);
  expect([ours(), held()]).toEqual([cids, 0]);
  await settle();
  expect([ours(), held()]).toEqual([cids.filter((cid) => cid !== last), 0]);
});

test('too many unpins are all held, although most reach the other services late', async () => {
  const { services, cids, ours, held, round, settle, spread } = await setUp(150);
  for (const cid of cids.slice(0, 2)) services[0].unpin(cid);
  spread();
  for (const cid of cids.slice(2, 101)) services[0].unpin(cid);
  await round();
  await settle();
  expect([ours().length, held()]).toEqual([150, 101]);
});

test('a removal that could not be committed is tried again', async () => {
  const { services, world, first, cids, ours, round, settle, spread } = await setUp(2);
  services[0].unpin(first);
  spread();
  world.refusal = 'unavailable';
  await expect(round()).rejects.toThrow('refused');
  world.refusal = null;
  await settle();
  expect(ours()).toEqual(cids.slice(1));
});

test('a round asks the peers about at most 400 pins, and about none that is held', async () => {
  const { services, world, held, settle } = await setUp(410, { isExternal: true });
  const asked: number[] = [];
  world.whileAsking = (cids) => asked.push(cids.length);
  for (const service of services) service.kill();
  await settle();
  expect([asked, held()]).toEqual([[400, 10], 410]);
});

test('as many unpins as the guard allows are followed', async () => {
  const { services, cids, ours, settle } = await setUp(150);
  for (const cid of cids.slice(0, 100)) services[0].unpin(cid);
  await settle();
  expect(ours()).toEqual(cids.slice(100));
});

test('our removal reaches them, unless they pin it again meanwhile', async () => {
  const { services, cids, first, theirs, ours, remove, round } = await setUp(2);
  for (const cid of cids) remove(cid);
  await round(() => services[0].pin(first));
  await round();
  expect([theirs(), ours()]).toEqual([[first], [first]]);
});

test.each(['changed', 'restored'])(
  "a removed pin stays removed, although a dying leader has just %s a user's entry",
  async (what) => {
    const { services, world, first, ours, theirs, add, remove, round, settle } = await setUp(1);
    world.wallMs += 60_000;
    if (what === 'changed') add(first, { name: 'renamed' });
    else for (const service of services) service.kill();
    world.losesRows = true;
    await round();
    expect(theirs()).toEqual([first]);
    Object.assign(world, { losesRows: false, leader: 1 });
    remove(first);
    await settle();
    expect([ours(), theirs()]).toEqual([[], []]);
  },
);

test("a user's later pin counts, even if it has kept the mirror's mark", async () => {
  const { services, world, first, ours, add, remove, settle } = await setUp(1);
  add(first, { name: 'renamed' });
  await settle();
  remove(first);
  world.wallMs += 11_000;
  services[0].pin(first, { metadata: services[0].get(first)?.metadata ?? {} });
  await settle();
  expect(ours()).toEqual([first]);
});

test("a withdrawal is never taken for a removal, and spares a user's pin", async () => {
  const { services, world, peers, first, ours, theirs, add, round, settle } = await setUp(1);
  add(cidOf(9));
  await settle();
  world.leader = 1;
  await round();
  world.leader = 0;
  const [holders] = peers;
  Object.assign(holders ?? {}, { node: 'no-holder' });
  await round();
  expect(theirs()).toHaveLength(2);
  await round();
  expect(theirs()).toEqual([first]);

  // The holder has a service again, and the next leader's peer learns of the withdrawal late.
  Object.assign(holders ?? {}, { node: 'a' });
  world.leader = 1;
  await round();
  await settle();
  expect([ours().length, services[1].list().length]).toEqual([2, 2]);
});

test.each([
  ["a new pin in the agents' federation", false, 0, false],
  ['an old pin that a service brings along', false, 86_400_000, true],
  ["a pin of the operator's own cluster", true, 0, true],
])('whether rebalancing waits for the operator after %s', async (_, isForeign, ageMs, waits) => {
  const { bench, services, world, round } = open({ isForeign });
  services[0].pin(cidOf(0));
  world.wallMs += ageMs;
  await round();
  expect(queries['index.get'](bench.db, takeOver.at()) !== null).toBe(waits);
});

test.each(['here', 'there'])(
  'a pin that was removed %s stays removed when the services forget the unpin',
  async (where) => {
    const { services, first, cids, ours, theirs, remove, rowOf, settle } = await setUp(2);
    if (where === 'here') remove(first);
    else services[0].unpin(first);
    await settle();
    expect([theirs(), rowOf(first)?.entries]).toEqual([cids.slice(1), []]);
    for (const service of services) service.kill(1);
    expect(theirs()).toContain(first);
    await settle();
    expect([ours(), theirs()]).toEqual([cids.slice(1), cids.slice(1)]);

    services[1].pin(first);
    await settle();
    expect(ours()).toEqual(cids);
  },
);

test('a pin that is removed while the leader lacks its entry stays removed', async () => {
  const { services, first, ours, theirs, remove, round, settle } = await setUp(1);
  services[0].kill();
  remove(first);
  await round();
  await settle();
  expect([ours(), theirs()]).toEqual([[], []]);
});

test.each([
  ['long before', 10_000, null, false],
  ['just before', 9000, null, true],
  ['of its expiry', 60_000, '2100-01-01T00:00:00Z', true],
])(
  'whether an unseen change in ipfs-cluster outlasts a removal here: %s',
  async (_when, earlierMs, expire_at, isKept) => {
    const { services, world, ours, remove, settle } = open();
    services[0].pin(cidOf(0), { expire_at });
    await settle();
    services[1].pin(cidOf(0), { name: 'changed' });
    world.wallMs += earlierMs;
    remove(cidOf(0));
    await settle();
    expect(ours()).toEqual(isKept ? [cidOf(0)] : []);
  },
);

test('an unpin that is followed does not end an earlier pin that arrives later', async () => {
  const { services, world, first, ours, round, settle } = await setUp(1);
  world.silent.add(services[2]);
  services[2].pin(first);
  services[0].unpin(first);
  services[1].hear(services[0]);
  world.wallMs += 60_000;
  await round();
  await round();
  expect(ours()).toEqual([]);
  await settle();
  expect(ours()).toEqual([first]);
});

test('a pin that is added again takes nothing from the entry of the removed one', async () => {
  const { services, bench, add, remove, settle } = open();
  services[0].pin(cidOf(0), { name: 'old', metadata: { team: 'web' } });
  await settle();
  remove(cidOf(0));
  add(cidOf(0));
  await settle();
  const pin = queries['pins.get'](bench.db, { cid: cidOf(0) });
  expect([pin?.name, pin?.labels, services[0].get(cidOf(0))?.name]).toEqual(['', {}, '']);
});

test('the row of a removed pin goes with its tombstone', async () => {
  const { cids, remove, rowOf, settle } = await setUp(2, { tombstonesMax: 1 });
  for (const cid of cids) {
    remove(cid);
    await settle();
  }
  expect(cids.map((cid) => rowOf(cid) !== null)).toEqual([false, true]);
});

test("an entry in the same second as the last one does not count as the pin's latest", async () => {
  const { services, world, first, ours, add, round, settle, witnessPass } = await setUp(1);
  await witnessPass(1);
  world.tickMs = 0;
  services[1].unpin(first);
  add(first);
  await round();
  services[0].kill(1);
  world.tickMs = 1000;
  services[0].hear(services[1]);
  await settle();
  expect(ours()).toEqual([first]);
});

test('a pin that is removed before it has a row leaves ipfs-cluster too', async () => {
  const { services, world, add, remove, round, rowOf } = open();
  world.recordsAdded = false;
  add(cidOf(0));
  await round();
  remove(cidOf(0));
  await round();
  expect([services[0].list(), rowOf(cidOf(0))]).toEqual([[], null]);
});

test('an unpin is followed that comes before the round after the add', async () => {
  const { services, add, ours, removed, round, spread } = open();
  add(cidOf(0));
  await round();
  services[0].unpin(cidOf(0));
  spread();
  await round();
  expect([ours(), removed, services[0].list()]).toEqual([[], [cidOf(0)], []]);
});

test('a pin that is lost before the round after the add is restored, with the event', async () => {
  const { services, add, ours, events, round } = open();
  add(cidOf(0));
  await round();
  services[0].kill();
  await round();
  expect([ours(), events]).toEqual([[cidOf(0)], ['cluster-pin', 'cluster-pin-restored']]);
});
