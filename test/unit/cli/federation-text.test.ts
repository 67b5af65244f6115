/** What `status` says when ipfs-cluster lags. */
import { expect, test } from 'vitest';
import { federationLines } from '#cli/federation-text.ts';

const mirror = { state: 'mirroring', code: null, detail: null, pins: 9, queued: 0 } as const;

test.each([0, 9])('a mirror that waits gives its reason, and not the count of %i', (queued) => {
  const waiting = { ...mirror, state: 'queued', detail: 'no answer', queued } as const;
  expect(federationLines({ mirror: waiting, followers: [] }, 'ipfs-cluster')).toEqual([
    ['pinset', 'changes to ipfs-cluster wait: no answer'],
  ]);
});

test('a follower that lacks its only pin is not said to get none', () => {
  const followers = [{ node: 'l1', pins: 0, bytes: 0, missing: 1 }];
  expect(federationLines({ mirror, followers }, 'ipfs-cluster')).toEqual([
    ['follower', 'l1 holds 0 pins of ipfs-cluster, 0 B in kubo; it lacks 1 pin'],
  ]);
});

test('each direction of the backlog has its line', () => {
  const both = { ...mirror, queued: 5, incoming: 2 };
  expect(federationLines({ mirror: both, followers: [] }, 'ipfs-cluster')).toEqual([
    ['pinset', '5 pins not yet in ipfs-cluster'],
    ['pinset', '2 pins of ipfs-cluster not yet taken in'],
  ]);
});
