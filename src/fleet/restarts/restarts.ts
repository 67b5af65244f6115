/**
 * The one entry for planned restarts of this node's daemons. A restart takes a turn: it asks what
 * `safe-to-stop` asks, takes the stop reservation, and holds that until the daemon serves again.
 * A daemon that does not serve needs no turn, and the supervisor restarts a dead one by itself.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { spanOf } from '#base/words.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import { type DaemonView, outdated } from '#daemons/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { readinessOf } from '#daemons/readiness.ts';
import type { Operations } from '../operations/api.ts';
import { isBack, type TurnFacts, turnMsMax, waitsFor } from './rules/turn.ts';

const pollMs: Ms = 200;
const retryMs: Ms = 2000;
const restartMsMax: Ms = 60_000;
/** A request that comes this long after the last refusal begins a new wait. */
const waitGapMs: Ms = 30_000;

export interface RestartsDeps {
  readonly daemons: () => Pick<Daemons, 'one'>;
  readonly operations: () => Pick<Operations, 'inTurn'>;
  readonly kuboIsStore: boolean;
  readonly unknownCopies: () => TurnFacts['unknownCopies'];
  readonly nowMs: () => Ms;
  /** Resolves early when the agent stops. */
  readonly pause: (ms: Ms) => Promise<void>;
  readonly isStopping: () => boolean;
  readonly event: EmitEvent;
}

export interface PlannedRestart {
  readonly reason: string;
  /** Refuses to take down the last such daemon that serves, if the fleet has others. */
  readonly sparesLast?: boolean;
  /** Takes the daemon down and starts it again. @default a plain restart */
  readonly whileDown?: () => Promise<void>;
  /** Called after each refusal, and throws to give up. Without it, a refusal throws `conflict`. */
  readonly whileWaiting?: (why: string) => void;
}

export interface Restarts {
  /** Resolves when the restart is done. If the daemon is not back by then, the turn goes on. */
  inTurn(type: DaemonType, restart: PlannedRestart): Promise<void>;
  /** Whether the daemon serves again. `afterMs` is the time since its restart. */
  isBack(type: DaemonType, afterMs: Ms): boolean;
  /** The daemons that have outlasted their turn, and still don't serve. */
  findings(): Finding[];
}

interface Wait {
  readonly sinceMs: Ms;
  readonly refusedMs: Ms;
  readonly why: string;
}

/** One failed probe does not show that a daemon has stopped serving. */
const asLastAnswered = (view: DaemonView): DaemonView => ({ ...view, checkError: null });

export function createRestarts(deps: RestartsDeps): Restarts {
  const { nowMs } = deps;
  const waits = new Map<DaemonType, Wait>();
  /** The reason of each restart that has outlasted its turn. */
  const overdue = new Map<DaemonType, string>();
  const viewOf = (type: DaemonType): DaemonView => deps.daemons().one(type).view();

  function needsTurn(type: DaemonType): boolean {
    const view = asLastAnswered(viewOf(type));
    const hasWrongKubo = view.finding?.problems.some(({ code }) => code === outdated);
    return !hasWrongKubo && readinessOf(view, asLastAnswered(viewOf('ipfs'))).ready;
  }

  function isBackAfter(type: DaemonType, afterMs: Ms): boolean {
    const view = viewOf(type);
    const { unmet } = readinessOf(view, viewOf('ipfs'));
    return isBack({ unmet, isStoppedOnPurpose: view.desired === 'stopped', afterMs });
  }

  async function restartPlainly(type: DaemonType, reason: string): Promise<void> {
    deps.event('daemon-renewed', { daemon: type, reason });
    await deps.daemons().one(type).ask('restart', { force: true, timeoutMs: restartMsMax, reason });
  }

  async function holdUntilBack(type: DaemonType, reason: string): Promise<void> {
    const sinceMs = nowMs();
    while (!deps.isStopping() && !isBackAfter(type, nowMs() - sinceMs)) {
      if (nowMs() - sinceMs >= turnMsMax) {
        overdue.set(type, reason);
        return;
      }
      await deps.pause(pollMs);
    }
  }

  function waitOf(type: DaemonType): Wait | null {
    const wait = waits.get(type);
    return wait !== undefined && nowMs() - wait.refusedMs < waitGapMs ? wait : null;
  }

  function noteRefusal(type: DaemonType, why: string): void {
    const before = waitOf(type);
    waits.set(type, { sinceMs: before?.sinceMs ?? nowMs(), refusedMs: nowMs(), why });
    if (why !== before?.why) deps.event('daemon-waits', { daemon: type, what: `its turn: ${why}` });
  }

  /** Returns why the turn was refused, or null once `work` is done. Throws what that throws. */
  async function tryTurn(
    type: DaemonType,
    { reason, sparesLast = false }: PlannedRestart,
    work: () => Promise<void>,
  ): Promise<string | null> {
    const factsNow = (): TurnFacts => ({
      holdsCopies: type === 'ipfs' && deps.kuboIsStore,
      unknownCopies: deps.unknownCopies(),
      sparesLast,
      waitedMs: nowMs() - (waitOf(type)?.sinceMs ?? nowMs()),
    });
    const notBack = Promise.withResolvers<null>();
    let done: Promise<void> | undefined;
    async function hold(): Promise<void> {
      waits.delete(type);
      done = work();
      await Promise.allSettled([done]);
      if (!isBackAfter(type, 0)) notBack.resolve(null);
      await holdUntilBack(type, reason);
    }
    const question = {
      daemon: type,
      waitsFor: (code: string): boolean => waitsFor(code, factsNow()),
    };
    const turn = deps.operations().inTurn(question, hold);
    const refusal = await Promise.race([turn, notBack.promise]);
    await done;
    return refusal;
  }

  async function inTurn(type: DaemonType, restart: PlannedRestart): Promise<void> {
    const { reason, whileWaiting, whileDown = () => restartPlainly(type, reason) } = restart;
    while (needsTurn(type)) {
      const refusal = await tryTurn(type, restart, whileDown);
      if (refusal === null) return;
      noteRefusal(type, refusal);
      if (whileWaiting === undefined) throw new AgentError('conflict', refusal);
      whileWaiting(refusal);
      await deps.pause(retryMs);
      if (deps.isStopping()) throw new AgentError('stopped', 'the agent is stopping');
    }
    await whileDown();
  }

  return {
    inTurn,
    isBack: isBackAfter,
    findings: () => {
      for (const type of overdue.keys()) if (isBackAfter(type, turnMsMax)) overdue.delete(type);
      const late = [...overdue].map(([type, why]) => `${viewOf(type).title} (${why})`);
      const detail = `a restart has taken over ${spanOf(turnMsMax)}: ${late.join(', ')}`;
      return late.length === 0 ? [] : [{ code: 'turn-overdue', detail }];
    },
  };
}
