/** How the leader reads the reports of each release, and how much of them it remembers. */
import { expect, test } from 'vitest';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Report,
  reportSchema,
} from '#base/wire/cluster/node-message.ts';
import { claimOf } from '#replication/leader/report-intake.ts';
import type { Claim } from '#replication/plan/observed.ts';
import { pinStatus } from '../fake-engine.ts';
import { pairs, startLeader } from './test-leader.ts';

const report: Report = {
  epoch: '0'.repeat(32),
  incarnation: 1,
  seq: 1,
  full: true,
  more: false,
  gone: [],
  pins: [],
  usage: { bytesStored: 1, bytesFree: 1, blocks: 1 },
  holdsContent: true,
};
const received = (change: object) =>
  decodeNodeMessage('report', reportSchema, encodeNodeMessage({ ...report, ...change }));
const down = { through: null, state: { type: 'store-down', forMs: 300 } };
const behind: Claim = { type: 'vouching', through: 7, behindSinceMs: 200 };

test.each<[string, object, Claim | null, object]>([
  ['a part that is not the last', {}, null, { type: 'listing' }],
  ['a later release', { through: null, state: { type: 'new' } }, null, { cause: 'unstated' }],
  ['a cause and its age', down, null, { cause: 'store-down', sinceMs: 700 }],
  ['a second cause', down, { type: 'none', cause: 'starting', sinceMs: 5 }, { sinceMs: 5 }],
  ['an index that stands still', { through: 7 }, behind, { behindSinceMs: 200 }],
  ['an index that advances', { through: 8 }, behind, { behindSinceMs: 1000 }],
])('a report is translated into a claim: %s', (_, change, before, claim) => {
  expect(claimOf(received(change), { nowMs: 1000, appliedIndex: 9, before })).toMatchObject(claim);
});

const fetching = (cids: string[]) => cids.map((cid) => pinStatus(cid, 'fetching'));

test('copies that a node makes up without end fill no memory, and hide no pins', () => {
  const leader = startLeader(pairs(2), { limits: { unpinned: 20, page: 10 } });
  leader.handlers.query = ({ name, args }) =>
    name === 'stats' ? { counts: { pins: 2 } } : leader.catalog.ask(name, args);
  leader.settle();
  leader.report('a', { pins: fetching(pairs(2).map(({ cid }) => cid)) });
  for (let part = 0; part < 30; part++) {
    const pins = fetching(Array.from({ length: 10 }, (_, i) => `invented-${part}-${i}`));
    expect(leader.report('a', { pins })?.resend).toBe(false);
  }
  expect(leader.settle().short).toBe(2);
  expect(leader.machine.summary()?.fetching).toBeLessThanOrEqual(22);
});

test('all listed pins of a large catalog are remembered', () => {
  const leader = startLeader(pairs(100), { limits: { unpinned: 20, page: 10 } });
  leader.node('a').listed = fetching(pairs(100).map(({ cid }) => cid));
  leader.settle();
  expect(leader.machine.summary()?.fetching).toBe(100);
});

test('a row of a report carries nothing into memory that nobody reads', () => {
  const { pins } = received({ pins: [{ ...pinStatus('bafyreal-1'), ballast: 'x'.repeat(1000) }] });
  expect(pins).toEqual([pinStatus('bafyreal-1')]);
});
