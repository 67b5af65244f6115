/** What the leader says about a name that is edited faster than its holders report. */
import { describe, expect, test } from 'vitest';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { atRiskWithout } from '#cluster/prediction/outcome.ts';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startLeader } from './test-leader.ts';

/** The name is on `a` and `b`, and needs both unless `policy` says otherwise. */
function setUp(policy: Partial<PinRecord> = {}) {
  const leader = startLeader([]);
  const inStep = new Set(['a', 'b']);
  function edit() {
    const cid = `state${leader.catalog.appliedIndex() + 1}`;
    for (const peer of inStep) leader.node(peer).holdings = [pinStatus(cid)];
    return leader.catalog.edit('home', pinRecord(cid, ['a', 'b'], { min: 2, max: 2, ...policy }));
  }
  /** Ten edits a second. */
  function write(forMs = 6000) {
    for (let ms = 0; ms < forMs; ms += 100) {
      if (ms % 1000 === 0)
        for (const peer of 'abc') if (!leader.node(peer).isSilent) leader.report(peer);
      edit();
      leader.pass(100);
    }
  }
  function impactOf(peer: string) {
    const reply = leader.ask('stopImpact', { peer, waitMs: 5000 });
    write();
    const { held, unproved, namesAlone } = reply() ?? {};
    return {
      atRisk: held && atRiskWithout(peer, held).map(({ name }) => name),
      unproved,
      namesAlone,
    };
  }
  function offer(version = edit()) {
    leader.node('c').lastStates = [{ cid: 'old', name: 'home', version }];
  }
  write(2000);
  return { ...leader, inStep, write, impactOf, offer };
}

type Leader = ReturnType<typeof setUp>;
type Fault = [string, (leader: Leader) => unknown];

const lacks: Fault[] = [
  ['has fallen behind', ({ inStep }) => inStep.delete('b')],
  ['is not connected', ({ own }) => own.disconnected.push('b')],
  ['has a store that is down', ({ node }) => Object.assign(node('b'), { says: 'store-down' })],
  [
    'is still fetching',
    ({ handlers }) => {
      handlers.holdings = ({ to, cids }) =>
        cids.map((cid) => pinStatus(cid, to === 'b' ? 'fetching' : 'pinned'));
    },
  ],
];

describe('a stop', () => {
  test('of a needed holder puts the name at risk, and that of another node does not', () => {
    const { impactOf } = setUp();
    expect(impactOf('a')).toEqual({ atRisk: ['home'], unproved: 0 });
    expect(impactOf('c')).toEqual({ atRisk: [], unproved: 0 });
  });

  test('of a spare holder is safe after one re-hash, although it may get an edit alone', () => {
    const { impactOf, node } = setUp({ min: 1 });
    expect(impactOf('a')).toEqual({ atRisk: [], unproved: 0, namesAlone: 1 });
    expect(node('b').rehashed).toHaveLength(1);
  });

  test.each([
    ['needs no re-hash of a kept state from after', 0, 0],
    ['waits for the re-hash of a kept state from before', 70, 1],
  ])('%s the re-hash of its name', (_, editsAgo, unproved) => {
    const { impactOf, catalog, hold, write } = setUp({ min: 1 });
    impactOf('a');
    hold('order');
    const createdIndex = catalog.appliedIndex() - editsAgo;
    catalog.put(
      pinRecord('undo', ['a', 'b'], { name: 'home', kind: 'state', max: 2, createdIndex }),
    );
    write(2000);
    expect(impactOf('a')).toMatchObject({ atRisk: [], unproved });
  });

  test.each(lacks)('is not safe if the other holder %s', (_, fault) => {
    const leader = setUp({ min: 1 });
    fault(leader);
    leader.write(1000);
    expect(leader.impactOf('a').atRisk).toEqual(['home']);
  });

  test.each([
    ['waits for a copy that fails its re-hash', 'damaged', 10, 1],
    ['needs no re-hash of a name beyond the budget', 'damaged', 1e9, 0],
    ['waits for a holder that has dropped the state before its re-hash', 'not-found', 10, 1],
  ] as const)('%s', (_, fails, bytes, unproved) => {
    const { impactOf, node } = setUp({ min: 1, bytes });
    node('b').fails = fails;
    expect(impactOf('a')).toMatchObject({ atRisk: [], unproved });
  });

  test('of a node with the last state is not safe while the holders are gone', () => {
    const { impactOf, offer, own, write } = setUp();
    own.disconnected = ['a', 'b'];
    offer();
    write(1000);
    expect(impactOf('c').atRisk).toEqual(['home']);
  });
});

describe('a last state', () => {
  test('is released after one re-hash by each holder', () => {
    const { offer, write, node } = setUp();
    offer();
    write();
    expect(node('c').released).toEqual(['old']);
    expect([node('a').rehashed.length, node('b').rehashed.length]).toEqual([1, 1]);
  });

  test.each<Fault>([
    ...lacks,
    ['is damaged', ({ node }) => Object.assign(node('b'), { isRotten: true })],
    ['never ends a re-hash', ({ node }) => Object.assign(node('b'), { fails: 'not-found' })],
    ['is draining', ({ node }) => Object.assign(node('b'), { isDraining: true })],
  ])('stays if a holder %s', (_, fault) => {
    const leader = setUp();
    fault(leader);
    leader.offer();
    leader.write();
    expect(leader.node('c').released).toEqual([]);
  });

  test.each<Fault>([
    ['a link closes', ({ own }) => own.disconnected.push('b')],
    ['the leader may not act', ({ own }) => Object.assign(own, { mayAct: false })],
    ['a holder restarts', ({ report }) => report('b', { full: true, incarnation: 2 })],
    ['the proofs are of an earlier version', ({ offer }) => offer()],
    [
      'the holders have not answered for long',
      ({ hold, write }) => {
        hold('holdings');
        write(8000);
      },
    ],
  ])('is no longer released once %s', (_, fault) => {
    const leader = setUp();
    leader.offer();
    leader.write();
    fault(leader);
    expect(leader.report('c')?.released).toEqual([]);
  });

  test.each([
    [2, ['old']],
    [3, []],
  ])('of a draining node goes only if others have all %i copies', (max, released) => {
    const { offer, write, node } = setUp({ max });
    node('c').isDraining = true;
    offer();
    write();
    expect(node('c').released).toEqual(released);
  });
});

test('the gaps name a holder of a busy name once it is far behind', () => {
  const leader = setUp();
  function lagging() {
    const reply = leader.ask('gaps', { after: null });
    leader.write(1000);
    return reply()?.names;
  }
  expect(lagging()).toEqual([{ name: 'home', peers: [] }]);
  leader.inStep.delete('b');
  leader.node('b').holdings = [];
  expect(lagging()).toEqual([{ name: 'home', peers: ['b'] }]);
});
