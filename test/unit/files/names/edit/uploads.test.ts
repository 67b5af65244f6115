/** The copies of large content, and how long their leases last. */
import { expect, test } from 'vitest';
import type { EditContext } from '#files/names/edit/api.ts';
import { type CopyRequest, type Replicator, silentMs } from '#files/names/edit/copies.ts';
import { notMade } from '#files/names/edit/queue.ts';
import { createShortages } from '#files/names/edit/shortages.ts';
import { createUploads, uploadMarginMs } from '#files/names/edit/uploads.ts';
import { immediately } from '#replication/machine/runtime.ts';
import { copyOf, failing, startNode, type TestNode } from './test-node.ts';

/** The holders advance until that time. */
function spreadUntil(advancesUntilMs: number) {
  let nowMs = 0;
  const calls: string[] = [];
  const context = {
    self: 'a',
    members: () => [{ peerId: 'a', name: 'a', role: 'master' }],
    isReachable: () => true,
    isDraining: () => false,
    copiesDefault: () => ({ min: 1, max: 1 }),
    query: () => immediately({ record: null, pin: null, drained: [], stopping: null, tags: {} }),
    runtime: {
      nowMs: () => nowMs,
      call: (name: string) => {
        calls.push(name);
        return immediately({ takers: [], term: 1 });
      },
      sleep: (ms: number) => {
        nowMs += ms;
        return immediately(null);
      },
    },
  };
  const replicator = {
    hasAdvanced: (_id: string, sinceMs: number) => sinceMs < advancesUntilMs,
    replicate: ({ keepWaiting }: CopyRequest) => {
      const silence = notMade('a has not answered');
      const refusal = keepWaiting(silence) ? notMade('a has failed') : silence;
      return immediately({ refusal, isFinal: false });
    },
  };
  const uploads = createUploads(
    context as unknown as EditContext,
    replicator as unknown as Replicator,
    createShortages(context as unknown as EditContext),
  );
  const upload = { id: 'u', name: 'home', cid: 'c', withinMs: 1200, isLeasedHere: true };
  expect(() => [...uploads.spread(upload)]).toThrow('a has failed');
  return { nowMs, renewals: calls.filter((name) => name === 'prepare').length };
}

test('a refusal names the cause, although the deadline has cut the last try short', () => {
  expect(spreadUntil(0)).toEqual({ nowMs: 1200, renewals: 0 });
});

test('the timeout of an upload restarts while a copy advances, and its lease here is renewed', () => {
  expect(spreadUntil(3000)).toEqual({ nowMs: 4800, renewals: 3 });
});

const spread = (node: TestNode, withinMs = 1200) =>
  node.ask('spread', { id: 'u', name: 'home', cid: 'c', withinMs, isLeasedHere: true });
const endUpload = (node: TestNode) => node.post({ type: 'upload-ended', id: 'u' });

test('the holders keep an upload until it ends, and are told of that once', () => {
  const node = startNode({ holders: 'bc' });
  expect(spread(node)()).toBeNull();
  const request = { cid: 'c', wantedBy: { upload: 'u', forMs: 1200 + uploadMarginMs } };
  expect(node.sent('prepare')).toMatchObject([{ request }, { request }]);
  expect(node.sent('endUpload')).toEqual([]);
  endUpload(node);
  endUpload(node);
  const ends = node.sent('endUpload').toSorted((one, other) => one.to.localeCompare(other.to));
  expect(ends).toEqual([...'abc'].map((to) => ({ to, request: { cid: 'c', upload: 'u' } })));
});

test('the leases of a stored upload are renewed until it ends', () => {
  const node = startNode({ holders: 'bc' });
  expect(spread(node)()).toBeNull();
  const asked = () =>
    node
      .sent('prepare')
      .slice(2)
      .sort((one, other) => one.to.localeCompare(other.to));
  node.pass(uploadMarginMs / 2);
  const wantedBy = { upload: 'u', forMs: 1200 + uploadMarginMs };
  expect(asked()).toMatchObject([...'abc'].map((to) => ({ to, request: { cid: 'c', wantedBy } })));
  node.pass(uploadMarginMs / 3);
  expect(asked()).toHaveLength(6);
  endUpload(node);
  node.pass(uploadMarginMs);
  expect(asked()).toHaveLength(6);
});

test('an upload that has ended gets no lease', () => {
  const node = startNode();
  node.hold('query');
  const reply = spread(node);
  endUpload(node);
  node.release();
  expect(reply).toThrow('the upload has ended');
  expect(node.sent('prepare')).toEqual([]);
});

test.each([
  ['has ended', endUpload],
  ['has time left', () => undefined],
])('the lease of an upload that %s is not renewed, although a copy advances', (_, act) => {
  const node = startNode({ holders: 'bc' });
  node.clock.monoMs = 1;
  node.answers.prepare = ({ to }) => copyOf(to === 'b' ? 'fetching' : 'failed', { bytesDone: 1 });
  node.hold('prepare');
  spread(node, 10_000);
  node.pass(100);
  node.answerHeld();
  node.answerHeld();
  act(node);
  node.pass(silentMs + 100);
  expect(node.sent('prepare').filter(({ timeoutMs }) => timeoutMs === 10_000)).toEqual([]);
});

test('an upload that has no room is refused at once', () => {
  const node = startNode();
  node.answers.prepare = failing('disk-full');
  expect(spread(node)).toThrow('is full');
});
