/**
 * Restarts daemons whose launch configuration is out of date: a new kubo address, a rotated key or
 * a change of trust or of settings. It also restarts a kubo that is stuck after a full disk.
 *
 * It is level-triggered: a daemon restarts once its reason has lasted over several rounds, and asks
 * for its turn in each round from then on. Like every automatic action, it waits while healing is
 * suspended.
 */
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import {
  type DaemonView,
  outdated,
  outdatedEverywhere,
  type Problem,
  stuck,
} from '#daemons/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Restarts } from '../restarts/restarts.ts';

/** Longer than a daemon that was just started takes to find what it needs. */
const outdatedMsMax: Ms = 10_000;

export interface RollingRestartDeps {
  readonly daemons: () => Pick<Daemons, 'one' | 'views'>;
  readonly restarts: Pick<Restarts, 'inTurn'>;
  readonly nowMs: () => Ms;
  /** If a restart did not help, the daemon is not restarted for that reason again this soon. */
  readonly coolDownMs: Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface RollingRestart {
  /** Whether the condition `what` has held for `forMs`. */
  lasted(what: string, is: boolean, forMs: Ms): boolean;
  /** Requests a restart for this machine's turn. Repeat it in every round. */
  want(type: DaemonType, reason: string): void;
  /** Checks for daemons whose probe reports that only a restart helps. */
  check(): void;
  /** Asks for the turns of the requested daemons, and does not wait for them. */
  restartDue(): void;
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
    const isBusy = restarting.has(type) || restarting.has('ipfs');
    return mode === 'managed' && state === 'running' && held === null && !isBusy;
  }

  async function renew(type: DaemonType, reason: string): Promise<void> {
    const problem = curableIn(deps.daemons().one(type).view());
    restarting.add(type);
    try {
      await deps.restarts.inTurn(type, { reason });
      if (problem !== undefined) renewed.set(type, { atMs: deps.nowMs(), code: problem.code });
      for (const what of sinceMs.keys()) if (what.startsWith(`${type} `)) sinceMs.delete(what);
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'conflict')
        deps.onFailure(`${type} was not restarted`, thrown);
    } finally {
      restarting.delete(type);
    }
  }

  function consider(view: DaemonView): void {
    const { type } = view;
    const problem = curableIn(view);
    const isLasting = lasted(`${type} ${outdated}`, problem !== undefined, outdatedMsMax);
    const last = renewed.get(type);
    // The restart has helped, so a second rotation does not wait for the cool-down.
    const isCured = problem === undefined && view.state === 'running' && view.finding !== null;
    if (isCured && last?.code === outdatedEverywhere) renewed.delete(type);
    if (problem === undefined || !isLasting) return;
    const lastMs = last?.code === problem.code ? last.atMs : Number.NEGATIVE_INFINITY;
    if (deps.nowMs() - lastMs >= deps.coolDownMs) wanted.set(type, problem.text);
  }

  /** kubo comes first, because the others need it. */
  async function renewAll(due: ReadonlyMap<DaemonType, string>): Promise<void> {
    for (const { type, pid } of deps.daemons().views()) {
      const reason = due.get(type);
      const isSame = deps.daemons().one(type).view().pid === pid;
      if (reason !== undefined && isSame && mayRenew(type)) await renew(type, reason);
    }
  }

  return {
    lasted,
    restartDue: () => {
      void renewAll(new Map(wanted));
      wanted.clear();
    },
    want: (type, reason) => wanted.set(type, reason),
    check: () => {
      for (const view of deps.daemons().views()) consider(view);
    },
  };
}
