/** The holder deletes a copy only for a committed reason. */
import { describe, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { AddEnd } from '#replication/holder/api.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startHolder } from './test-holder.ts';

type Holder = ReturnType<typeof startHolder>;

/** A node that holds `a`, which is allocated to these peers. */
function holding(peers: string[]): Holder {
  const holder = startHolder({ pins: [pinRecord('a', peers)], held: ['a'] });
  holder.pass(1000);
  return holder;
}

/** The same, after an entry that lets the node drop its copy once the leader confirms that. */
function surplus(): Holder {
  const holder = holding(['b']);
  holder.catalog.allocate('a', { reliesOn: ['b'] });
  holder.applied();
  return holder;
}

describe('a removed pin', () => {
  test('is dropped because of its tombstone', () => {
    const holder = holding(['me']);
    holder.catalog.remove('a');
    holder.applied();
    expect([holder.dropped(), holder.copies.size]).toEqual([['a removed'], 0]);
  });

  test('stays if catching up shows that it was pinned again', () => {
    const holder = holding(['me']);
    holder.handlers['catalog.catchUp'] = () => holder.catalog.put(pinRecord('a', []));
    holder.catalog.remove('a');
    holder.applied();
    expect(holder.copies.has('a')).toBe(true);
  });

  test.each([
    ['before its snapshot', null, true],
    ['whose snapshot has the pin', { index: 10, states: [] }, true],
    ['whose snapshot has it as a state', { index: 99, states: ['12345678'] }, true],
    ['whose snapshot is of a later time', { index: 99, states: [] }, false],
  ])('and a backup %s', (_, snapshot, stays) => {
    const cid = 'bafy12345678';
    const holder = startHolder({ pins: [pinRecord(cid, ['me'])], held: [cid] });
    holder.catalog.hold({ untilMs: 0, snapshot });
    holder.catalog.remove(cid);
    holder.applied();
    holder.pass(20_000);
    expect(holder.copies.has(cid)).toBe(stays);
    holder.catalog.hold(null);
    holder.pass(11_000);
    expect(holder.copies.has(cid)).toBe(false);
  });

  test.each([{ leader: null }, { paused: true }])(
    'stays while %j, and goes afterwards',
    (state) => {
      const holder = holding(['me']);
      Object.assign(holder.node, state);
      holder.catalog.remove('a');
      holder.applied();
      holder.pass(20_000);
      expect(holder.copies.has('a')).toBe(true);
      Object.assign(holder.node, { leader: 'leader', paused: false });
      holder.pass(11_000);
      expect(holder.copies.has('a')).toBe(false);
    },
  );
});

test('a copy without a pin and without a tombstone stays', () => {
  const holder = startHolder({ held: ['a'] });
  holder.pass(60_000);
  expect(holder.copies.has('a')).toBe(true);
});

describe('a surplus copy', () => {
  test('needs both an entry that relies on other copies and the leader’s release', () => {
    for (const unreleased of [holding(['b']), holding(['me'])]) {
      unreleased.leader.released = ['a'];
      unreleased.pass(20_000);
      expect(unreleased.copies.has('a')).toBe(true);
    }
    const holder = surplus();
    holder.pass(20_000);
    expect(holder.copies.has('a')).toBe(true);
    holder.leader.released = ['a'];
    holder.pass(3000);
    expect(holder.dropped()).toEqual(['a allocated-elsewhere']);
  });

  test.each<[string, (holder: Holder) => void]>([
    ['the leader has changed', (holder) => holder.post({ type: 'leader-changed' })],
    ['the release has expired', (holder) => holder.pass(7000)],
    ['the machine was suspended', (holder) => Object.assign(holder.clock, { skippedMs: 60_000 })],
  ])('stays if, while the catalog catches up, %s', (_, happen) => {
    const holder = surplus();
    holder.hold('catalog.catchUp');
    holder.leader.released = ['a'];
    holder.pass(2500);
    holder.node.leader = null;
    happen(holder);
    holder.release();
    expect(holder.copies.has('a')).toBe(true);
  });

  test('passes no re-hash while it is being dropped', () => {
    const holder = surplus();
    holder.hold('store.unpin');
    holder.leader.released = ['a'];
    holder.pass(2500);
    expect(holder.ask('order', { type: 'verify', cid: 'a' })).toThrow('is being dropped');
  });
});

describe('an added copy', () => {
  /** A node that adds content which was removed earlier. */
  function addingAgain(isNew = true): Holder {
    const holder = startHolder({ pins: [pinRecord('a', ['b'])] });
    holder.catalog.remove('a');
    holder.pass(1000);
    holder.set('a', 'pinned');
    holder.post({ type: 'add-stored', roots: [{ cid: 'a', isNew }] });
    return holder;
  }
  const end = (holder: Holder, how: AddEnd) =>
    holder.post({ type: 'add-ended', cids: ['a'], end: how });

  test.each<AddEnd | null>([null, { type: 'unknown' }, { type: 'committed', index: 11 }])(
    'is not taken by an older removal: %j',
    (how) => {
      const holder = addingAgain();
      if (how !== null) end(holder, how);
      holder.pass(60_000);
      expect(holder.copies.has('a')).toBe(true);
    },
  );

  test('goes by a removal that came later', () => {
    const holder = addingAgain();
    holder.catalog.put(pinRecord('a', []));
    end(holder, { type: 'committed', index: holder.catalog.appliedIndex() });
    holder.catalog.remove('a');
    holder.applied();
    expect(holder.dropped()).toEqual(['a removed']);
  });

  test('keeps no other removed content on the node while its add runs', () => {
    const holder = holding(['me']);
    holder.post({ type: 'add-stored', roots: [{ cid: 'upload', isNew: true }] });
    holder.catalog.remove('a');
    holder.applied();
    expect(holder.dropped()).toEqual(['a removed']);
  });

  test('stays if the store says that an add has just claimed it', () => {
    const holder = holding(['me']);
    holder.handlers['store.unpin'] = () => {
      throw new AgentError('conflict', 'an add claims it');
    };
    holder.catalog.remove('a');
    holder.applied();
    expect([holder.dropped(), holder.failures]).toEqual([[], []]);
  });

  test.each<[string, boolean, AddEnd[], boolean]>([
    ['goes when its pin was refused', true, [], false],
    ['stays after a refusal if it was here before', false, [], true],
    [
      'stays after a refusal if another add may have been committed',
      true,
      [{ type: 'unknown' }],
      true,
    ],
  ])('%s', (_, isNew, others, stays) => {
    const holder = startHolder({ held: ['a'] });
    holder.post({ type: 'add-stored', roots: [{ cid: 'a', isNew }] });
    for (const other of others) {
      holder.post({ type: 'add-stored', roots: [{ cid: 'a', isNew: false }] });
      end(holder, other);
    }
    end(holder, { type: 'refused', index: 0 });
    holder.pass(20_000);
    expect(holder.copies.has('a')).toBe(stays);
  });

  test('stays after a refusal if someone else has pinned it meanwhile', () => {
    const holder = addingAgain();
    holder.handlers['catalog.catchUp'] = () => holder.catalog.put(pinRecord('a', []));
    end(holder, { type: 'refused', index: 0 });
    holder.pass(20_000);
    expect(holder.copies.has('a')).toBe(true);
  });
});

describe('blocks of no pin', () => {
  test('are collected after every start and once a day', () => {
    const holder = startHolder();
    holder.node.leader = null;
    holder.pass(31_000);
    expect(holder.seen.spared).toHaveLength(1);
    holder.clock.monoMs += 86_400_000;
    holder.pass(31_000);
    expect(holder.seen.spared).toHaveLength(2);
  });

  test('are collected again after a failure', () => {
    const holder = startHolder();
    const collect = holder.handlers['store.collect'];
    holder.handlers['store.collect'] = () => {
      throw new AgentError('unavailable', 'content is not running');
    };
    holder.pass(31_000);
    holder.handlers['store.collect'] = collect;
    holder.pass(30_000);
    expect(holder.seen.spared).toHaveLength(1);
  });

  test('stay for a while after their copy was dropped, because the removal may be undone', () => {
    const holder = holding(['me']);
    holder.pass(20_000);
    holder.catalog.remove('a');
    holder.applied();
    holder.pass(31_000);
    expect(holder.seen.spared).toEqual([['a'], []]);
  });

  test('are collected once more when a copy was dropped during a long collection', () => {
    const holder = holding(['me']);
    holder.hold('store.collect');
    holder.pass(31_000);
    holder.catalog.remove('a');
    holder.applied();
    holder.release();
    holder.pass(31_000);
    expect(holder.seen.spared).toHaveLength(2);
  });

  test('are not collected again at once after a long collection', () => {
    const holder = holding(['me']);
    holder.pass(5000);
    holder.catalog.remove('a');
    holder.applied();
    holder.hold('store.collect');
    holder.pass(31_000);
    holder.release();
    holder.pass(10_000);
    expect(holder.seen.spared).toEqual([['a']]);
    holder.pass(21_000);
    expect(holder.seen.spared).toEqual([['a'], []]);
  });

  test('stay if they are a pin whose other copies nobody has proved yet', () => {
    const holder = startHolder({ pins: [pinRecord('part', ['b']), pinRecord('proved', ['b'])] });
    holder.catalog.allocate('proved', { reliesOn: ['b'] });
    for (const cid of ['part', 'proved', 'junk']) holder.loose.add(cid);
    holder.pass(31_000);
    expect([...holder.copies.keys()]).toEqual(['part']);
  });

  test('stay while the cluster is paused', () => {
    const holder = startHolder();
    holder.node.paused = true;
    holder.pass(100_000);
    expect(holder.seen.spared).toEqual([]);
  });
});
