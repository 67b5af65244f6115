/** How the times of a node's daemons are gossiped and compared. */
import { expect, test } from 'vitest';
import type { DaemonType } from '#base/wire/enums.ts';
import { createSlownessWatch, timeFigures } from '#cluster/health/slow-daemons.ts';
import type { DaemonView, Finding } from '#daemons/api.ts';
import { offView } from '#daemons/off-daemon.ts';

const running = (type: DaemonType, facts: Finding['facts']): DaemonView => ({
  ...offView(type),
  state: 'running',
  finding: { ready: true, version: '1', detail: '', progress: null, facts, problems: [] },
});

function slowAmong(own: readonly DaemonView[], others: readonly DaemonView[]): DaemonType[] {
  // The second member has an earlier release.
  const watch = createSlownessWatch(() => [timeFigures(others), undefined]);
  watch(own, 0);
  return [...watch(own, 10_000)].flatMap(([type, problems]) => problems.map(() => type));
}

test('a daemon is compared with the same daemon on the others', () => {
  const own = [running('ipfs', { probe_ms: 900 })];
  expect(slowAmong(own, [running('ipfs', { probe_ms: 800 })])).toEqual([]);
  expect(slowAmong(own, [running('lotus', { probe_ms: 800 })])).toEqual(['ipfs']);
});

test('slow calls count although the probes are fast', () => {
  expect(slowAmong([running('ipfs', { probe_ms: 2, call_ms: 9000 })], [])).toEqual(['ipfs']);
});

test('a service is not blamed for its slow kubo', () => {
  const service = running('ipfs_cluster_service', { probe_ms: 1500 });
  expect(slowAmong([running('ipfs', { probe_ms: 1500 }), service], [])).toEqual(['ipfs']);
  expect(slowAmong([running('ipfs', { probe_ms: 2 }), service], [])).toEqual([service.type]);
});
