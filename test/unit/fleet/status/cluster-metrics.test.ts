/** What is alerted on stands in `/metrics`, and what is not known is no figure. */
import { expect, test } from 'vitest';
import { createMetrics } from '#cluster/telemetry/metrics.ts';
import { type FigureSources, reportClusterMetrics } from '#fleet/status/cluster-metrics.ts';

const states: Record<string, string> = { a: 'alive', b: 'alive', c: 'failed', d: 'left' };

/** Node a of three voters, whose c is lost, and a learner that was stopped. */
function sourcesOf(now: { known: boolean; lost?: string; more?: number }) {
  const strangers = Array.from({ length: now.more ?? 0 }, (_, i) => `peer-${i}`);
  const configuration = {
    members: [...Object.keys(states), ...strangers].map((peerId) => ({ peerId })),
    voters: ['a', 'b', 'c'],
    outgoing: null,
  };
  const stateOf = (id: string) => (id === now.lost ? 'failed' : (states[id] ?? 'failed'));
  const log = { state: 'follower', term: 7, commitIndex: 50, appliedIndex: 48 };
  return {
    leader: () => ({ acting: false, leader: now.lost === 'b' ? null : { name: 'b' } }),
    mode: () => ({ mode: 'normal', degradedReason: null }),
    voting: () => ({
      consensus: { ...log, configuration, cannotLeadReason: null, progress: [] },
      directory: { self: 'a', configuration: () => configuration, nameOf: (id: string) => id },
      isDraining: () => false,
      healthOf: (id: string) => ({ state: stateOf(id), record: null }),
      clashes: { own: () => null, clashes: () => false, isReported: () => false },
      strays: [],
      clocks: { differences: () => [] },
      trust: { judge: () => ({ refusal: null }) },
    }),
    health: {
      of: (id: string) => ({ state: stateOf(id) }),
      resources: () => (now.known ? { diskFreeBytes: 1e12, diskPercent: 72.2 } : null),
    },
    replication: () => (now.known ? { pins: 4, underReplicated: 1 } : null),
  } as unknown as FigureSources;
}

async function figuresOf(sources: FigureSources): Promise<Record<string, number>> {
  const metrics = createMetrics();
  reportClusterMetrics(metrics, sources);
  const text = await metrics.registry.metrics();
  metrics.stop();
  const lines = [...text.matchAll(/^bellwether_(\S+) (\S+)$/gm)];
  return Object.fromEntries(lines.map(([, name = '', value]) => [name, Number(value)]));
}

test('leader, quorum, log, members, pins and disk are figures', async () => {
  expect(await figuresOf(sourcesOf({ known: true }))).toMatchObject({
    disk_used_ratio: 0.722,
    has_leader: 1,
    is_leader: 0,
    term: 7,
    log_commit_index: 50,
    log_applied_index: 48,
    voters: 3,
    voters_reachable: 2,
    has_quorum: 1,
    failure_tolerance: 0,
    'members{state="alive"}': 2,
    'members{state="suspect"}': 0,
    'members{state="failed"}': 1,
    'members{state="left"}': 1,
    pins: 4,
    pins_under_replicated: 1,
    disk_free_bytes: 1e12,
  });
});

test('a lost quorum differs from one that can spare nobody, and what is unknown is absent', async () => {
  const figures = await figuresOf(sourcesOf({ known: false, lost: 'b' }));
  expect(figures).toMatchObject({ has_leader: 0, has_quorum: 0, failure_tolerance: 0 });
  for (const name of ['pins', 'pins_under_replicated', 'disk_free_bytes'])
    expect(figures).not.toHaveProperty(name);
});

test('ten thousand members make no more series than four', async () => {
  const few = await figuresOf(sourcesOf({ known: true }));
  const many = await figuresOf(sourcesOf({ known: true, more: 10_000 }));
  expect(many['members{state="failed"}']).toBe(10_001);
  expect(Object.keys(many)).toEqual(Object.keys(few));
});
