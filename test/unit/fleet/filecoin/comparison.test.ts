/** The comparison of chains, and how its results become states, remedies and incidents. */
import { expect, test } from 'vitest';
import { createChainJudge, type Look } from '#fleet/filecoin/rules/chain-judge.ts';
import {
  type Chain,
  compareChains,
  markHeights,
  mayVote,
} from '#fleet/filecoin/rules/comparison.ts';
import { createLinkPlanner } from '#fleet/filecoin/rules/links.ts';
import { chainIncidents } from '#fleet/monitoring/rules/chain-incidents.ts';

/** A node whose blocks are its own from `forksAt` on, and weigh `power` times the usual. */
function at(
  height: number,
  more: Partial<Chain> & { forksAt?: number; power?: number } = {},
): Chain {
  const { forksAt = Infinity, power, ...rest } = more;
  const weightOf = (mark: number): number =>
    mark + ((power ?? 1) - 1) * Math.max(0, mark - forksAt);
  const keyOf = (mark: number): string => (mark < forksAt ? `${mark}` : `${mark} of ${forksAt}`);
  const marks = markHeights(height).map((mark) => ({
    height: mark,
    key: keyOf(mark),
    ...(rest.outsidePeers !== undefined && { weight: 100 * weightOf(mark) }),
  }));
  return { genesis: 'main', height, marks, epochsBehind: 0, isMoving: true, ...rest };
}

const still = { epochsBehind: 20, isMoving: false };
const good = at(1000);
const forked = at(1000, { forksAt: 990 });
const foreign = at(50, { genesis: 'other' });
const deadFork = at(980, { ...still, forksAt: 900 });
/** The nodes above report as older releases do, without peers and weights. */
const heard = at(1000, { outsidePeers: 30 });
const unheard = at(1000, { outsidePeers: 0 });
const branch = (outsidePeers: number, power = 1): Chain =>
  at(1000, { forksAt: 980, outsidePeers, power });
const twice = (chain: Chain): Chain[] => [chain, chain];
const open = 'disputed disputed disputed';
const decided = 'forked synced synced';

test.for([
  ['reports of different ages', [good, at(998), at(995)], 'synced synced synced'],
  ['a short reorganisation', [good, good, at(1000, { forksAt: 997 })], 'synced synced synced'],
  ['five null rounds', [at(1000, { ...still, epochsBehind: 5 }), good], 'synced synced'],
  ['a node that catches up', [good, at(900, { epochsBehind: 100 })], 'synced behind'],
  ['a node that stands still', [good, at(980, still)], 'synced stuck'],
  ['a clock that is ahead', [good, at(1000, { epochsBehind: 9 })], 'synced behind'],
  ['a node alone', [at(980, still)], 'behind'],
  ['a halt', [at(980, still), at(980, still), at(979, still)], 'halted halted halted'],
  ['a halt that one has not reported yet', [at(980, still), at(980)], 'behind synced'],
  ['a node that stuck before a halt', [at(980, still), at(900, still)], 'halted stuck'],
  ['a fork', [good, good, forked], 'synced synced forked'],
  ['a fork and old reports', [good, at(940), at(999, { forksAt: 800 })], 'synced synced forked'],
  ['a fork among two', [good, forked], 'disputed disputed'],
  ['a fork beside a stuck node', [good, forked, at(980, still)], 'disputed disputed stuck'],
  ['three branches', [good, forked, at(1000, { forksAt: 989 })], 'disputed disputed disputed'],
  ['a majority on a dead fork', [good, deadFork, deadFork], 'synced forked forked'],
  ['another network', [good, good, foreign], 'synced synced other-network'],
  ['two networks of equal size', [good, foreign], 'disputed disputed'],
  ['an unknown genesis', [good, good, { ...forked, genesis: null }], 'synced synced synced'],
  ['an isolated majority', [heard, ...twice(branch(0))], open],
  ['an isolated majority with a heavier chain', [heard, ...twice(branch(0, 2))], open],
  ['an isolated majority and a heavier chain', [unheard, ...twice(branch(0, 0.5))], open],
  ['an isolated majority and unknown peers', [good, ...twice(branch(0))], open],
  [
    'an isolated majority and a node that lags',
    [{ ...heard, ...still }, ...twice(branch(0))],
    'disputed synced synced',
  ],
  ['a majority that has missed an upgrade', [heard, ...twice(branch(5, 0.5))], open],
  ['a node that has missed an upgrade', [branch(5, 0.5), heard, heard], decided],
  ['a fork that is heavier by chance', [branch(5, 1.1), heard, heard], decided],
  ['a heavier fork that nobody hears', [branch(0, 2), heard, heard], decided],
  ['a majority with one link to the outside', [branch(5), heard, unheard], decided],
  ['a lighter fork of a private network', [branch(0, 0.5), unheard, unheard], decided],
  ['an equal fork of a private network', [branch(0, 0.9), unheard, unheard], open],
  ['a dead fork of a private network', [{ ...branch(0), ...still }, unheard, unheard], decided],
  ['older releases and an isolated fork', [branch(0), good, good], decided],
  ['older releases and a node with outside peers', [heard, forked, forked], open],
  [
    'another network with outside peers',
    [{ ...foreign, outsidePeers: 9 }, unheard, unheard],
    'other-network synced synced',
  ],
] as const)('%s', ([, chains, states]) => {
  const found = chains.map((own, place) => compareChains(own, chains.toSpliced(place, 1)));
  expect(found.join(' ')).toBe(states);
});

/** Looks once in each epoch while two others follow the chain. Lists the changes and remedies. */
function story(lookAt: (epoch: number) => Partial<Look>, epochs = 100): string[] {
  const judge = createChainJudge();
  const told: string[] = [];
  let last = 'synced';
  for (let epoch = 0; epoch < epochs; epoch++) {
    const chain = at(1000 + epoch);
    const usual = {
      pid: 1,
      answers: true,
      download: null,
      mayHeal: true,
      isEarly: false,
      others: [chain, chain],
    };
    const { state, remedy } = judge({ nowEpochs: epoch, chain, ...usual, ...lookAt(epoch) });
    if (state !== last) told.push(`${epoch} ${state}`);
    if (remedy !== null) told.push(`${epoch} ${remedy}`);
    last = state;
  }
  return told;
}

const stuck = (epoch: number) => ({ chain: at(1000, { epochsBehind: epoch }) });
const dialled = ['6 behind', '7 stuck', '7 reconnect'];

test('a stuck node is dialled, then restarted once, and stays stuck through that restart', () => {
  const told = story((epoch) => ({ ...stuck(epoch), pid: epoch > 22 ? 2 : 1 }));
  expect(told).toEqual([...dialled, '22 restart']);
});

test('a node that restarts before it is stuck gets new time to find peers', () => {
  const told = story((epoch) => ({ ...stuck(epoch), pid: epoch > 4 ? 2 : 1 }));
  expect(told).toEqual(['6 behind', '12 stuck', '12 reconnect', '27 restart']);
});

test('only a node that is up to date and not outvoted votes', () => {
  const chains = [good, at(1000, still), at(1000, { state: 'forked' })];
  expect(chains.map(mayVote)).toEqual([true, false, false]);
});

test('it is healed again after it was synced in between', () => {
  const again = (epoch: number) => ({ chain: at(1050, { epochsBehind: epoch - 50 }) });
  expect(story((epoch) => (epoch < 50 ? stuck(epoch) : again(epoch)))).toContain('72 restart');
});

test('nothing is restarted at genesis, during a migration or a halt, or with healing off', () => {
  expect(story((epoch) => ({ chain: at(0, { epochsBehind: epoch }) }))).toEqual(dialled);
  expect(story((epoch) => ({ ...stuck(epoch), download: '3:1001' }))).toEqual(dialled);
  expect(story((epoch) => ({ ...stuck(epoch), mayHeal: false }))).toEqual(['6 behind', '7 stuck']);
  const halt = story((epoch) => ({ ...stuck(epoch), others: [stuck(epoch).chain] }));
  expect(halt).toEqual(['6 behind', '7 halted']);
});

test('a migration gets 240 epochs, also if some probes miss its sync', () => {
  const blocked = (epoch: number) => ({ ...stuck(epoch), download: epoch % 10 ? '1000' : null });
  expect(story(blocked, 300)).toEqual([...dialled, '247 restart']);
  const ended = story((epoch) => ({ ...stuck(epoch), download: epoch < 50 ? '1000' : null }));
  expect(ended).toEqual([...dialled, '53 restart']);
});

test('a fork counts at once for an agent that has just started', () => {
  const onFork = (epoch: number) => ({ chain: at(1000 + epoch, { forksAt: 900 }) });
  expect(story((epoch) => ({ ...onFork(epoch), isEarly: epoch === 0 }))).toEqual(['0 forked']);
});

test('an isolated majority never outvotes a node with outside peers, and frees one that it had', () => {
  const beside = (epoch: number, outsidePeers: number): Partial<Look> => ({
    chain: at(1000 + epoch, { outsidePeers: 30 }),
    others: twice(at(1000 + epoch, { forksAt: 1001, outsidePeers })),
  });
  expect(story((epoch) => beside(epoch, 0))).toEqual(['10 disputed']);
  expect(story((epoch) => beside(epoch, epoch < 20 ? 1 : 0))).toEqual(['7 forked', '24 disputed']);
});

test('a download of headers is progress, and a sync that keeps failing is none', () => {
  expect(story((epoch) => ({ ...stuck(epoch), download: `1:${epoch}` }))).toEqual(['6 behind']);
  const failing = story((epoch) => ({ ...stuck(epoch), download: epoch % 2 ? `${epoch}` : null }));
  expect(failing).toEqual([...dialled, '22 restart']);
});

test('a fork is named within six epochs, and is not healed', () => {
  expect(story((epoch) => ({ chain: at(1000 + epoch, { forksAt: 1001 }) }))).toEqual(['7 forked']);
});

test('an outvoted node stays so without its voters, until it leaves the fork or they join it', () => {
  const own = (epoch: number) => at(1000 + epoch, { forksAt: 1001 });
  const alone = (epoch: number) => ({ chain: own(epoch), ...(epoch > 10 && { others: [] }) });
  const until50 = (later: (epoch: number) => Partial<Look>): string[] =>
    story((epoch) => ({ ...alone(epoch), ...(epoch >= 50 && later(epoch)) }));
  expect(story(alone)).toEqual(['7 forked']);
  expect(until50((epoch) => ({ others: [at(1000 + epoch)] }))).toEqual(['7 forked']);
  expect(until50((epoch) => ({ others: [own(epoch)] }))).toEqual(['7 forked', '50 synced']);
  const { marks } = at(1008);
  expect(until50((epoch) => ({ chain: at(1000 + epoch, { marks }) }))).toContain('50 synced');
});

test('outside peers alone do not free an outvoted node when its voters stop', () => {
  const look = (epoch: number) => ({
    chain: at(1000 + epoch, { forksAt: 1001, outsidePeers: 30 }),
    others: epoch > 10 ? [] : twice(at(1000 + epoch, { outsidePeers: 30 })),
  });
  expect(story(look)).toEqual(['7 forked']);
});

test('a heavier branch is not outvoted by reports that lack its newest mark', () => {
  const heavier = at(1002, { forksAt: 980, outsidePeers: 30, power: 2 });
  expect(compareChains(heavier, twice(heard))).toBe('disputed');
});

test('an outvoted node has no vote against a node that returns', () => {
  const outvoted = at(1000, { forksAt: 900, state: 'forked' });
  expect(compareChains(at(980, { epochsBehind: 20 }), [outvoted])).toBe('behind');
  expect(compareChains(good, [outvoted])).toBe('synced');
});

test('a node counts as silent only after three epochs', () => {
  expect(story((epoch) => ({ answers: epoch % 4 === 0 }))).toEqual([]);
  expect(story((epoch) => ({ answers: epoch < 10 }))).toEqual(['13 silent']);
});

test.for([
  ['synced behind newer-state', []],
  ['synced stuck forked', ['lotus-stuck w1', 'lotus-forked w2']],
  ['synced silent other-network', ['lotus-silent w1', 'lotus-other-network w2']],
  ['halted halted halted', ['lotus-halted w0,w1,w2']],
  ['halted synced halted', []],
  ['disputed disputed', ['lotus-disputed w0,w1']],
] as const)('the incidents of %s', ([states, expected]) => {
  const usual = { ...good, network: 'mainnet', addresses: [], canExport: true, command: String };
  const nodes = states.split(' ').map((state, place) => ({ ...usual, state, name: `w${place}` }));
  expect(chainIncidents(nodes).map(({ code, nodes }) => `${code} ${nodes}`)).toEqual(expected);
});

test('a node may bootstrap before it dials a member, and leaves the members in a halt', () => {
  const plan = createLinkPlanner();
  const members = [{ ...good, addresses: ['/ip4/10.0.0.1/tcp/1347/p2p/id'] }];
  const own = { ...good, state: 'synced' };
  const look = { pid: 1, hasPeers: true, own, members, anew: false };
  expect(plan({ ...look, nowMs: 0, hasPeers: false }).dial).toEqual([]);
  expect(plan({ ...look, nowMs: 20_000, hasPeers: false }).dial).toEqual(members);
  expect(plan({ ...look, nowMs: 30_000 }).dial).toEqual([]);
  const lagging = { ...look, own: { ...at(980, still), state: 'stuck' }, anew: true };
  expect(plan({ ...lagging, nowMs: 40_000 })).toEqual({ leave: members, dial: members });
  const halted = { ...look, own: { ...at(1000, still), state: 'halted' } };
  expect(plan({ ...halted, nowMs: 50_000 })).toEqual({ leave: members, dial: [] });
  expect(plan({ ...look, nowMs: 60_000 }).dial).toEqual(members);
});
