/**
 * Restarts daemons whose launch configuration is out of date: a new kubo address, a rotated key or
 * a change of trust or of settings. It also restarts a kubo that is stuck after a full disk.
 *
 * It is level-triggered: a daemon restarts once its reason has lasted over
 * several rounds. A change that affects all machines is applied to one at a time, and the next gets
 * the lock when this one's daemons run again. Like every automatic action, it waits while healing
 * is suspended.
 */
import type { Ms } from '../../base/brand.ts';
import {
  type DaemonView,
  outdated,
  outdatedEverywhere,
  type Problem,
  stuck,
} from '../../daemons/api.ts';
import type { Daemons } from '../../daemons/local-daemons.ts';
import type { DaemonType } from '../../wire/enums.ts';
import type { EmitEvent } from '../../wire/event.ts';
import type { RestartLock } from './restart-lock.ts';

const restartMsMax: Ms = 60_000;
/** Longer than a daemon that was just started takes to find what it needs. */
const outdatedMsMax: Ms = 10_000;
/** A daemon that does not come back blocks the other machines for at most this long. */
const lockMsMax: Ms = 300_000;

export interface RollingRestartDeps {
  readonly daemons: () => Pick<Daemons, 'one' | 'views'>;
  readonly lock: Pick<RestartLock, 'report'>;
  readonly nowMs: () => Ms;
  /** If a restart did not help, the daemon is not restarted for that reason again this soon. */
  readonly coolDownMs: Ms;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface RollingRestart {
  /** Whether the condition `what` has held for `forMs`. */
  lasted(what: string, is: boolean, forMs: Ms): boolean;
  /** Requests a restart for when this machine has the lock. Repeat it in every round. */
  want(type: DaemonType, reason: string): void;
  /** Checks for daemons whose probe reports that only a restart helps. */
  check(): void;
  /** Restarts the requested daemons if this machine gets the lock. */
  restartDue(): Promise<void>;
}

const curableIn = ({ finding }: DaemonView): Problem | undefined =>
  finding?.problems.find(({ code }) => [stuck, outdated, outdatedEverywhere].includes(code));

export function createRollingRestart(deps: RollingRestartDeps): RollingRestart {
  const sinceMs = new Map<string, Ms>();
  /** Kinds whose restart is under way. */
  const restarting = new Set<DaemonType>();
  /** When each daemon was last restarted for a problem, and its code. */
  const renewed = new Map<DaemonType, { readonly atMs: Ms; readonly code: string }>();
  const wanted = new Map<DaemonType, string>();
  /** Since when this machine holds the lock, and what it restarted; null if it does not. */
  let lockHeld: { readonly sinceMs: Ms; readonly types: Set<DaemonType> } | null = null;

  function lasted(what: string, is: boolean, forMs: Ms): boolean {
    if (!is) {
      sinceMs.delete(what);
      return false;
    }
    const beganMs = sinceMs.get(what) ?? deps.nowMs();
    sinceMs.set(what, beganMs);
    return deps.nowMs() - beganMs >= forMs;
  }

  function mayRenew(type: DaemonType): boolean {
    const { mode, state, held } = deps.daemons().one(type).view();
    return mode === 'managed' && state === 'running' && held === null && !restarting.has(type);
  }

  function renew(type: DaemonType, reason: string): void {
    restarting.add(type);
    const problem = curableIn(deps.daemons().one(type).view());
    if (problem !== undefined) renewed.set(type, { atMs: deps.nowMs(), code: problem.code });
    for (const what of sinceMs.keys()) if (what.startsWith(`${type} `)) sinceMs.delete(what);
    deps.event('daemon-renewed', { daemon: type, reason });
    deps
      .daemons()
      .one(type)
      .ask('restart', { force: true, timeoutMs: restartMsMax, reason })
      .catch((error: unknown) => deps.onFailure(`${type} was not restarted`, error))
      .finally(() => restarting.delete(type));
  }

  function consider(view: DaemonView): void {
    const { type } = view;
    const problem = curableIn(view);
    const isLasting = lasted(`${type} ${outdated}`, problem !== undefined, outdatedMsMax);
    if (problem === undefined || !isLasting) return;
    const last = renewed.get(type);
    const lastMs = last?.code === problem.code ? last.atMs : Number.NEGATIVE_INFINITY;
    if (deps.nowMs() - lastMs < deps.coolDownMs || !mayRenew(type)) return;
    if (problem.code === outdatedEverywhere) wanted.set(type, problem.text);
    else renew(type, problem.text);
  }

  /** Whether all restarted daemons run again, or the time is up. */
  function isDone({ sinceMs: fromMs, types }: NonNullable<typeof lockHeld>): boolean {
    if (deps.nowMs() - fromMs >= lockMsMax) return true;
    const isBack = (type: DaemonType): boolean => {
      const { state, desired } = deps.daemons().one(type).view();
      return !restarting.has(type) && (state === 'running' || desired === 'stopped');
    };
    return [...types].every(isBack);
  }

  async function restartDue(): Promise<void> {
    const due = [...wanted].filter(([type]) => mayRenew(type));
    wanted.clear();
    if (lockHeld !== null && due.length === 0 && isDone(lockHeld)) {
      lockHeld = null;
      await deps.lock.report('done');
      return;
    }
    if (lockHeld === null && due.length === 0) return;
    const isOurs = await deps.lock.report(lockHeld === null ? 'wanted' : 'begun');
    if (!isOurs) return;
    lockHeld ??= { sinceMs: deps.nowMs(), types: new Set() };
    for (const [type, reason] of due) {
      lockHeld.types.add(type);
      renew(type, reason);
    }
  }

  return {
    lasted,
    restartDue,
    want: (type, reason) => wanted.set(type, reason),
    check: () => {
      for (const view of deps.daemons().views()) consider(view);
    },
  };
}
