/** How views of daemons become what their health is judged by. */
import { expect, test } from 'vitest';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import { createDaemonEvaluator, isRequired } from '#cluster/health/daemon-health.ts';
import { daemonComponent } from '#cluster/health/rules/daemon-score.ts';
import type { DaemonView } from '#daemons/api.ts';
import { offView } from '#daemons/off-daemon.ts';
import { readinessOf } from '#daemons/readiness.ts';

const running = (type: DaemonType, more: Partial<DaemonView> = {}): DaemonView => ({
  ...offView(type),
  mode: 'managed',
  desired: 'started',
  state: 'running',
  ...more,
});
const finding = {
  ready: true,
  version: '1',
  detail: '',
  progress: null,
  facts: {},
  problems: [],
};
const scoreOf = (
  view: DaemonView,
  nowMs = 0,
  judge = createDaemonEvaluator(),
): number | undefined => {
  const [health] = judge.judge([view], 'master', nowMs);
  return health && daemonComponent(health.facts, nowMs).score;
};

test('what is off is not judged, what a person stopped is shown and not judged', () => {
  const judge = createDaemonEvaluator();
  expect(judge.judge(daemonTypes.map(offView), 'master', 0)).toEqual([]);
  const stopped = running('ipfs', { desired: 'stopped', state: 'stopped' });
  expect(judge.judge([stopped], 'master', 0)).toMatchObject([{ judged: false }]);
});

test('problems cost what their name says, unknown ones as much as a failed check', () => {
  const problem = (code: string) => ({ ...finding, problems: [{ code, text: 'why' }] });
  expect(scoreOf(running('ipfs', { finding }))).toBe(100);
  expect(scoreOf(running('ipfs', { finding: problem('no-peers') }))).toBe(80);
  expect(scoreOf(running('ipfs', { finding: problem('something-new') }))).toBe(70);
  expect(scoreOf(running('ipfs', { finding, checkError: 'no answer in time' }))).toBe(70);
  expect(scoreOf(running('ipfs', { state: 'crash-loop' }))).toBe(0);
});

test('stillness counts by the phase that the adapter names', () => {
  const at = (
    phase: string,
    height: string,
    ms: number,
    judge: ReturnType<typeof createDaemonEvaluator>,
  ) =>
    scoreOf(
      running('lotus', { finding: { ...finding, progress: height, facts: { phase } } }),
      ms,
      judge,
    );
  const judge = createDaemonEvaluator();
  expect(at('following', '5', 0, judge)).toBe(100);
  expect(at('following', '5', 121_000, judge)).toBe(40);
  expect(at('following', '6', 122_000, judge)).toBe(100);
  expect(at('downloading', '6', 250_000, judge)).toBe(100);
});

test.each([
  ['ipfs', 'leecher', 'managed', 'off', true],
  ['lotus', 'master', 'off', 'off', false],
  ['ipfs_cluster_service', 'master', 'managed', 'managed', true],
  ['ipfs_cluster_service', 'leecher', 'managed', 'managed', false],
  ['ipfs_cluster_follow', 'worker', 'managed', 'off', true],
  ['ipfs_cluster_follow', 'worker', 'managed', 'managed', false],
  ['ipfs_cluster_follow', 'master', 'managed', 'off', false],
] as const)('%s of a %s (%s, service %s): required %s', (type, role, mode, service, expected) => {
  const modes = {
    ipfs: 'off',
    ipfs_cluster_service: service,
    ipfs_cluster_follow: 'off',
    lotus: 'off',
  };
  expect(isRequired(type, role, { ...modes, [type]: mode })).toBe(expected);
});

const having = (type: DaemonType, code: string, more: Partial<DaemonView> = {}): DaemonView =>
  running(type, { finding: { ...finding, problems: [{ code, text: 'why' }] }, ...more });

test('a planned restart of kubo costs nothing, also to the service, until it fails', () => {
  const judge = createDaemonEvaluator();
  const service = having('ipfs_cluster_service', 'kubo-unreachable');
  const scores = (kubo: Partial<DaemonView>, nowMs: number) =>
    judge
      .judge([running('ipfs', kubo), service], 'master', nowMs)
      .map(({ facts }) => `${facts.state} ${daemonComponent(facts, nowMs).score}`);
  const planned = { state: 'stopping', plannedRestart: { reason: 'a key', until: '' } } as const;
  expect(scores(planned, 0)).toEqual(['starting 100', 'running 100']);
  expect(scores({}, 5000)).toEqual(['running 100', 'running 100']);
  expect(scores({}, 15_000)).toEqual(['running 100', 'running 70']);
  scores(planned, 16_000);
  expect(scores({ state: 'cooling-down' }, 17_000)).toEqual(['cooling-down 0', 'running 70']);
  expect(scores({ state: 'starting', alertSince: 'then' }, 18_000)[0]).toBe('starting 0');
});

test('the wait for a turn is planned, unless the turn does not come', () => {
  const judge = createDaemonEvaluator();
  const waiting = having('ipfs', 'outdated-everywhere');
  expect([0, 600_000].map((ms) => scoreOf(waiting, ms, judge))).toEqual([100, 70]);
  expect(scoreOf({ ...waiting, held: 'auto-heal-off' })).toBe(70);
});

test('a failure that was cured does not explain a later start', () => {
  const lastFailure = { cause: 'unresponsive', detail: 'no answer', at: '' };
  const view = running('ipfs', { state: 'starting', lastFailure });
  expect(createDaemonEvaluator().judge([view], 'master', 0)[0]?.facts.detail).toBe(
    'it is starting',
  );
});

test.each([
  'cut-off',
  'leader-disconnected',
  'unwritable',
  'stuck',
  'pinset-behind',
  'unauthorized',
])('with the problem %s a daemon is neither healthy nor ready', (code) => {
  const view = having('ipfs', code);
  expect(scoreOf(view)).toBeLessThan(85);
  expect(readinessOf(view, view).ready).toBe(false);
});

test('a hung daemon is reported as such while the agent ends it, and a later stop is not', () => {
  const lastFailure = { cause: 'unresponsive', detail: 'no answer', at: '' } as const;
  const stateWith = (checkError: string | null) => {
    const view = running('ipfs', { state: 'stopping', lastFailure, checkError });
    return createDaemonEvaluator().judge([view], 'master', 0)[0]?.facts.state;
  };
  expect(stateWith('kubo: no answer within 3000 ms')).toBe('unresponsive');
  expect(stateWith(null)).toBe('stopping');
});

test('pins that stay failed are reported with the command that retries them', () => {
  const judge = createDaemonEvaluator();
  const views = [having('ipfs_cluster_service', 'pins-failed')];
  const reportAt = (ms: number) => JSON.stringify(judge.judge(views, 'master', ms));
  expect(reportAt(0)).not.toContain('recover --local');
  expect(reportAt(30_000)).toContain('ipfs-cluster-ctl recover --local');
});
