/** A pin's page shows which copies count now, as the leader judges them. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { searchDeferredText } from '#base/wire/replication/network-status.ts';
import { requestProgressOf } from '#files/pins/requests/rules.ts';
import { createPinReports, type PinReportsDeps } from '#replication/pin-reports.ts';
import { createFakeEngine, pinStatus } from './fake-engine.ts';
import { startLeader } from './leader/test-leader.ts';
import { pinRecord } from './pin-catalog.ts';

const pin = pinRecord('x', ['a', 'b'], { min: 2, max: 2, expiresAtMs: 86_400_000 });

function setUp(
  askLeader?: PinReportsDeps['askLeader'],
  engine: PinReportsDeps['engine'] = createFakeEngine(),
) {
  const leader = startLeader([pin]);
  const reports = createPinReports({
    self: 'a',
    engine,
    query: leader.catalog.query,
    nameOf: (peer) => peer,
    askLeader: askLeader ?? (async (cids) => leader.ask('copies', { cids })() ?? null),
  });
  return { ...leader, shown: () => reports.pin('x') };
}

test('the copy of a node that is gone is shown with its cause, and is not counted', async () => {
  const { settle, node, shown } = setUp();
  settle();
  expect(await shown()).toMatchObject({ verified: 2 });
  node('b').isSilent = true;
  settle(10_000);
  expect(await shown()).toMatchObject({
    verified: 1,
    checking: 0,
    copies: [
      { peerId: 'a', verified: true, state: 'vouched' },
      { peerId: 'b', verified: false, state: 'unknown', cause: 'silent' },
    ],
  });
});

test('a new leader calls no copy missing whose node it has not heard yet', async () => {
  const { report, shown } = setUp();
  expect(await shown()).toMatchObject({ verified: null, checking: 2 });
  report('a');
  expect(await shown()).toMatchObject({ verified: null, checking: 1 });
  report('b', { pins: [pinStatus('x', 'queued')] });
  expect(await shown()).toMatchObject({ verified: 1, checking: 0 });
});

test('a node’s own answer is believed over its placement, unless it has found damage', async () => {
  const { settle, node, shown } = setUp();
  Object.assign(node('a'), { holdings: [] });
  Object.assign(node('b'), { holdings: [pinStatus('x')], says: 'overflow' });
  settle();
  const verified = async () => (await shown()).copies.filter((copy) => copy.verified);
  expect(await verified()).toMatchObject([{ peerId: 'b' }]);
  node('b').says = 'rehashing';
  settle();
  expect(await verified()).toEqual([]);
});

test('holders that vouch for nothing and answer slowly show no copy to the Pinning API', async () => {
  const { settle, node, shown } = setUp();
  for (const peer of ['a', 'b']) node(peer).says = 'overflow';
  settle();
  expect((await shown()).copies.map(({ status }) => status)).toEqual([null, null]);
  expect(requestProgressOf(await shown())).toMatchObject({
    status: 'queued',
    info: { status_details: '0 of 2 copies' },
  });
});

test('a node whose report is newer than the leader’s catalog is shown with no copy', async () => {
  const { settle, node, catalog, shown } = setUp();
  node('b').through = catalog.appliedIndex() + 1;
  settle();
  expect(await shown()).toMatchObject({ verified: null, checking: 1 });
});

test('the answer of a leader of release 0.2.0 is read without states', async () => {
  const copy = { status: pinStatus('x'), ageMs: 0 };
  const copies = [
    { ...copy, peerId: 'a', verified: true, unasked: false },
    { ...copy, peerId: 'b', verified: false, unasked: true },
  ];
  const answer = { leads: true, gathering: false, pins: [{ cid: 'x', copies }] };
  const { copies: rows } = await setUp(async () => answer).shown();
  expect(rows.map(({ verified }) => verified)).toEqual([true, null]);
});

test('without a leader nobody knows which copies count', async () => {
  expect(await setUp(async () => null).shown()).toMatchObject({
    expiresAt: '1970-01-02T00:00:00.000Z',
    verified: null,
    checking: null,
    copies: [
      { peerId: 'a', verified: null },
      { peerId: 'b', verified: null },
    ],
  });
});

test('without a leader and a running store, a pin is shown and no copy is known', async () => {
  const pinsOf = () => Promise.reject(new AgentError('unavailable', 'content is not running'));
  expect(await setUp(async () => null, { pinsOf }).shown()).toMatchObject({
    verified: null,
    copies: [{ status: null, verified: null }, { verified: null }],
  });
});

test('a copy that waits to search the IPFS network is queued, and has no error', async () => {
  const { settle, node, shown } = setUp();
  const missed = { ...pinStatus('x', 'unavailable'), lastError: 'unavailable: no provider' };
  node('a').listed = [{ ...missed, lastError: `unavailable: ${searchDeferredText}` }];
  node('b').listed = [missed];
  settle();
  const { copies, why } = await shown();
  expect(copies.slice(0, 2).map(({ status }) => status)).toMatchObject([
    { state: 'queued', lastError: null, source: 'waiting to search the IPFS network' },
    { state: 'unavailable', lastError: missed.lastError },
  ]);
  expect(why).toContain('a is fetching it; b finds no node');
});
