/** The automatic voter rule as a table, and what it never does, by chance. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Role } from '#base/wire/cluster/member.ts';
import {
  type Candidate,
  eligibleOf,
  nextVoters,
  type VoterInput,
  votersFor,
  votersWithout,
} from '#cluster/consensus/voters.ts';
import { certificateOf } from '../../../scenario/cluster.ts';

const good: Candidate = { alive: true, ready: true, steady: true };
const fresh: Candidate = { alive: true, ready: true, steady: false };
const dead: Candidate = { alive: false, ready: false, steady: false };
const late: Candidate = { alive: true, ready: false, steady: false };

const letters: Record<string, Role> = { m: 'master', w: 'worker', l: 'leecher', t: 'witness' };

/** `m1 w2` is a master and a worker; `v3` a worker of a higher rank that votes and never leads. */
const membersOf = (text: string) =>
  text.split(' ').map((id) => {
    if (id.startsWith('v')) return { ...certificateOf(id, 'worker', 9), leads: false };
    return certificateOf(id, letters[id[0] ?? ''] ?? 'leecher');
  });

interface Row {
  readonly story: string;
  readonly members: string;
  readonly voters: string;
  readonly states?: Record<string, Candidate>;
  readonly next: string | null;
}

const rows: Row[] = [
  { story: 'one of one', members: 'm1', voters: 'm1', next: null },
  { story: 'two of two', members: 'm1 w1', voters: 'm1', next: 'm1 w1' },
  { story: 'three', members: 'm1 m2 w1', voters: 'm1 m2', next: 'm1 m2 w1' },
  { story: 'two come at once', members: 'm1 m2 w1', voters: 'm1', next: 'm1 m2 w1' },
  { story: 'four stay three', members: 'm1 m2 w1 w2', voters: 'm1 m2 w1', next: null },
  { story: 'five of five', members: 'm1 m2 w1 w2 w3', voters: 'm1 m2 w1', next: 'm1 m2 w1 w2 w3' },
  {
    story: 'never four: the second is not ready',
    members: 'm1 m2 w1 w2 w3',
    voters: 'm1 m2 w1',
    states: { w3: late },
    next: null,
  },
  {
    story: 'never four: two come at once, the third is late',
    members: 'm1 m2 w1 w2 w3',
    voters: 'm1 m2',
    states: { w3: late },
    next: 'm1 m2 w1',
  },
  {
    story: 'four that a person chose become five',
    members: 'm1 m2 w1 w2 w3',
    voters: 'm1 m2 w1 w2',
    next: 'm1 m2 w1 w2 w3',
  },
  {
    story: 'four that a person chose stay while the fifth is late',
    members: 'm1 m2 w1 w2 w3',
    voters: 'm1 m2 w1 w2',
    states: { w3: late },
    next: null,
  },
  { story: 'leechers never', members: 'm1 l1 l2', voters: 'm1', next: null },
  { story: 'one witness', members: 'm1 w1 t1 t2', voters: 'm1 w1', next: 'm1 w1 t1' },
  {
    story: 'a dead voter waits',
    members: 'm1 m2 w1',
    voters: 'm1 m2 w1',
    states: { w1: dead },
    next: null,
  },
  {
    story: 'a dead voter is swapped for the best standby',
    members: 'm1 m2 w1 w2 w3',
    voters: 'm1 m2 w1 w2 w3',
    states: { w3: dead },
    next: null,
  },
  {
    story: 'dead swapped',
    members: 'm1 m2 w1 w2',
    voters: 'm1 m2 w1',
    states: { m2: dead },
    next: 'm1 w2 w1',
  },
  {
    story: 'a higher rank displaces the lowest',
    members: 'm1 m2 w1 w2',
    voters: 'm1 w1 w2',
    next: 'm1 w1 m2',
  },
  {
    story: 'only when steady',
    members: 'm1 m2 w1 w2',
    voters: 'm1 w1 w2',
    states: { m2: fresh },
    next: null,
  },
  {
    story: 'an equal rank displaces nobody',
    members: 'm1 w1 w2 w3',
    voters: 'm1 w2 w3',
    next: null,
  },
  {
    story: 'who may lead displaces a higher rank that may not',
    members: 'w1 v1 t1 w2',
    voters: 'w1 v1 t1',
    next: 'w1 w2 t1',
  },
  {
    story: 'who may not lead displaces nobody who may',
    members: 'w1 w2 t1 v1',
    voters: 'w1 w2 t1',
    next: null,
  },
  {
    story: 'the last heir keeps its vote, although it is dead, where the standby may not lead',
    members: 'm1 m2 t1 v1',
    voters: 'm1 m2 t1',
    states: { m2: dead },
    next: null,
  },
  {
    story: 'one of two heirs does not',
    members: 'm1 m2 m3 v1',
    voters: 'm1 m2 m3',
    states: { m2: dead },
    next: 'm1 v1 m3',
  },
  {
    story: 'a witness is not displaced by rank',
    members: 'm1 w1 w2 t1',
    voters: 'm1 w1 t1',
    next: null,
  },
];

const ids = ['m1', 'm2', 'm3', 'w1', 'w2', 'w3', 'w4', 'w5', 'v1', 'v2', 't1', 't2', 'l1'];
const clusters = fc.record({
  members: fc.uniqueArray(fc.constantFrom(...ids), { minLength: 1, maxLength: 11 }),
  states: fc.dictionary(fc.constantFrom(...ids), fc.constantFrom(good, fresh, dead, late)),
});

/** The voters once the rule wants no change any more; every change on the way is looked at. */
function settled(question: VoterInput): readonly string[] {
  const { members, leader } = question;
  let { voters } = question;
  for (let step = 0; step < 30; step += 1) {
    const change = nextVoters({ ...question, voters });
    if (!change) return voters;
    expect(change.voters).toContain(leader);
    expect(change.voters.length).toBeGreaterThanOrEqual(voters.length);
    expect(new Set(change.voters).size).toBe(change.voters.length);
    const chosen = members.filter((member) => change.voters.includes(member.peerId));
    expect(chosen.every((member) => member.votes)).toBe(true);
    expect(chosen.filter((member) => member.role === 'witness').length).toBeLessThan(2);
    voters = change.voters;
  }
  throw new Error(`the rule does not settle: ${voters.join(' ')}`);
}

describe('nextVoters', () => {
  test.each(rows)('$story', ({ members, voters, states = {}, next }) => {
    const change = nextVoters({
      members: membersOf(members),
      voters: voters.split(' '),
      leader: voters.split(' ')[0] ?? '',
      stateOf: (peer) => states[peer] ?? good,
    });
    expect(change?.voters.join(' ') ?? null).toBe(next);
  });

  test('keeps the leader, never shrinks, asks only members that vote, settles', async () => {
    await fc.assert(
      fc.property(clusters, ({ members, states }) => {
        const all = membersOf(members.join(' '));
        const leader = all.find((member) => member.leads)?.peerId;
        if (leader === undefined) return;
        const stateOf = (peer: string): Candidate => states[peer] ?? good;
        const voters = settled({ members: all, voters: [leader], leader, stateOf });
        expect(voters.length).toBeLessThanOrEqual(votersFor(eligibleOf(all)));
      }),
    );
  });

  test('does not promote again a voter that was demoted along with a removed one', async () => {
    await fc.assert(
      fc.property(clusters, fc.nat(), ({ members, states }, nth) => {
        const all = membersOf(members.join(' '));
        const leader = all.find((member) => member.leads)?.peerId;
        if (leader === undefined) return;
        const stateOf = (peer: string): Candidate => states[peer] ?? good;
        // All of them came in while they were well; how they are now is another matter.
        const before = settled({ members: all, voters: [leader], leader, stateOf: () => good });
        const others = before.filter((voter) => voter !== leader);
        const peer = others[nth % others.length];
        if (peer === undefined) return;
        const question = { members: all.filter((one) => one.peerId !== peer), leader, stateOf };
        const left = votersWithout({ ...question, voters: before }, peer);
        const after = settled({ ...question, voters: left });
        expect(after.length <= 2 || after.length % 2 === 1).toBe(true);
        const along = before.filter((voter) => voter !== peer && !left.includes(voter));
        expect(after.filter((voter) => along.includes(voter))).toEqual([]);
      }),
    );
  });
});

describe('zones', () => {
  /** `m1@a` is a master in zone `a`. */
  const zoned = (text: string) =>
    text.split(' ').flatMap((word) => {
      const [id = '', zone = ''] = word.split('@');
      return membersOf(id).map((member) => ({ ...member, zone }));
    });

  test.each([
    ['votes move to the other sites', 'm1@a m2@a w1@b w2@c', 'm1 m2 w1', 'm1 w2 w1'],
    ['a witness in a third site gets a vote', 'm1@a w1@a m2@b t1@c', 'm1 m2 w1', 'm1 m2 t1'],
    ['with two sites, rank decides', 'm1@a m2@a m3@a w1@b', 'm1 m2 w1', 'm1 m2 m3'],
    ['a master displaces the worker of its site', 'm1@a w1@b w2@c m2@b', 'm1 w1 w2', 'm1 m2 w2'],
    [
      'a master gets a vote beside a worker that leads',
      'w1@a w2@b w3@c m1@a',
      'w1 w2 w3',
      'w1 w2 m1',
    ],
    ['the former leader then gives up its vote', 'w1@a w2@b w3@c m1@a', 'm1 w2 w1', 'm1 w2 w3'],
  ])('%s', (_story, members, before, after) => {
    const voters = before.split(' ');
    const question = { members: zoned(members), voters, leader: voters[0] ?? '' };
    expect(settled({ ...question, stateOf: () => good }).join(' ')).toBe(after);
  });

  const sites = fc.dictionary(fc.constantFrom(...ids), fc.constantFrom('a', 'b', 'c', 'd'));

  test('the rule settles with any zones and states', async () => {
    await fc.assert(
      fc.property(clusters, sites, ({ members, states }, zones) => {
        const all = zoned(members.map((id) => `${id}@${zones[id] ?? ''}`).join(' '));
        const leader = all.find((member) => member.leads)?.peerId;
        if (leader === undefined) return;
        const stateOf = (peer: string): Candidate => states[peer] ?? good;
        const before = settled({ members: all, voters: [leader], leader, stateOf: () => good });
        expect(settled({ members: all, voters: before, leader, stateOf })).toHaveLength(
          before.length,
        );
      }),
    );
  });

  test('a quorum survives each zone if any choice of voters allows that', async () => {
    const names = ['m1', 'm2', 'm3', 'w1', 'w2', 'w3', 'w4', 'w5', 'w6'];
    const places = fc.array(fc.constantFrom('a', 'b', 'c'), { minLength: 3, maxLength: 9 });
    await fc.assert(
      fc.property(places, (zones) => {
        const members = zoned(zones.map((zone, at) => `${names[at]}@${zone}`).join(' '));
        const voters = settled({ members, voters: ['m1'], leader: 'm1', stateOf: () => good });
        const survives = (set: typeof members) =>
          zones.every((lost) => set.filter(({ zone }) => zone !== lost).length > set.length / 2);
        const sets = Array.from({ length: 2 ** members.length }, (_, bits) =>
          members.filter((_member, at) => bits & (1 << at)),
        );
        const isPossible = sets.some((set) => set.length === voters.length && survives(set));
        expect(survives(members.filter(({ peerId }) => voters.includes(peerId)))).toBe(isPossible);
      }),
    );
  });
});

test.each([
  [0, 0],
  [1, 1],
  [2, 2],
  [3, 3],
  [4, 3],
  [5, 5],
  [6, 5],
  [7, 7],
  [40, 7],
])('%i eligible make %i voters', (eligible, voters) => {
  expect(votersFor(eligible)).toBe(voters);
});

describe('votersWithout', () => {
  interface Leaving {
    readonly story: string;
    /** Those of afterwards. */
    readonly members: string;
    readonly voters: string;
    readonly peer: string;
    readonly leader?: string;
    readonly states?: Record<string, Candidate>;
    readonly left: string;
  }
  const five = 'm1 m2 w1 w2 w3';
  const leavings: Leaving[] = [
    {
      story: 'the lowest other goes too where the table asks for fewer',
      members: 'm1 m2 w2 w3',
      voters: five,
      peer: 'w1',
      left: 'm1 m2 w2',
    },
    {
      story: 'the leader stays, however low',
      members: 'm1 w1 w2 w3',
      voters: five,
      peer: 'm2',
      leader: 'w3',
      left: 'm1 w1 w3',
    },
    {
      story: 'the others stay while the table allows it',
      members: 'm1 m2 w2',
      voters: 'm1 m2 w1',
      peer: 'w1',
      left: 'm1 m2',
    },
    {
      story: 'who does not vote takes no vote along',
      members: 'm1 m2 w2',
      voters: 'm1 m2 w2',
      peer: 'w1',
      left: 'm1 m2 w2',
    },
    {
      story: 'never four: the standby is late',
      members: 'm1 m2 w1 w2 w4',
      voters: five,
      peer: 'w3',
      left: 'm1 m2 w1',
      states: { w4: late },
    },
    {
      story: 'four for a moment: a standby is about to be the fifth',
      members: 'm1 m2 w1 w2 w4',
      voters: five,
      peer: 'w3',
      left: 'm1 m2 w1 w2',
    },
    {
      story: 'a dead voter goes before the lowest',
      members: 'm1 m2 w1 w2 w4',
      voters: five,
      peer: 'w3',
      left: 'm1 w1 w2',
      states: { m2: dead, w4: late },
    },
    {
      story: 'four that a person chose stay when a standby goes',
      members: 'm1 m2 w1 w2 w4',
      voters: 'm1 m2 w1 w2',
      peer: 'w3',
      left: 'm1 m2 w1 w2',
      states: { w4: late },
    },
  ];
  test.each(leavings)('$story', ({ members, voters, peer, leader = 'm1', states = {}, left }) => {
    const stateOf = (one: string): Candidate => states[one] ?? good;
    const question = { members: membersOf(members), voters: voters.split(' '), leader, stateOf };
    expect(votersWithout(question, peer).join(' ')).toBe(left);
  });
});
