/**
 * Decides from the last probe whether a daemon can serve its clients. One failed probe is enough
 * for a no: a load balancer counts failures itself, and the supervisor waits minutes for Lotus.
 */
import type { Answer } from '../wire/answers/answer.ts';
import { type DaemonView, stuck } from './api.ts';

/** With these problems a daemon answers, but its state is unknown or it takes no connection. */
const disabling = ['unauthorized', 'file-limit'];

/** With these it answers, but does not do its job. */
const unmetWith = new Map([
  ['cut-off', 'peers'],
  ['leader-disconnected', 'peers'],
  ['unwritable', 'writable'],
  [stuck, 'writable'],
  ['pinset-behind', 'synced'],
]);

function unmetBy({ type, state, checkError, finding }: DaemonView): string[] {
  if (state !== 'running') return ['running'];
  const isDisabled = finding?.problems.some(({ code }) => disabling.includes(code));
  if (checkError !== null || !finding?.ready || isDisabled) return ['answering'];
  if (type === 'lotus') return finding.facts.sync_status === 'synced' ? [] : ['synced'];
  return [...new Set(finding.problems.flatMap(({ code }) => unmetWith.get(code) ?? []))];
}

/** `kubo` is that of the same node. An ipfs-cluster daemon can pin nothing without it. */
export function readinessOf(daemon: DaemonView, kubo: DaemonView): Answer<'DaemonReadiness'> {
  const needsKubo = daemon.type.startsWith('ipfs_cluster_') && kubo.mode !== 'off';
  const unmet = [...unmetBy(daemon), ...(needsKubo && unmetBy(kubo).length > 0 ? ['kubo'] : [])];
  return { ready: unmet.length === 0, unmet };
}
