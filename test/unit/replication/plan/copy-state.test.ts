/** The state of one copy, for each kind of evidence. */
import { expect, test } from 'vitest';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { copyStateOf } from '#replication/plan/copy-state.ts';
import type { Check, Claim, NodeCause } from '#replication/plan/observed.ts';
import { pinStatus } from '../fake-engine.ts';

const moment = { nowMs: 1000, graceMs: 500 };
const vouching = (through: number, behindSinceMs: number | null = null): Claim => {
  return { type: 'vouching', through, behindSinceMs };
};
const none = (cause: NodeCause, sinceMs = 501): Claim => ({ type: 'none', cause, sinceMs });
/** A re-hash that began more than the grace time ago. */
const rehashing = (more: Partial<Extract<Claim, { type: 'none' }>>): Claim => {
  return { type: 'none', cause: 'rehashing', sinceMs: 0, ...more };
};
const proof: Check = { type: 'passed', untilMs: 1001, version: 7 };

interface Evidence {
  readonly claim?: Claim;
  readonly listed?: CopyStatus['state'];
  readonly check?: Check;
  readonly peers?: string[];
  readonly reliesOn?: string[];
}

test.each<[Evidence, string]>([
  [{}, 'vouched'],
  [{ peers: [] }, 'absent'],
  [{ peers: [], listed: 'pinned' }, 'vouched'],
  [{ listed: 'fetching', check: proof }, 'incomplete'],
  [{ claim: vouching(6, 501) }, 'unknown behind'],
  [{ claim: vouching(6, 500) }, 'absent behind'],
  [{ claim: { type: 'listing' } }, 'absent'],
  [{ claim: { type: 'listing' }, check: proof }, 'absent'],
  [{ claim: { type: 'listing' }, listed: 'pinned' }, 'vouched'],
  [{ claim: none('starting') }, 'unknown starting'],
  [{ claim: none('overflow', 500) }, 'absent overflow'],
  [{ claim: none('overflow', 500), listed: 'pinned' }, 'vouched'],
  [{ claim: none('overflow', 500), check: proof }, 'proved'],
  [{ claim: none('rehashing'), listed: 'pinned', check: proof }, 'unknown rehashing'],
  [{ claim: rehashing({}) }, 'absent rehashing'],
  [{ claim: rehashing({ advancedMs: 501 }) }, 'unknown rehashing'],
  [{ claim: rehashing({ advancedMs: 500 }) }, 'absent rehashing'],
  [{ claim: rehashing({ rehashed: { upTo: 'x', through: 7 } }) }, 'vouched'],
  [{ claim: rehashing({ rehashed: { upTo: 'w', through: 7 } }) }, 'absent rehashing'],
  [{ claim: rehashing({ rehashed: { upTo: 'x', through: 6 } }) }, 'absent rehashing'],
  [{ claim: rehashing({ rehashed: { upTo: 'x', through: 7 } }), listed: 'queued' }, 'incomplete'],
  [{ claim: none('unstated'), listed: 'pinned' }, 'unknown unstated'],
  [{ claim: none('store-down'), listed: 'unavailable' }, 'incomplete'],
  [{ claim: none('store-down', 500), listed: 'unavailable' }, 'absent store-down'],
  [{ claim: none('silent'), check: proof }, 'unknown silent'],
  [{ claim: none('silent'), listed: 'fetching' }, 'unknown silent'],
  [{ check: proof }, 'proved'],
  [{ check: { ...proof, untilMs: 1000 } }, 'vouched'],
  [{ check: { ...proof, version: 6 } }, 'vouched'],
  [{ check: { ...proof, version: 6 }, reliesOn: ['n'] }, 'proved'],
  [{ check: { type: 'doubted', sinceMs: 501 }, listed: 'pinned' }, 'unknown doubted'],
  [{ check: { type: 'doubted', sinceMs: 500 } }, 'absent doubted'],
  [
    {
      claim: rehashing({ advancedMs: 501, rehashed: { upTo: 'x', through: 7 } }),
      check: { type: 'doubted', sinceMs: 0 },
    },
    'unknown rehashing',
  ],
])('%j is %s', ({ claim = vouching(7), listed, check, peers = ['n'], reliesOn = [] }, expected) => {
  const pin = {
    cid: 'x',
    createdIndex: 1,
    allocation: { peers, reliesOn, version: 7, term: 1, reason: '' },
  };
  const node = {
    peer: 'n',
    claim,
    listed: new Map(listed && [['x', { status: pinStatus('x', listed), sinceMs: 0 }]]),
    checks: new Map(check && [['x', check]]),
  };
  const state = copyStateOf(pin, node, moment);
  expect(`${state.type} ${('cause' in state && state.cause) || ''}`.trim()).toBe(expected);
});
