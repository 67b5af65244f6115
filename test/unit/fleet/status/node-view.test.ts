/** What the probes say of a node that is behind the others. */
import { expect, test } from 'vitest';
import type { Node } from '#cluster/node/node.ts';
import { createNodeView, type NodeViewDeps } from '#fleet/status/node-view.ts';

const configuration = { members: [{ peerId: 'a' }], voters: ['a', 'b', 'c'], outgoing: null };
const whole = { leader: 'b', term: 3, copyMs: 100 };

/** A follower whose step machine says this; `unwell`: what the others say of themselves. */
function viewOf(
  status: () => { copyMs: number | null },
  unwell: Readonly<Record<string, string>> = {},
  { role = 'worker', contentRuns = true } = {},
) {
  const node = {
    self: 'a',
    certificate: () => ({ zone: 'default', role }),
    strays: () => [],
    directory: {
      self: 'a',
      configuration: () => configuration,
      isMember: (peer: string) => configuration.members.some(({ peerId }) => peerId === peer),
      certificateOf: () => null,
    },
    removal: () => null,
    leadership: {
      denied: () => false,
      staleMs: () => 10,
      // What was noted when this leader was first known.
      view: () => ({ leader: 'b', term: 2, since: null, reason: null }),
    },
    replica: {
      status: () => ({
        configuration,
        state: 'follower',
        cannotLeadReason: null,
        progress: [],
        ...status(),
      }),
      staleMs: () => status().copyMs,
      mayAct: () => null,
    },
    stores: {},
  } as unknown as Node;
  const metrics = { gauge: () => undefined, gauges: () => undefined };
  const health = {
    of: (peer: string) => {
      const code = unwell[peer];
      return { state: 'alive', record: { reasons: code ? [{ code }] : [] }, recordAgeMs: 0 };
    },
  };
  const clock = { now: () => ({ monoMs: 0 }) };
  const config = { timing: { leaseMs: 1000 } };
  const deps = {
    clock,
    config,
    health,
    metrics,
    statusUrl: () => null,
    holdsContent: () => contentRuns,
  };
  return createNodeView(node, deps as unknown as NodeViewDeps);
}

test('a node is ready while its copy has what was committed, whenever it was cut off', () => {
  const hourMs = 3_600_000;
  let now: { leader: string | null; copyMs: number | null } = { ...whole, copyMs: null };
  const view = viewOf(() => now);
  const unmetWhen = (change: Partial<typeof now>) => {
    now = { ...now, ...change };
    return view.readiness().unmet;
  };
  // Started: it hears a leader and has still to apply what was committed before.
  expect(unmetWhen({})).toEqual(['catalog-replayed']);
  expect(unmetWhen({ copyMs: 100 })).toEqual([]);
  expect(unmetWhen({ leader: null, copyMs: 900 })).toEqual(['leader-known']);
  // A short election has left it as it was, an hour without the others has not.
  expect(unmetWhen({ leader: 'b', copyMs: 1500 })).toEqual([]);
  expect(unmetWhen({ copyMs: hourMs })).toEqual(['catalog-replayed']);
  expect(unmetWhen({ copyMs: 100 })).toEqual([]);
});

test('a node whose disk takes nothing any more is not ready, although it hears the leader', () => {
  let cannotLeadReason: string | null = 'draining';
  const view = viewOf(() => ({ ...whole, cannotLeadReason }));
  expect(view.readiness()).toMatchObject({ ready: true, mode: 'normal' });
  cannotLeadReason = 'store-failed';
  expect(view.readiness()).toMatchObject({
    ready: false,
    unmet: ['catalog-replayed'],
    degradedReason: 'store-failed',
  });
});

test('nobody is ready while most voters write nothing, although they keep a leader leading', () => {
  const full = 'store-not-writable';
  expect(viewOf(() => whole, { c: full }).readiness()).toMatchObject({ ready: true });
  expect(viewOf(() => whole, { b: full, c: full }).readiness()).toMatchObject({
    ready: false,
    unmet: ['quorum'],
    mode: 'degraded',
    degradedReason: 'no-quorum',
  });
});

test('a leader that was elected again is shown with its new term, as on the status page', () => {
  expect(viewOf(() => whole).leader()).toMatchObject({ acting: false, term: whole.term });
});

test.each([
  ['worker', ['content']],
  ['leecher', ['content']],
  ['witness', []],
])('a %s whose content thread does not run lacks %j', (role, unmet) => {
  expect(viewOf(() => whole, {}, { role, contentRuns: false }).readiness().unmet).toEqual(unmet);
});
