/** What would be missed if a node stopped: as many copies as the others can hold are enough. */
import { expect, test } from 'vitest';
import { createObserved } from '../../../src/replication/leader/observed.ts';
import { atRisk } from '../../../src/replication/plan/safety.ts';
import { type StopImpactDeps, stopImpactOf } from '../../../src/replication/stop-impact.ts';
import type { Role } from '../../../src/wire/member.ts';
import { certificateOf } from '../../scenario/cluster.ts';
import { pinStatus } from './fake-engine.ts';

const term = 3;

interface Cluster {
  readonly members: Readonly<Record<string, Role>>;
  /** Who holds the one pin, proved; the others that store are dead. */
  readonly holders: readonly string[];
  readonly min: number;
  readonly draining?: readonly string[];
  /** Whom the pin's allocation names. */
  readonly allocated?: readonly string[];
  /** The verified copies by which others may drop theirs. */
  readonly reliesOn?: readonly string[];
}

/** How many pins rely on `peer`. */
async function relying(peer: string, cluster: Cluster) {
  const { members, holders, min, draining = [], allocated = holders, reliesOn = [] } = cluster;
  const observed = createObserved();
  for (const holder of holders) {
    observed.accept(
      holder,
      {
        epoch: '0'.repeat(32),
        incarnation: 1,
        seq: 1,
        full: true,
        more: false,
        pins: [{ ...pinStatus('x') }],
        gone: [],
        holdsContent: true,
        usage: { bytesStored: 1, bytesFree: 1, blocks: 1 },
      },
      0,
    );
    const copy = observed.copy('x', holder);
    if (copy !== null) copy.verifiedTerm = term;
  }
  const answers: Record<string, unknown> = {
    'allocations.count': { count: allocated.includes(peer) ? 1 : 0 },
    'pins.getMany': { pins: [{ cid: 'x', min, allocation: { peers: allocated, reliesOn } }] },
  };
  const deps: StopImpactDeps = {
    observed,
    query: async (name) => answers[name],
    term: () => term,
    members: () => Object.entries(members).map(([id, role]) => certificateOf(id, role)),
    links: () => [],
    nowMs: () => 100,
    leadsSinceMs: () => 0,
    isDraining: (one) => draining.includes(one),
  };
  return atRisk((await stopImpactOf(peer, deps)).held ?? []).length;
}

const pair = { a: 'master', b: 'master', w: 'witness' } as const;
const demoted = { a: 'master', b: 'leecher' } as const;
const three = { a: 'master', b: 'master', c: 'worker' } as const;

test.each<[string, number, Cluster]>([
  ['of two that hold all, either may go', 0, { members: pair, holders: ['a', 'b'], min: 2 }],
  ['the only copy is missed', 1, { members: pair, holders: ['b'], min: 1 }],
  ['a dead node could hold the second', 1, { members: three, holders: ['a', 'b'], min: 2 }],
  [
    'two that are emptied do not rely on each other',
    1,
    { members: three, holders: ['b', 'c'], min: 1, draining: ['b', 'c'] },
  ],
  [
    'nor does one of them wait for a copy on the other',
    0,
    { members: three, holders: ['a', 'b'], min: 2, draining: ['b', 'c'] },
  ],
  [
    'a leecher that stored before has the only copy until another one is proved',
    1,
    { members: demoted, holders: ['b'], min: 1 },
  ],
  ['which is missed no more then', 0, { members: demoted, holders: ['a', 'b'], min: 1 }],
  [
    'and so has one that was added there and is allocated to others, who do not have it yet',
    1,
    { members: demoted, holders: ['b'], min: 1, allocated: ['a'] },
  ],
  [
    'a copy that it may drop is never missed',
    0,
    { members: demoted, holders: ['b'], min: 1, allocated: ['a'], reliesOn: ['a'] },
  ],
])('%s', async (_, expected, cluster) => expect(await relying('b', cluster)).toBe(expected));
