/** A pin's page tells which copies can be counted on now, by the word of the leader. */
import { expect, test } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { createObserved } from '../../../src/replication/leader/observed.ts';
import { createPinReports } from '../../../src/replication/pin-reports.ts';
import { createFakeEngine, pinStatus } from './fake-engine.ts';

const cid = 'bafyadded';
const pin = {
  cid,
  name: 'a',
  bytes: 10,
  min: 2,
  max: 2,
  version: 5,
  labels: { team: 'a' },
  createdAtMs: 0,
  expiresAtMs: 86_400_000,
  allocation: { peers: ['p1', 'p2'], version: 6, reliesOn: [], term: 3, reason: '' },
};

type States = Readonly<Record<string, 'alive' | 'suspect' | 'failed'>>;

/** A leader that has heard of a whole copy from each of these nodes. */
function leading(holders: readonly string[], states: () => States) {
  const observed = createObserved();
  for (const peer of holders)
    observed.accept(
      peer,
      {
        epoch: '0'.repeat(32),
        incarnation: 1,
        seq: 1,
        full: true,
        more: false,
        gone: [],
        pins: [{ ...pinStatus(cid) }],
        usage: { bytesStored: 0, bytesFree: 1, blocks: 0 },
        holdsContent: true,
      },
      1000,
    );
  const reports = createPinReports({
    self: 'p1',
    engine: createFakeEngine(),
    observed,
    query: async () => pin,
    leads: () => true,
    leader: () => 'p1',
    nameOf: (peer) => peer,
    nowMs: () => 31_000,
    nodes: () => Object.entries(states()).map(([peer, state]) => ({ peer, state })),
    request: () => Promise.reject(new Error('nobody is asked')),
    askHoldings: () => Promise.reject(new Error('nobody is asked')),
  });
  const copyOf = (peer: string) => present(observed.copy(cid, peer), `the copy of ${peer}`);
  return { reports, copyOf };
}

test('the proved copy of a node that is gone is shown with its age and not counted', async () => {
  let states: States = { p1: 'alive', p2: 'alive' };
  const { reports, copyOf } = leading(['p1', 'p2'], () => states);
  for (const peer of ['p1', 'p2']) copyOf(peer).verifiedTerm = 3;
  expect(await reports.pin(cid)).toMatchObject({ verified: 2 });
  states = { p1: 'alive', p2: 'failed' };
  expect(await reports.pin(cid)).toMatchObject({
    verified: 1,
    checking: 0,
    copies: [
      { peerId: 'p1', verified: true },
      { peerId: 'p2', verified: false, ageMs: 30_000, status: { state: 'pinned' } },
    ],
  });
});

test('a new leader calls no copy missing that it has not asked for, or not heard of', async () => {
  let states: States = { p1: 'alive', p2: 'suspect', p3: 'alive' };
  const { reports, copyOf } = leading(['p1', 'p3'], () => states);
  const told = async () => {
    const { verified, checking, copies } = await reports.pin(cid);
    // Nobody asks for the copy of p3, which is not allocated.
    expect(copies.find(({ peerId }) => peerId === 'p3')?.verified).toBe(false);
    const each = ['p1', 'p2'].map((peer) => copies.find(({ peerId }) => peerId === peer)?.verified);
    return { verified, checking, each };
  };
  expect(await told()).toEqual({ verified: null, checking: 2, each: [null, null] });
  copyOf('p1').verifiedTerm = 3;
  expect(await told()).toEqual({ verified: null, checking: 1, each: [true, null] });
  // It has told all that it holds, and this pin is not among it.
  states = { ...states, p2: 'alive' };
  expect(await told()).toEqual({ verified: 1, checking: 0, each: [true, false] });
  // It was asked and gave no proof.
  copyOf('p1').verifiedTerm = null;
  copyOf('p1').doubtedSinceMs = 0;
  expect(await told()).toEqual({ verified: 0, checking: 0, each: [false, false] });
});

test('without a leader nobody knows which copies are proved', async () => {
  const engine = createFakeEngine();
  const reports = createPinReports({
    self: 'p1',
    engine,
    observed: createObserved(),
    query: async () => pin,
    leads: () => false,
    leader: () => null,
    nameOf: (peer) => peer,
    nowMs: () => 0,
    nodes: () => [],
    request: () => Promise.reject(new Error('nobody is asked')),
    askHoldings: () => Promise.reject(new Error('nobody is asked')),
  });
  expect(await reports.pin(cid)).toMatchObject({
    labels: { team: 'a' },
    createdAt: '1970-01-01T00:00:00.000Z',
    expiresAt: '1970-01-02T00:00:00.000Z',
    verified: null,
    checking: null,
    copies: [
      { peerId: 'p1', verified: null },
      { peerId: 'p2', verified: null },
    ],
  });
});
