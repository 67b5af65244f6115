/**
 * Turns a daemon's view into the input of its health score: whether this role needs the daemon,
 * what the adapter found, and which phase the daemon is in. The adapters name the problems. A
 * problem without a deduction of its own counts as a failed check. Planned work costs nothing.
 */
import type { Ms } from '#base/brand.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import {
  chainProblem,
  type DaemonView,
  nonceGap,
  outdated,
  outdatedEverywhere,
  type Problem,
  presentFailureOf,
  stuck,
  waitingOf,
} from '#daemons/api.ts';
import { isSwitchingStore } from '#daemons/readiness.ts';
import type { DaemonPhase } from '#daemons/supervise/api.ts';
import type { DaemonHealth } from './monitor.ts';
import { advanceProgress, type DaemonStats, type SyncProgress } from './rules/daemon-score.ts';
import { deductions, type Finding, type ReasonCode } from './rules/score.ts';

/** Whether a node of this role should have this daemon; lotus only where it is configured. */
export function isRequired(type: DaemonType, role: Role, modes: Record<DaemonType, string>) {
  if (modes[type] === 'off') return false;
  if (type === 'ipfs' || type === 'lotus') return true;
  if (role === 'leecher' || role === 'witness') return false;
  if (type === 'ipfs_cluster_service') return true;
  return role === 'worker' && modes.ipfs_cluster_service === 'off';
}

const isPrice = (code: string): code is ReasonCode => Object.hasOwn(deductions, code);

function findingOf({ code, text }: Problem): Finding {
  const priced = `daemon-${code === stuck ? 'unwritable' : code}`;
  return isPrice(priced)
    ? { code: priced, detail: text }
    : { code: 'daemon-check-failed', detail: text };
}

/** After a planned restart, a daemon and those that need it have this long to find each other. */
const settleMs: Ms = 10_000;
/** The problems that such a restart causes. */
const passing = [
  'no-answer',
  'kubo-unreachable',
  'pins-not-listed',
  'pins-failed',
  'pins-stalled',
  'leader-disconnected',
  outdated,
];
/** The wait for a turn to restart counts as planned for this long. */
const turnMsMax: Ms = 600_000;
/** These problems need an operator once they have lasted. */
const serious = [
  'unauthorized',
  'file-limit',
  'outside-peer',
  'no-network-key',
  'kubo-unreachable',
  'pins-failed',
  'leader-disconnected',
  outdated,
  outdatedEverywhere,
  nonceGap,
];
const lastingMs: Ms = 30_000;
/** By default, a follower hears a peer every 15 s, and misses it only after 30 s. */
const externalAloneMs: Ms = 18_000;
const remedies = new Map([
  [nonceGap, 'send a message with that nonce; see `lotus mpool pending --local`'],
  ['kubo-unreachable', 'a managed kubo has a port only with daemons.ipfs.auth: none'],
  ['leader-disconnected', 'check that one runs, the swarm port and the secret'],
  [
    'pins-failed',
    '`ipfs-cluster-ctl recover --local` there retries at once, after `bellwether daemon env`; ' +
      'remove a pin that nobody can fetch',
  ],
]);

const isHalted = ({ finding }: DaemonView): boolean =>
  finding?.problems.some(({ code }) => code === chainProblem('halted')) ?? false;

/** A fault that all members share must not move the lead, and neither must a renewal. */
const isFree = ({ code }: Problem, { renewal }: DaemonView): boolean =>
  code === chainProblem('halted') ||
  code === chainProblem('disputed') ||
  (code === 'behind' && renewal?.step === 'syncing');

function problemsOf(view: DaemonView): Problem[] {
  const { state, finding, checkError } = view;
  if (state !== 'running') return [];
  const silence = checkError === null ? [] : [{ code: 'no-answer', text: checkError }];
  return [...(finding?.problems ?? []), ...silence].filter((one) => !isFree(one, view));
}

function findingsAfter(forMs: Ms, problem: Problem, view: DaemonView): Finding[] {
  const { code, text: detail } = problem;
  const waits = waitingOf(view) !== null;
  if (code === outdatedEverywhere && (view.held === null || waits) && forMs < turnMsMax)
    return [{ code: 'daemon-restarting', detail: `it waits for its turn: ${detail}` }];
  const isAlone = code === 'leader-disconnected';
  const afterMs = isAlone && view.mode === 'external' ? externalAloneMs : lastingMs;
  // A user's message says nothing about the node, so it costs no points.
  const priced = code === nonceGap ? [] : [findingOf(problem)];
  if (forMs < afterMs || !serious.includes(code) || waits) return priced;
  const remedy = remedies.get(code);
  return [
    ...priced,
    { code: 'daemon-problem-lasts', detail: remedy ? `${detail}; ${remedy}` : detail },
  ];
}

function stateOf(view: DaemonView): Pick<DaemonStats, 'state' | 'start' | 'detail'> {
  const { state, plannedRestart, alertSince, checkError } = view;
  // Members of every release take a daemon that starts for no incident.
  if (plannedRestart) return { state: 'starting', start: 'planned', detail: plannedRestart.reason };
  if (isSwitchingStore(view) && alertSince === null)
    return { state: 'starting', start: 'planned', detail: 'its chain store is being renewed' };
  // The cause says more than the stop, which is already the cure.
  const hung = view.lastFailure?.cause === 'unresponsive' && checkError?.includes('no answer');
  return {
    state: state === 'stopping' && hung ? 'unresponsive' : state,
    start: state === 'starting' && alertSince !== null ? 'retry' : null,
    detail: waitingOf(view) ?? presentFailureOf(view)?.detail ?? checkError ?? `it is ${state}`,
  };
}

const phases: readonly DaemonPhase[] = ['idle', 'downloading', 'following'];

export interface DaemonEvaluator {
  /** In the order of the views. */
  judge(views: readonly DaemonView[], role: Role, nowMs: Ms): DaemonHealth[];
}

/** Remembers when each daemon's progress last moved, its problems began and it was restarted. */
export function createDaemonEvaluator(): DaemonEvaluator {
  const progresses = new Map<DaemonType, SyncProgress>();
  const problemsSinceMs = new Map<DaemonType, ReadonlyMap<string, Ms>>();
  const settledAtMs = new Map<DaemonType, Ms>();

  function findingsOf(view: DaemonView, nowMs: Ms): Finding[] {
    const { type } = view;
    if (view.plannedRestart) settledAtMs.set(type, nowMs + settleMs);
    else if (view.state !== 'running') settledAtMs.delete(type);
    const settles = (one: DaemonType): boolean => nowMs < (settledAtMs.get(one) ?? nowMs);
    const isExcused = settles(type) || (type.startsWith('ipfs_cluster_') && settles('ipfs'));
    const problems = problemsOf(view).filter(({ code }) => !isExcused || !passing.includes(code));
    const before = problemsSinceMs.get(type);
    const sinceMs = ({ code }: Problem): Ms => before?.get(code) ?? nowMs;
    problemsSinceMs.set(type, new Map(problems.map((one) => [one.code, sinceMs(one)])));
    const findings = problems.flatMap((one) => findingsAfter(nowMs - sinceMs(one), one, view));
    if (settles(type))
      findings.push({ code: 'daemon-restarting', detail: 'it has just restarted' });
    return findings;
  }

  function progressOf(view: DaemonView, nowMs: Ms): SyncProgress | null {
    const { finding, type } = view;
    const phase = phases.find((one) => one === finding?.facts.phase);
    if (
      finding?.progress == null ||
      phase === undefined ||
      view.state !== 'running' ||
      isHalted(view)
    ) {
      progresses.delete(type);
      return null;
    }
    const next = advanceProgress(
      progresses.get(type) ?? null,
      { phase, value: finding.progress },
      nowMs,
    );
    progresses.set(type, next);
    return next;
  }

  return {
    judge: (views, role, nowMs) => {
      const modes = Object.fromEntries(views.map(({ type, mode }) => [type, mode])) as Record<
        DaemonType,
        string
      >;
      return views
        .filter(({ mode }) => mode !== 'off')
        .map((view) => {
          const { type, mode, finding } = view;
          return {
            mode,
            version: finding?.version ?? null,
            judged: view.desired === 'started' || mode === 'external',
            facts: {
              type,
              ...stateOf(view),
              required: isRequired(type, role, modes),
              progress: progressOf(view, nowMs),
              findings: findingsOf(view, nowMs),
            },
          };
        });
    },
  };
}
