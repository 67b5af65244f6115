/**
 * Reports this node's copies to the leader: a full report after a change of leader or on request,
 * then the changes, and empty reports as heartbeats. A lost report costs one period, because the
 * leader sees the gap in the sequence and asks for a full one.
 *
 * A report lists only the exceptions. A leader of release 0.1.0 needs every copy instead, so a full
 * report begins with an empty part, whose answer tells which kind the leader takes.
 */
import type { CidText, EpochId, LogIndex, Ms, PeerId } from '../../base/brand.ts';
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
  readonly exceptions: () => readonly PinStatus[];
  /** The log index up to which the exceptions are complete, or null. */
  readonly through: () => LogIndex | null;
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
  /** Any copy has changed; null if it is gone. */
  copyChanged(cid: CidText, status: PinStatus | null): void;
  /** An exception has changed; null if it has ended. */
  exceptionChanged(cid: CidText, status: PinStatus | null): void;
  /** Sends the next report without waiting for the period. */
  hurry(): void;
}

type Part = Partial<Pick<Report, 'full' | 'more' | 'gone' | 'through'>> & {
  readonly pins: readonly PinStatus[];
};

export function createReporter(deps: ReporterDeps): Reporter {
  const { engine } = deps;
  const pending = new Map<CidText, PinStatus | null>();
  let seq = 0;
  let reportedTo: PeerId | null = null;
  /** What the current leader gets; null until it has answered. */
  let listing: 'exceptions' | 'all' | null = null;
  let sentThrough: LogIndex | null = null;
  let hurried = false;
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
          hurried || (pending.size > 0 && reportedTo !== null)
            ? gatherMs
            : reportPeriodMs(deps.members()),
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

  async function deliver(leader: PeerId, part: Part): Promise<ReportAnswer> {
    seq += 1;
    const answer = await deps.deliver(leader, {
      full: false,
      more: false,
      gone: [],
      ...part,
      pins: part.pins.map((status) => ({ ...status })),
      seq,
      usage: await engine.usage(),
      epoch: deps.epoch(),
      incarnation: deps.incarnation,
      holdsContent: deps.holdsContent(),
    });
    deps.onAnswer(answer);
    return answer;
  }

  async function* exceptionParts(): AsyncGenerator<Part> {
    const all = deps.exceptions();
    sentThrough = deps.through();
    let at = 0;
    for (; at + reportPinsMax < all.length; at += reportPinsMax)
      yield { pins: all.slice(at, at + reportPinsMax), more: true, through: null };
    yield { pins: all.slice(at), through: sentThrough };
  }

  async function* allParts(): AsyncGenerator<Part> {
    for (let after: CidText | null = null, more = true; more; ) {
      const pins: PinStatus[] = await engine.pins(after, reportPinsMax);
      more = pins.length === reportPinsMax;
      after = pins.at(-1)?.cid ?? null;
      yield { pins, more };
    }
  }

  async function sendAll(leader: PeerId): Promise<void> {
    const mustLead = (answer: ReportAnswer): ReportAnswer => {
      if (answer.leads) return answer;
      throw new AgentError('not-leader', `${leader} does not lead any more`);
    };
    const { byException } = mustLead(await deliver(leader, { pins: [], full: true, more: true }));
    listing = byException ? 'exceptions' : 'all';
    for await (const part of byException ? exceptionParts() : allParts())
      if (mustLead(await deliver(leader, part)).resend) return;
    reportedTo = leader;
  }

  async function sendChanges(leader: PeerId): Promise<void> {
    const batch = [...pending].slice(0, reportPinsMax);
    for (const [cid] of batch) pending.delete(cid);
    const pins = batch.flatMap(([, status]) => (status === null ? [] : [status]));
    const gone = batch.flatMap(([cid, status]) => (status === null ? [cid] : []));
    const through = deps.through();
    // A newer index would vouch for copies whose exceptions are still waiting to be sent.
    if (pending.size === 0 || through === null) sentThrough = through;
    const claim = listing === 'exceptions' && { through: sentThrough };
    const answer = await deliver(leader, { pins, gone, ...claim });
    if (!answer.leads || answer.resend) reportedTo = null;
    hurried ||= answer.resend;
  }

  async function send(): Promise<void> {
    const leader = deps.leader();
    hurried = false;
    if (leader !== null && leader === reportedTo) return sendChanges(leader);
    reportedTo = null;
    listing = null;
    pending.clear();
    if (leader !== null) await sendAll(leader);
  }

  function hurry(): void {
    if (listing === null) return;
    hurried = true;
    arm(gatherMs);
  }

  const changedIn = (kind: typeof listing) => (cid: CidText, status: PinStatus | null) => {
    if (listing !== kind) return;
    pending.set(cid, status);
    arm(gatherMs);
  };

  return {
    copyChanged: changedIn('all'),
    exceptionChanged: changedIn('exceptions'),
    hurry,
    start: () => {
      running = true;
      arm(0);
    },
    stop: async () => {
      running = false;
      if (timer !== null) clearTimeout(timer);
      await sending;
    },
    leaderChanged: () => arm(gatherMs + firstReportMs(deps.members(), Math.random())),
  };
}
