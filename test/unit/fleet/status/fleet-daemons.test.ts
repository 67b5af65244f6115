/** The note in a daemon's row of the fleet's table. */
import { expect, test } from 'vitest';
import type { DaemonView, Finding } from '#daemons/api.ts';
import { offView } from '#daemons/off-daemon.ts';
import { notesOf, summaryOf } from '#fleet/status/fleet-daemons.ts';

const finding: Finding = {
  ready: true,
  version: '1',
  detail: '',
  progress: null,
  facts: {},
  problems: [],
};
const lastFailure = { cause: 'exited', detail: 'boom', at: '' } as const;
const outdated = { ...finding, problems: [{ code: 'outdated', text: 'new settings' }] };

test.each<[string, Partial<DaemonView>, string]>([
  ['a cured failure', { finding, lastFailure }, ''],
  ['a crash loop', { state: 'crash-loop', failures: 4, lastFailure }, 'it exited: boom'],
  ['a stop on purpose', { state: 'stopped', desired: 'stopped', lastFailure }, ''],
  ['a start', { state: 'starting', checkError: 'ECONNREFUSED', lastFailure }, ''],
  ['a held start', { state: 'starting', held: 'waits for kubo' }, 'waits for kubo'],
  ['a failed probe', { finding, checkError: 'no answer' }, 'no answer'],
  [
    'a silent external daemon',
    { mode: 'external', state: 'starting', checkError: 'no answer' },
    'external; no answer',
  ],
  [
    'a pending restart',
    { finding: outdated, pendingRestart: ['new settings'] },
    'restart pending: new settings',
  ],
  [
    'a follower that lags',
    { finding: { ...finding, facts: { pinset_missing: 1 } } },
    'lacks 1 pin',
  ],
])('%s', (_, differences, note) => {
  const view: DaemonView = {
    ...offView('ipfs'),
    mode: 'managed',
    desired: 'started',
    state: 'running',
    ...differences,
  };
  expect(notesOf({ node: 'a', ...summaryOf(view) })).toBe(note);
});
