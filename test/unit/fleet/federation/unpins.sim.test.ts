/**
 * Clients pin and unpin on both sides while the services lag and forget. A pin that was added here
 * goes only if a client has removed it since.
 */
import { expect, test } from 'vitest';
import { createPrng } from '../../../../src/base/prng.ts';
import { testSeed } from '../../../seed.ts';
import { cidOf, createSharedFleet, type FleetOptions } from './shared-fleet.ts';

const histories = 150;
const steps = 120;
const cids = [0, 1].map(cidOf);

/** Returns the first broken rule, and the number of followed unpins. */
async function runHistory(number: number, plant?: FleetOptions['plant']) {
  const prng = createPrng(testSeed * histories + number);
  const isExternal = number % 4 === 0;
  const fleet = createSharedFleet({ isExternal, ...(plant && { plant }) });
  const { services, world } = fleet;
  const acknowledged = new Set<string>();

  async function step(): Promise<void> {
    const cid = prng.pick(cids);
    const service = prng.pick(services);
    const kind = prng.int(30);
    if (kind < 3) {
      fleet.add(cid);
      acknowledged.add(cid);
    } else if (kind < 4) {
      fleet.remove(cid);
      acknowledged.delete(cid);
    } else if (kind < 5) service.pin(cid, { name: `pin ${world.wallMs}` });
    else if (kind < 7) {
      if (service.unpin(cid) !== null) acknowledged.delete(cid);
    } else if (kind < 8) service.kill(prng.int(5));
    else if (kind < 9) for (const each of services) each.kill(prng.int(5));
    else if (kind < 10) world.leader = prng.int(3);
    else if (kind < 11) fleet.restartAgent(prng.int(3));
    else if (kind < 12) world.silent = new Set(prng.chance(0.5) ? [service] : []);
    else if (kind < 16) service.hear(prng.pick(services), 1 + prng.int(4));
    else if (kind < 19) fleet.spread();
    else await fleet.round();
  }

  function brokenRule(): string | null {
    const lost = [...acknowledged].find((cid) => !fleet.ours().includes(cid));
    return lost === undefined ? null : `history ${number} lost ${lost}`;
  }

  let broken: string | null = null;
  for (let i = 0; i < steps && broken === null; i++) {
    await step();
    broken = brokenRule();
  }
  world.silent.clear();
  await fleet.settle();
  const lacking = fleet.ours().filter((cid) => services[0].get(cid) === null).length;
  broken ??= brokenRule();
  broken ??= lacking > fleet.held() ? `history ${number} leaves a pin out of the pinset` : null;
  fleet.close();
  return { broken, followed: fleet.removed.length };
}

test('no acknowledged pin is lost, and ipfs-cluster gets every pin in the end', async () => {
  let followed = 0;
  for (let number = 0; number < histories; number++) {
    const result = await runHistory(number);
    expect(result.broken).toBeNull();
    followed += result.followed;
  }
  expect(followed).toBeGreaterThan(histories / 4);
});

const bugs: Record<string, NonNullable<FleetOptions['plant']>> = {
  'absence counts as an unpin': () => ({ sightings: { confirm: async () => () => true } }),
  'a listed entry counts as the latest': ({ change }) => ({
    change: { ...change, addedFor: () => Number.MAX_SAFE_INTEGER },
  }),
  'a forgotten pin is not made again': ({ change }) => ({
    change: { ...change, pinAgain: async () => null },
  }),
};

test.each(Object.entries(bugs))('the planted bug is caught: %s', async (_name, plant) => {
  let broken: string | null = null;
  for (let number = 0; number < histories && broken === null; number++)
    broken = (await runHistory(number, plant)).broken;
  expect(broken).not.toBeNull();
});
