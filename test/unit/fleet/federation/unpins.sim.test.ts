/**
 * Clients pin and unpin on both sides while the services lag and forget. A pin that was added here
 * goes only if a client has removed it since, and one that was removed here does not come back.
 * A pin that a client makes in ipfs-cluster while the leader waits for the members is left as it is.
 */
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import { type ClusterAllocation, unpin } from '#daemons/cluster/rest.ts';
import { testSeed } from '../../../seed.ts';
import { runsWholeTables } from '../../../tables.ts';
import type { Service } from './crdt-services.ts';
import { cidOf, createSharedFleet, type FleetOptions } from './shared-fleet.ts';

const histories = runsWholeTables ? 150 : 50;
/** A planted bug must be caught within so many. */
const historiesMax = 3000;
const steps = 140;
const cids = [0, 1].map(cidOf);
/** A pin in ipfs-cluster that is at most this much older than a removal here may outlast it. */
const concurrentMs = 10_000;

type Plants = Pick<FleetOptions, 'plant' | 'plantInWitness' | 'plantInRows'>;

/** Returns the first broken rule, and the number of followed unpins. */
async function runHistory(number: number, plants: Plants = {}) {
  const prng = createPrng(testSeed * histories + number);
  const fleet = createSharedFleet({ isExternal: number % 4 === 0, ...plants });
  const { services, world } = fleet;
  const acknowledged = new Set<string>();
  const removed = new Set<string>();
  /** When a client last pinned each CID in ipfs-cluster. */
  const pinnedThereMs = new Map<string, number>();

  function remove(cid: string): void {
    const theirsMs = pinnedThereMs.get(cid);
    const isOld = theirsMs !== undefined && theirsMs < world.wallMs - concurrentMs;
    const isFinal = theirsMs === undefined || (isOld && fleet.rowOf(cid)?.entries.length);
    if (isFinal && fleet.ours().includes(cid)) removed.add(cid);
    fleet.remove(cid);
    acknowledged.delete(cid);
  }

  /** The pins that the leader has removed or replaced, although they were newer than its plan. */
  const overrun: string[] = [];

  function pinThere(service: Service, cid: string): ClusterAllocation {
    world.tickMs = 1000;
    const entry = service.pin(cid, { name: `pin ${world.wallMs}` });
    pinnedThereMs.set(cid, world.wallMs);
    removed.delete(cid);
    return entry;
  }

  /** In this round, a client pins each CID whose change the leader has to wait with. */
  async function slowRound(): Promise<void> {
    const { service } = fleet.leader();
    const late = new Map<string, ClusterAllocation>();
    world.whileAnnouncing = (cid) => late.set(cid, pinThere(service, cid));
    await fleet.round();
    world.whileAnnouncing = () => null;
    for (const [cid, { name }] of late) if (service.get(cid)?.name !== name) overrun.push(cid);
  }

  async function step(): Promise<void> {
    const cid = prng.pick(cids);
    const service = prng.pick(services);
    const kind = prng.int(40);
    // The mirror's writes may fall into one second.
    world.tickMs = prng.chance(0.5) ? 0 : 1000;
    if (kind < 3) {
      fleet.add(cid);
      acknowledged.add(cid);
      removed.delete(cid);
    } else if (kind < 5) remove(cid);
    else if (kind < 6) pinThere(service, cid);
    else if (kind < 8) {
      if (service.unpin(cid) !== null) acknowledged.delete(cid);
    } else if (kind < 9) service.kill(prng.int(5));
    else if (kind < 10) for (const each of services) each.kill(prng.int(5));
    else if (kind < 11) world.leader = prng.int(3);
    else if (kind < 12) fleet.restartAgent(prng.int(3));
    else if (kind < 13) world.silent = new Set(prng.chance(0.5) ? [service] : []);
    else if (kind < 14) world.wallMs += 2 * concurrentMs;
    else if (kind < 18) service.hear(prng.pick(services), 1 + prng.int(4));
    else if (kind < 21) fleet.spread();
    else if (kind < 26) await fleet.witnessPass(prng.int(3));
    else if (kind === 38) await slowRound();
    else if (kind === 39) world.away = new Set(services.filter(() => prng.chance(0.4)));
    else {
      world.losesRows = kind < 28;
      await fleet.round();
      world.losesRows = false;
    }
  }

  function brokenRule(): string | null {
    const lost = [...acknowledged].find((cid) => !fleet.ours().includes(cid));
    if (lost !== undefined) return `history ${number} lost ${lost}`;
    if (overrun.length > 0) return `history ${number} overran a newer pin of ${overrun[0]}`;
    const back = [...removed].find((cid) => fleet.ours().includes(cid));
    return back === undefined ? null : `history ${number} brought ${back} back`;
  }

  let broken: string | null = null;
  for (let i = 0; i < steps && broken === null; i++) {
    await step();
    broken = brokenRule();
  }
  world.silent.clear();
  world.away.clear();
  world.tickMs = 1000;
  await fleet.settle();
  const lacking = fleet.ours().filter((cid) => services[0].get(cid) === null).length;
  const isLeft = [...removed].some((cid) => services[0].get(cid) !== null);
  broken ??= brokenRule();
  broken ??= lacking > fleet.held() ? `history ${number} leaves a pin out of the pinset` : null;
  broken ??= isLeft ? `history ${number} leaves a removed pin in the pinset` : null;
  fleet.close();
  return { broken, followed: fleet.removed.length };
}

test('no acknowledged pin is lost, no removed one returns, and both sides agree in the end', async () => {
  let followed = 0;
  for (let number = 0; number < histories; number++) {
    const result = await runHistory(number);
    expect(result.broken).toBeNull();
    followed += result.followed;
  }
  expect(followed).toBeGreaterThan(histories / 4);
});

const withoutRow = (known: SharedPin): SharedPin => ({ ...known, row: null });

const bugs: Record<string, Plants> = {
  'absence counts as an unpin': {
    plant: () => ({ witness: { confirm: async () => () => true } }),
  },
  'a listed entry counts as the latest': {
    plant: ({ change }) => ({ change: { ...change, addedFor: () => Number.MAX_SAFE_INTEGER } }),
  },
  'a forgotten pin is not made again': {
    plant: ({ change }) => ({ change: { ...change, pinAgain: async () => null } }),
  },
  "a process inherits its predecessor's evidence": {
    plantInWitness: ({ sightings }) => ({
      sightings: {
        ...sightings,
        checkProcess: async () => (await sightings.checkProcess()) && 'always the same',
      },
    }),
  },
  'a mark covers rows that are still to come': {
    plantInWitness: ({ appliedIndex }) => ({ appliedIndex: () => appliedIndex() + 10 }),
  },
  'an unpin does not read the entry again after its wait': {
    plant: ({ change }) => ({
      change: {
        ...change,
        unpinShared: async (to, entry) => {
          if (await change.unpinShared(to, entry)) return true;
          await unpin(to.client, entry.cid, AbortSignal.any([]));
          return true;
        },
      },
    }),
  },
  'a row goes with its pin': {
    plantInRows: (known) => (known.pin === null ? withoutRow(known) : known),
  },
};

test.each(Object.entries(bugs))('the planted bug is caught: %s', async (_name, plants) => {
  let broken: string | null = null;
  for (let number = 0; number < historiesMax && broken === null; number++)
    broken = (await runHistory(number, plants)).broken;
  expect(broken).not.toBeNull();
});
