/**
 * Reports this node's copies to the leader: a full report after a change of leader or on request,
 * then the changes, and empty reports as heartbeats. A lost report costs one period, because the
 * leader sees the gap in the sequence and asks for a full one.
 */
import type { CidText, EpochId, Ms, PeerId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { ContentEngine, PinStatus } from '../../content/api.ts';
import { type Report, type ReportAnswer, reportPinsMax } from '../../wire/node-message.ts';
import { firstReportMs, reportPeriodMs } from '../leader/node-views.ts';

/** Changes within this time go in one report. */
const gatherMs = 40;
/** After a report that did not arrive: the leader may be just starting. */
const retryMs = 250;

export interface ReporterDeps {
  readonly engine: ContentEngine;
  readonly incarnation: number;
  /** Whether copies may be placed here (a leecher holds content only for itself). */
  readonly holdsContent: () => boolean;
  readonly epoch: () => EpochId;
  /** The leader to report to; null if there is none, or if this node has stopped taking part. */
  readonly leader: () => PeerId | null;
  /** The number of members. The more there are, the rarer the heartbeats. */
  readonly members: () => number;
  /** Sends to the leader, which may be this node. */
  readonly deliver: (leader: PeerId, report: Report) => Promise<ReportAnswer>;
  readonly onAnswer: (answer: ReportAnswer) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Reporter {
  start(): void;
  stop(): Promise<void>;
  leaderChanged(): void;
  changed(copy: PinStatus): void;
  gone(cid: CidText): void;
}

export function createReporter(deps: ReporterDeps): Reporter {
  const { engine } = deps;
  const pending = new Map<CidText, PinStatus | null>();
  let seq = 0;
  let reportedTo: PeerId | null = null;
  let timer: NodeJS.Timeout | null = null;
  let timerAtMs = 0;
  let sending: Promise<void> | null = null;
  let running = false;

  function arm(afterMs: Ms): void {
    if (!running) return;
    const atMs = performance.now() + afterMs;
    if (timer !== null && timerAtMs <= atMs) return;
    if (timer !== null) clearTimeout(timer);
    timerAtMs = atMs;
    timer = setTimeout(() => {
      timer = null;
      sending ??= send()
        .then(() =>
          pending.size > 0 && reportedTo !== null ? gatherMs : reportPeriodMs(deps.members()),
        )
        .catch((error: unknown) => {
          reportedTo = null;
          deps.onFailure('the report did not reach the leader', error);
          return retryMs;
        })
        .then((pauseMs) => {
          sending = null;
          arm(pauseMs);
        });
    }, afterMs);
  }

  async function part(
    statuses: PinStatus[],
    gone: CidText[],
    full: boolean,
    more: boolean,
  ): Promise<Report> {
    const pins = statuses.map((status) => ({ ...status }));
    seq += 1;
    const usage = await engine.usage();
    const { incarnation } = deps;
    const holdsContent = deps.holdsContent();
    const epoch = deps.epoch();
    return { epoch, incarnation, seq, full, more, pins, gone, usage, holdsContent };
  }

  async function sendAll(leader: PeerId): Promise<void> {
    pending.clear();
    let after: CidText | null = null;
    let more = true;
    while (more) {
      const pins: PinStatus[] = await engine.pins(after, reportPinsMax);
      more = pins.length === reportPinsMax;
      const report = await part(pins, [], after === null, more);
      after = pins.at(-1)?.cid ?? after;
      const answer = await deps.deliver(leader, report);
      deps.onAnswer(answer);
      if (!answer.leads) throw new AgentError('not-leader', `${leader} does not lead any more`);
      if (answer.resend) return;
    }
    reportedTo = leader;
  }

  async function sendChanges(leader: PeerId): Promise<void> {
    const batch = [...pending].slice(0, reportPinsMax);
    for (const [cid] of batch) pending.delete(cid);
    const pins = batch.flatMap(([, status]) => (status === null ? [] : [status]));
    const gone = batch.flatMap(([cid, status]) => (status === null ? [cid] : []));
    const answer = await deps.deliver(leader, await part(pins, gone, false, false));
    deps.onAnswer(answer);
    if (!answer.leads || answer.resend) {
      reportedTo = null;
      if (answer.resend) arm(gatherMs);
    }
  }

  async function send(): Promise<void> {
    const leader = deps.leader();
    if (leader === null) {
      reportedTo = null;
      return;
    }
    if (leader !== reportedTo) await sendAll(leader);
    else await sendChanges(leader);
  }

  function changed(copy: PinStatus): void {
    pending.set(copy.cid, copy);
    arm(gatherMs);
  }

  return {
    changed,
    start: () => {
      running = true;
      engine.onPinChange(changed);
      arm(0);
    },
    stop: async () => {
      running = false;
      if (timer !== null) clearTimeout(timer);
      await sending;
    },
    leaderChanged: () => arm(gatherMs + firstReportMs(deps.members(), Math.random())),
    gone: (cid) => {
      pending.set(cid, null);
      arm(gatherMs);
    },
  };
}
