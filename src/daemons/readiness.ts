/**
 * Decides from the last probe whether a daemon can serve its clients. One failed probe is enough
 * for a no: a load balancer counts failures itself, and the supervisor waits minutes for Lotus.
 */
import type { Answer } from '#base/wire/answers/answer.ts';
import { chainProblem, type DaemonView, pinsetBehind, slow, stuck } from './api.ts';

/** With these problems a daemon answers, but its state is unknown or it takes no connection. */
const disabling = ['unauthorized', 'file-limit'];

/** With these it answers, but does not do its job. */
const unmetWith = new Map([
  ['cut-off', 'peers'],
  ['leader-disconnected', 'peers'],
  ['unwritable', 'writable'],
  [stuck, 'writable'],
  [pinsetBehind, 'synced'],
  [chainProblem('forked'), 'chain'],
  [chainProblem('other-network'), 'chain'],
]);

export const isRenewing = ({ renewal }: DaemonView): boolean =>
  renewal !== undefined && renewal.step !== 'done' && renewal.step !== 'failed';

/** These steps begin before the process stops, so that a balancer learns of it in time. */
export const isSwitchingStore = ({ renewal }: DaemonView): boolean =>
  renewal?.step === 'importing' || renewal?.step === 'restoring';

function unmetBy(view: DaemonView): string[] {
  const { type, state, checkError, finding } = view;
  if (state !== 'running' || isSwitchingStore(view)) return ['running'];
  const isDisabled = finding?.problems.some(({ code }) => disabling.includes(code));
  if (checkError !== null || !finding?.ready || isDisabled) return ['answering'];
  if (type === 'lotus' && finding.facts.sync_status !== 'synced') return ['synced'];
  return [...new Set(finding.problems.flatMap(({ code }) => unmetWith.get(code) ?? []))];
}

export const isServing = (view: DaemonView): boolean => unmetBy(view).length === 0;

/** `kubo` is that of the same node. An ipfs-cluster daemon can pin nothing without it. */
export function readinessOf(daemon: DaemonView, kubo: DaemonView): Answer<'DaemonReadiness'> {
  const needsKubo = daemon.type.startsWith('ipfs_cluster_') && kubo.mode !== 'off';
  const unmet = [...unmetBy(daemon), ...(needsKubo && unmetBy(kubo).length > 0 ? ['kubo'] : [])];
  return { ready: unmet.length === 0, unmet };
}

/**
 * A balancer should also avoid a slow daemon, and a Lotus whose chain is yet to be compared. For
 * the fleet's restarts, those still serve.
 */
export function balancerReadinessOf(
  daemon: DaemonView,
  kubo: DaemonView,
  isChainCompared: boolean,
): Answer<'DaemonReadiness'> {
  const { unmet } = readinessOf(daemon, kubo);
  if (daemon.type === 'lotus' && unmet.length === 0 && !isChainCompared)
    return { ready: false, unmet: ['chain'] };
  const used = daemon.type.startsWith('ipfs_cluster_') ? [daemon, kubo] : [daemon];
  const isSlow = used.some(({ finding }) => finding?.problems.some(({ code }) => code === slow));
  return isSlow && unmet.length === 0
    ? { ready: false, unmet: ['fast'] }
    : { ready: unmet.length === 0, unmet };
}
