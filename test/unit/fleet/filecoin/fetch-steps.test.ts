import { describe, expect, test } from 'vitest';
import { offerOf } from '#fleet/filecoin/rules/snapshot-copy.ts';
import { createWorld, planOf, size, whole } from './fetch-model.ts';

type World = ReturnType<typeof createWorld>;

const worldWith = (more: Partial<World>): World => Object.assign(createWorld(), more);
const switched = { type: 'switch', discardsOld: false };
const failed = (why: string) => ({ type: 'fail', why: expect.stringContaining(why) });
const exporting = { origin: { type: 'export' }, key: 'export' } as const;
const fromFile = { origin: { type: 'file', location: '/snapshot.car' }, key: 'file' } as const;

/** Calls `change` once, before the first action after the download has begun. */
function midway(world: World, change: () => unknown): void {
  world.connectionBytes = 30;
  world.onAction = () => {
    if (world.download === '') return;
    world.onAction = () => null;
    change();
  };
}

describe('from a URL', () => {
  test('each byte is fetched once, through any number of broken connections', () => {
    const world = worldWith({ connectionBytes: 3 });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ server: size });
    expect(offerOf(world.copy)).toMatchObject({ key: 'archive', version: 'a', bytesTotal: size });
  });

  test('it resumes at the redirected URL, although the latest snapshot is another by now', () => {
    const world = createWorld();
    midway(world, () => Object.assign(world, { latest: 'b' }));
    world.files.b = whole('b');
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.download).toBe(whole('a'));
  });

  test('an expired redirect is replaced by way of the origin', () => {
    const world = createWorld();
    midway(world, () => Object.assign(world, { latest: 'signed', files: { signed: whole('a') } }));
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ server: size });
  });

  test('a file that changes during the download fails the renewal, and is deleted', () => {
    const world = createWorld();
    midway(world, () => Object.assign(world.files, { a: whole('b') }));
    expect(world.run(planOf())).toEqual(failed('has changed on the server'));
    expect([world.download, world.copy]).toEqual(['', null]);
  });

  test('a server that is away for three minutes ends the renewal, and the next resumes', () => {
    const world = createWorld();
    midway(world, () => Object.assign(world, { isServerDown: true }));
    expect(world.run(planOf())).toEqual(failed('the download failed: refused'));
    expect(world.pausedMs).toBe(183_000);
    expect(offerOf(world.copy)).toBeNull();
    world.isServerDown = false;
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ server: size });
  });

  test('a part from an earlier order gives way to the file that the server has now', () => {
    const world = createWorld();
    midway(world, () => Object.assign(world, { isCancelled: true }));
    expect(world.run(planOf())).toEqual(failed('cancelled'));
    Object.assign(world, { isCancelled: false, latest: 'b', files: { b: whole('b') } });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.download).toBe(whole('b'));
  });

  test.for([
    ['is the latest no more', { latest: 'b' }, 'a'],
    ['is gone', { latest: 'b', files: { b: whole('b') } }, 'a'],
    ['is on a server that is down', { isServerDown: true }, 'a'],
    ["is on a server that can't resume", { resumes: false }, 'a'],
    ['was replaced', { files: { a: whole('b') } }, 'b'],
  ] as const)('a kept file that %s is fetched again only if replaced', ([, more, snapshot]) => {
    const world = createWorld();
    world.run(planOf());
    Object.assign(world, more);
    expect(world.run(planOf({ force: true }))).toMatchObject(switched);
    expect(world.download).toBe(whole(snapshot));
    expect(world.sentBy).toEqual({ server: snapshot === 'a' ? size : 2 * size });
  });

  test('a file of another size has changed, even if its version is the same', () => {
    const world = createWorld();
    midway(world, () => Object.assign(world.files, { a: 'a'.repeat(size + 1) }));
    expect(world.run(planOf())).toEqual(failed('has changed on the server'));
  });

  test("a server that ignores If-Range gets no other file's bytes appended", () => {
    const world = worldWith({ ignoresIfRange: true });
    midway(world, () => Object.assign(world, { isCancelled: true }));
    world.run(planOf());
    Object.assign(world, { isCancelled: false, files: { a: whole('b') } });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.download).toBe(whole('b'));
  });

  test('a download from another origin is not continued', () => {
    const world = createWorld();
    world.run(planOf());
    Object.assign(world, { latest: 'b', files: { b: whole('b') } });
    expect(world.run(planOf({ key: 'another' }))).toMatchObject(switched);
    expect(world.download).toBe(whole('b'));
  });

  test('a server that never resumes and always breaks does not keep the renewal going', () => {
    const world = worldWith({ resumes: false, connectionBytes: 90 });
    expect(world.run(planOf())).toEqual(failed('the download failed: closed'));
  });

  test.for([
    [{ isServerDown: true }, 'refused', 3000],
    [{ latest: 'none' }, 'status 404', 0],
  ] as const)('a wrong URL fails within seconds: %o', ([more, why, pausedMs]) => {
    const world = worldWith(more);
    expect(world.run(planOf())).toEqual(failed(why));
    expect(world.pausedMs).toBe(pausedMs);
  });
});

describe('room', () => {
  test.for([
    [{ diskBytes: 109 }, 'no room for the snapshot'],
    [{ diskBytes: 234 }, 'no room for the new store'],
    [{ diskBytes: 359, isCompressed: true }, 'no room for the new store'],
    [{ diskBytes: 234, oldBytes: 1 }, '--discard-old'],
  ] as const)('a small disk is refused before the first byte: %o', ([more, why]) => {
    const world = worldWith(more);
    expect(world.run(planOf())).toEqual(failed(why));
    expect(world.sentBy).toEqual({});
  });

  test("the operator's file is refused before its verification, unless a download makes room", () => {
    const world = worldWith({ operatorsFile: whole('a'), diskBytes: 134 });
    expect(world.run(planOf(fromFile))).toEqual(failed('reserve of 10 B, and 134 B are free'));
    expect(world.actions).toEqual([]);
    Object.assign(world, { diskBytes: 135, download: 'bbb' });
    expect(world.run(planOf(fromFile))).toMatchObject(switched);
  });

  test("a member's file is refused before the first byte too", () => {
    const world = worldWith({ diskBytes: 234, holders: { m1: { file: whole('a') } } });
    expect(world.run(planOf())).toEqual(failed('no room'));
    expect(world.sentBy).toEqual({});
  });

  test('the old store is discarded only if the order allows it, and nothing else fits', () => {
    const plan = planOf({ discardOld: true });
    const endWith = (diskBytes: number) => worldWith({ diskBytes, oldBytes: 50 }).run(plan);
    expect(endWith(235)).toMatchObject(switched);
    expect(endWith(234)).toMatchObject({ type: 'switch', discardsOld: true });
    expect(endWith(185)).toMatchObject({ type: 'switch', discardsOld: true });
    expect(endWith(184)).toEqual(failed('the old one has 50 B'));
  });

  test('a verified file outlasts a late lack of room, and serves the retry', () => {
    const world = worldWith({ oldBytes: 100 });
    world.onAction = ({ type }) => type === 'compare' && Object.assign(world, { diskBytes: 200 });
    expect(world.run(planOf())).toEqual(failed('--discard-old'));
    expect(world.run(planOf({ discardOld: true }))).toMatchObject({ discardsOld: true });
    expect(world.sentBy).toEqual({ server: size });
    expect(world.actions.filter((action) => action === 'verify')).toHaveLength(2);
  });

  test('nothing is discarded for a snapshot of an unconfirmed network, unless by force', () => {
    const answers = { synced: [], isDisputed: false };
    const world = worldWith({ genesis: null, answers, diskBytes: 200, oldBytes: 100 });
    const plan = planOf({ genesis: null, hadSyncedNode: false, discardOld: true });
    expect(world.run(plan)).toEqual(failed("confirm the snapshot's network"));
    expect(world.run({ ...plan, force: true })).toMatchObject({ discardsOld: true });
  });
});

describe('checks', () => {
  test.for([
    [whole('other'), 'another network'],
    [`${whole('a').slice(1)}!`, 'damaged'],
  ])('not even force takes a foreign or damaged file', ([file = '', why = '']) => {
    const world = worldWith({ files: { a: file } });
    expect(world.run(planOf({ force: true }))).toEqual(failed(why));
    expect([world.download, world.copy]).toEqual(['', null]);
  });

  test('the network of the order counts while no node answers', () => {
    const world = worldWith({ files: { a: whole('other') }, genesis: null });
    expect(world.run(planOf())).toEqual(failed('another network'));
  });

  const unanswered = { synced: [{ name: 'm1', cids: null }], isDisputed: false };
  const doubts = [
    ['stale', { files: { a: whole('stale') } }],
    ['another branch: m1 is synced', { files: { a: whole('fork') } }],
    ['no synced node has confirmed', { answers: unanswered }],
    ['no synced node has confirmed', { answers: { synced: [], isDisputed: false } }],
    ['dispute', { answers: { synced: [], isDisputed: true } }],
  ] as const;

  test.for(doubts)('"%s" needs force, which uses the same download', ([why, more]) => {
    const world = worldWith(more);
    expect(world.run(planOf())).toEqual(failed(why));
    expect(offerOf(world.copy)).toBeNull();
    expect(world.run(planOf({ force: true }))).toMatchObject(switched);
    expect(world.copy?.warning).toContain(why);
    expect(world.sentBy).toEqual({ server: size });
  });

  test.for([
    [{ files: { a: whole('fork') } }, {}],
    [{ files: { a: whole('stale') } }, {}],
    [{ operatorsFile: whole('fork') }, fromFile],
  ] as const)(
    "the last synced node's force waives a check only when repeated: %#",
    ([more, from]) => {
      const world = worldWith(more);
      const order = () => world.run(planOf({ ...from, force: true, isLastSynced: true }));
      expect(order()).toEqual(failed('repeating this command imports it anyway'));
      expect(order()).toMatchObject(switched);
    },
  );

  test('a repeat waives nothing for another snapshot than the refused one', () => {
    const world = worldWith({ files: { a: whole('fork') } });
    const order = () => world.run(planOf({ force: true, isLastSynced: true }));
    order();
    world.files.a = whole('stale');
    expect(order()).toEqual(failed('stale'));
  });

  test('a retry without force fetches anew what was doubted', () => {
    const world = worldWith({ files: { a: whole('fork') } });
    world.run(planOf());
    Object.assign(world, { latest: 'b', files: { ...world.files, b: whole('b') } });
    expect(world.run(planOf())).toMatchObject(switched);
  });

  test('a verification whose process dies fails the renewal, and keeps the download', () => {
    const world = worldWith({ outcomes: { verify: { type: 'broken', why: 'killed' } } });
    expect(world.run(planOf())).toEqual(failed('killed'));
    expect(world.download).toBe(whole('a'));
  });

  test('it waits for a synced node that is not as far as the snapshot yet', () => {
    const world = createWorld();
    const { answers } = world;
    world.onAction = () =>
      Object.assign(world, { answers: world.pausedMs < 100_000 ? unanswered : answers });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.copy?.warning).toBeNull();
  });

  test("a member's export needs no confirmation, but fails if a synced node contradicts it", () => {
    const endWith = (answers: World['answers']) =>
      worldWith({ donors: { m1: 'exports' }, answers }).run(planOf(exporting));
    expect(endWith(unanswered)).toMatchObject(switched);
    expect(endWith({ ...unanswered, isDisputed: true })).toEqual(failed('dispute'));
    expect(endWith({ synced: [{ name: 'm2', cids: ['a'] }], isDisputed: false }).type).toBe('fail');
  });

  test.for([
    ["a member's file", { holders: { m1: { file: whole('a'), key: 'file' } } }],
    ["the operator's file", { operatorsFile: whole('a') }],
  ] as const)('%s needs a confirmation', ([, more]) => {
    const world = worldWith({ ...more, answers: unanswered });
    expect(world.run(planOf(fromFile))).toEqual(failed('no synced node has confirmed'));
  });

  test('a fleet without a synced node goes on, and says that it had nothing to compare', () => {
    const plan = planOf({ hadSyncedNode: false });
    const world = worldWith({ answers: { synced: [], isDisputed: false } });
    expect(world.run(plan)).toMatchObject(switched);
    expect(world.copy?.warning).toContain('no node is synced');
    expect(worldWith({ answers: unanswered }).run(plan)).toEqual(failed('--force'));
  });
});

describe('from members', () => {
  test("a member's verified file spares the server", () => {
    const world = worldWith({ holders: { m1: { file: whole('b') } }, connectionBytes: 3 });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ m1: size });
  });

  test.for([
    ['stale', { file: whole('stale') }],
    ['of another network', { file: whole('other') }],
    ['from another origin', { file: whole('b'), key: 'another' }],
  ] as const)('a file that is %s is not taken', ([, holder]) => {
    const world = worldWith({ holders: { m1: holder } });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ server: size });
  });

  test('an order that names no source takes a file from any origin', () => {
    const holders = { m1: { file: whole('b'), key: 'another' } };
    const world = worldWith({ holders, donors: { m1: 'exports' } });
    expect(world.run(planOf({ ...exporting, takesAny: true }))).toMatchObject(switched);
    expect(world.actions).not.toContain('export');
  });

  test.for([
    ['another member', { m2: { file: whole('b') }, m3: { file: whole('a') } }, { m3: 70 }],
    ['the server', {}, { server: 70 }],
    ["another member's other file", { m2: { file: whole('b') } }, { m2: size }],
  ] as const)('when the holder is lost, it goes on with %s', ([, holders, sent]) => {
    const world = worldWith({ holders: { m1: { file: whole('a') } } });
    midway(world, () => Object.assign(world, { holders }));
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ m1: 30, ...sent });
  });

  test('it waits a minute for a holder whose agent restarts', () => {
    const holders = { m1: { file: whole('a') } };
    const world = worldWith({ connectionBytes: 50 });
    const isAway = (): boolean => world.download !== '' && world.pausedMs < 60_000;
    world.onAction = () => Object.assign(world, { holders: isAway() ? {} : holders });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ m1: size });
  });

  test('a holder that offers its file but never sends it gives way to the server', () => {
    const outcomes = { pull: { type: 'declined', why: 'no connection' } } as const;
    const world = worldWith({ holders: { m1: { file: whole('a') } }, outcomes });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ server: size });
  });

  test("a member's damaged file is dropped for the origin's", () => {
    const world = worldWith({ holders: { m1: { file: `${whole('a').slice(1)}!` } } });
    expect(world.run(planOf())).toMatchObject(switched);
    expect(world.sentBy).toEqual({ m1: size, server: size });
  });

  test('a donor that declines is passed over, and the last refusal names them all', () => {
    const world = worldWith({ donors: { m1: 'declines', m2: 'exports' } });
    expect(world.run(planOf(exporting))).toMatchObject(switched);
    const end = worldWith({ donors: { m1: 'declines', m2: 'declines' } }).run(planOf(exporting));
    expect(end).toEqual(failed('m1: too little memory; m2: too little memory. Use --from'));
  });

  test('a donor that dies ends the attempt, and no other is asked', () => {
    const world = worldWith({ donors: { m1: 'dies', m2: 'exports' } });
    expect(world.run(planOf(exporting))).toEqual(failed('the export of m1 failed'));
    expect(world.sentBy).toEqual({ m1: size / 2 });
    expect([world.download, world.copy]).toEqual(['', null]);
  });

  test("the operator's file is used where it is, and comes from a member elsewhere", () => {
    const holders = { m1: { file: whole('a'), key: 'file' } };
    const here = worldWith({ holders, operatorsFile: whole('a'), download: 'bbb' });
    expect(here.run(planOf(fromFile))).toMatchObject(switched);
    expect([here.sentBy, here.download, here.copy?.path]).toEqual([{}, '', '/snapshot.car']);
    expect(worldWith({ holders }).run(planOf(fromFile))).toMatchObject(switched);
    expect(createWorld().run(planOf(fromFile))).toEqual(failed('has no file /snapshot.car'));
  });
});

describe('with the agent killed at each step', () => {
  const killsMax = 40;
  const kills = Array.from({ length: killsMax }, (_, killAt) => killAt);

  test.for([
    ['server', {}],
    ['m1', { holders: { m1: { file: whole('a') } } }],
  ] as const)('%s sends each byte once', ([sender, more]) => {
    for (const killAt of kills) {
      const world = worldWith({ ...more, connectionBytes: 30 });
      expect(world.run(planOf(), killAt)).toMatchObject(switched);
      expect(world.sentBy).toEqual({ [sender]: size });
      expect(2 * world.actions.length).toBeLessThan(killsMax);
    }
  });

  test('a part of an older snapshot never ends up in the new one', () => {
    for (const killAt of kills) {
      const world = createWorld();
      midway(world, () => Object.assign(world, { isCancelled: true }));
      world.run(planOf());
      Object.assign(world, { isCancelled: false, latest: 'b', files: { b: whole('b') } });
      expect(world.run(planOf(), killAt)).toMatchObject(switched);
      expect(world.download).toBe(whole('b'));
    }
  });

  test('no member exports a second time', () => {
    const ends = kills.map((killAt) => {
      const world = worldWith({ donors: { m1: 'exports' } });
      const { type } = world.run(planOf(exporting), killAt);
      expect(world.sentBy.m1 ?? 0).toBeLessThanOrEqual(size);
      expect(world.download).toBe(type === 'switch' ? whole('b') : '');
      return type;
    });
    expect(new Set(ends)).toEqual(new Set(['fail', 'switch']));
  });

  test.for(['stale', 'fork', 'other'] as const)('the snapshot "%s" never passes', (snapshot) => {
    for (const killAt of kills) {
      const world = worldWith({ files: { a: whole(snapshot) } });
      expect(world.run(planOf(), killAt).type).toBe('fail');
    }
  });
});
