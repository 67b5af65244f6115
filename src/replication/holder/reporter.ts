/**
 * Reports this node's copies to the leader: a full report after a change of leader or on request,
 * then the changes, and empty reports as heartbeats. A lost report costs one period, because the
 * leader sees the gap in the sequence and asks for a full one.
 *
 * A report lists only the exceptions.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type {
  CopyStatus,
  HolderState,
  Report,
  ReportAnswer,
  Unvouched,
} from '#base/wire/cluster/node-message.ts';
import { firstReportMs, reportPeriodMs } from '../machine/report-timing.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';
import type { Exceptions } from './exceptions.ts';
import type { Leases } from './leases.ts';
import type { StoreWatch } from './store-watch.ts';

/** Changes within this time go in one report. */
const gatherMs: Ms = 40;
/** After a report that did not arrive: the leader may be just starting. */
const retryMs: Ms = 250;
const failureText = 'the report did not reach the leader';
const noUsage: Report['usage'] = { bytesStored: 0, bytesFree: 0, blocks: 0 };

export interface ReporterDeps {
  readonly exceptions: Exceptions;
  readonly store: StoreWatch;
  readonly state: () => HolderState;
  readonly garbageForMs: () => Ms | null;
  readonly leases: Pick<Leases, 'offered' | 'lags' | 'lagsThrough'>;
  /** The leader has answered a report that was sent at `sentMs`. */
  readonly onReleased: (cids: readonly CidText[], sentMs: Ms) => void;
}

export interface Reporter {
  start(): void;
  leaderChanged(waitMs: Ms): void;
  /** An exception has changed; null if it has ended. */
  exceptionChanged(cid: CidText, status: CopyStatus | null): void;
  /** Sends the next report without waiting for the period. */
  hurry(): void;
}

interface Part extends Partial<Pick<Report, 'full' | 'more' | 'gone'>> {
  readonly pins: readonly CopyStatus[];
  /** Absent before the last part of a full report. */
  readonly state?: HolderState;
}

export function createReporter(context: HolderContext, deps: ReporterDeps): Reporter {
  const { runtime, limits } = context;
  const pending = new Map<CidText, CopyStatus | null>();
  const hurried = runtime.signal();
  let seq = 0;
  /** The leader that has a full report and all changes since, apart from the pending ones. */
  let reportedTo: PeerId | null = null;
  /** Whether the current leader has answered the first part of a full report. */
  let isReporting = false;
  let sentState: HolderState = { type: 'starting', forMs: 0 };
  let firstDelayMs: Ms = 0;

  function* deliver(leader: PeerId, part: Part): Procedure<ReportAnswer> {
    const { state } = part;
    const sentMs = runtime.nowMs();
    const garbageForMs = deps.garbageForMs();
    const lastStates = deps.leases.offered({ isLeft: false });
    const leftStates = deps.leases.offered({ isLeft: true });
    const lags = deps.leases.lags();
    const lagsThrough = deps.leases.lagsThrough();
    seq += 1;
    const report: Report = {
      full: false,
      more: false,
      gone: [],
      ...part,
      ...(state && { through: state.type === 'vouching' ? state.through : null }),
      pins: [...part.pins],
      seq,
      usage: deps.store.usage() ?? noUsage,
      ...(garbageForMs !== null && { garbageForMs }),
      ...(lastStates.length > 0 && { lastStates }),
      ...(leftStates.length > 0 && { leftStates }),
      ...(lags.length > 0 && { lags }),
      ...(lagsThrough !== null && { lagsThrough }),
      epoch: context.epoch(),
      incarnation: context.incarnation,
      holdsContent: context.holdsContent(),
    };
    const answer = yield* runtime.call('report', { leader, report });
    // Releases of a previous leader are not valid under the current one.
    if (leader === context.leader()) deps.onReleased(answer.released, sentMs);
    return answer;
  }

  function* deliverPart(leader: PeerId, part: Part): Procedure<ReportAnswer> {
    const answer = yield* deliver(leader, part);
    if (!answer.leads) throw new AgentError('not-leader', `${leader} does not lead any more`);
    return answer;
  }

  /**
   * The state to send. A newer index would vouch for copies whose exceptions are still pending, but
   * a withdrawal never waits.
   */
  function stateToSend(): HolderState {
    const state = deps.state();
    if (pending.size === 0) sentState = state;
    else if (state.type !== 'vouching') sentState = withoutNews(state);
    else if (sentState.type === 'vouching') sentState = { ...state, through: sentState.through };
    return sentState;
  }

  /** Vouches for no more re-hashed copies than the last report did. */
  function withoutNews({ rehashed, ...state }: Unvouched): Unvouched {
    const sent = sentState.type === 'vouching' ? undefined : sentState.rehashed;
    return sent && rehashed && sent.upTo <= rehashed.upTo ? { ...state, rehashed: sent } : state;
  }

  /** Returns whether the leader has taken all parts. */
  function* sendExceptions(leader: PeerId): Procedure<boolean> {
    const all = deps.exceptions.all();
    sentState = deps.state();
    let at = 0;
    for (; at + limits.report < all.length; at += limits.report) {
      const pins = all.slice(at, at + limits.report);
      if ((yield* deliverPart(leader, { pins, more: true })).resend) return false;
    }
    return !(yield* deliverPart(leader, { pins: all.slice(at), state: stateToSend() })).resend;
  }

  function* sendAll(leader: PeerId): Procedure {
    yield* deliverPart(leader, { pins: [], full: true, more: true });
    isReporting = true;
    if (yield* sendExceptions(leader)) reportedTo = leader;
    else hurried.raise();
  }

  function* sendChanges(leader: PeerId): Procedure {
    const batch = [...pending].slice(0, limits.report);
    for (const [cid] of batch) pending.delete(cid);
    const pins = batch.flatMap(([, status]) => status ?? []);
    const gone = batch.flatMap(([cid, status]) => (status === null ? [cid] : []));
    const answer = yield* deliver(leader, { pins, gone, state: stateToSend() });
    if (!answer.leads || answer.resend) forgetLeader();
    if (answer.resend) hurried.raise();
  }

  function forgetLeader(): void {
    reportedTo = null;
    isReporting = false;
    pending.clear();
  }

  function* send(): Procedure {
    yield* deps.store.probe();
    hurried.clear();
    const leader = context.leader();
    if (leader !== null && leader === reportedTo) return yield* sendChanges(leader);
    forgetLeader();
    if (leader !== null) yield* sendAll(leader);
  }

  function* loop(): Procedure {
    for (;;) {
      const outcome = yield* attempt(send());
      if (!outcome.ok) {
        forgetLeader();
        runtime.failure(failureText, outcome.error);
      }
      if (pending.size > 0) hurried.raise();
      const pauseMs = outcome.ok ? reportPeriodMs(context.members()) : retryMs;
      if (yield* hurried.wait(pauseMs)) yield* runtime.sleep(gatherMs + firstDelayMs);
      firstDelayMs = 0;
    }
  }

  return {
    start: () => runtime.spawn(failureText, loop()),
    exceptionChanged: (cid, status) => {
      if (!isReporting) return;
      pending.set(cid, status);
      hurried.raise();
    },
    hurry: () => {
      if (isReporting) hurried.raise();
    },
    leaderChanged: (waitMs) => {
      firstDelayMs =
        waitMs + firstReportMs(context.members(), context.prng.float(), context.holdsContent());
      hurried.raise();
    },
  };
}
