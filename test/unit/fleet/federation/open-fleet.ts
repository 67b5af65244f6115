/** Model fleets (shared-fleet.ts) that end with their test. */
import { expect, onTestFinished } from 'vitest';
import { cidOf, createSharedFleet, type FleetOptions } from './shared-fleet.ts';

export function open(options?: FleetOptions) {
  const fleet = createSharedFleet(options);
  onTestFinished(fleet.close);
  return fleet;
}

/** A fleet with pins that were made in ipfs-cluster. */
export async function setUp(count: number, options?: FleetOptions) {
  const fleet = open(options);
  const cids = Array.from({ length: count }, (_, n) => cidOf(n)).sort();
  for (const cid of cids) fleet.services[0].pin(cid);
  await fleet.settle();
  expect(fleet.ours()).toEqual(cids);
  const theirs = (): string[] => fleet.services[0].list().map(({ cid }) => cid);
  return { ...fleet, cids, first: cids[0] ?? '', theirs };
}
