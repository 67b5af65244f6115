/**
 * Serves fetch requests. A request for committed entries is answered immediately, or parked until
 * there are new entries (a long poll). A candidate's request for the log suffix is answered
 * immediately.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Fetch } from '#base/wire/cluster/consensus-message.ts';
import { staleMs } from './freshness.ts';
import { appendBytesMax, appendEntriesMax } from './progress.ts';
import { isMember } from './quorum.ts';
import type { RaftState } from './state.ts';
import { answerSuffix, nothing, replyTo } from './suffix.ts';

/** Maximum number of parked requests on one replica. */
const parkedMax = 256;
/** A replica without new entries answers after this many heartbeats. */
export const parkHeartbeats = 8;

export interface Asked {
  readonly from: PeerId;
  readonly message: Fetch;
}

export interface Parked {
  readonly message: Fetch;
  readonly arrivedMs: Ms;
  readonly untilMs: Ms;
}

export function onFetch(core: RaftState, from: PeerId, message: Fetch): void {
  if (core.broken) return;
  if (isMember(core.log.configuration, from))
    core.learner.asked.set(`${message.purpose} ${from}`, { from, message });
  else replyTo(core, from, message, { ...nothing(core), code: 'not-member' });
}

/** Answers only each member's newest request; a correct member never has several in flight. */
export function answerAsked(core: RaftState): void {
  const { asked } = core.learner;
  for (const { from, message } of asked.values())
    if (message.purpose === 'suffix') answerSuffix(core, from, message);
    else answerPuller(core, from, message);
  asked.clear();
}

function answerPuller(core: RaftState, from: PeerId, message: Fetch): void {
  if (core.commit > message.commit || core.learner.parked.size >= parkedMax) {
    answerLearner(core, from, message, core.now.monoMs);
    return;
  }
  const untilMs = core.now.monoMs + parkHeartbeats * core.options.timing.heartbeatMs;
  core.learner.parked.set(from, { message, arrivedMs: core.now.monoMs, untilMs });
}

function answerLearner(core: RaftState, from: PeerId, message: Fetch, arrivedMs: Ms): void {
  const { log } = core;
  const ageMs = staleMs(core, core.now);
  const commitAfterMs = ageMs === null ? null : core.now.monoMs - ageMs - arrivedMs;
  const prevIndex = message.commit;
  const prevTerm = log.termAt(prevIndex);
  const prevHash = log.hashAt(prevIndex);
  if (prevTerm === null || prevHash === null) {
    const code = prevIndex < log.base.index ? 'compacted' : 'behind';
    replyTo(core, from, message, { ...nothing(core), code, commitAfterMs });
    return;
  }
  const entries =
    core.commit > prevIndex
      ? log.slice(prevIndex + 1, core.commit, appendEntriesMax, appendBytesMax)
      : [];
  replyTo(core, from, message, {
    code: 'ok',
    prevIndex,
    prevTerm,
    prevHash,
    entries,
    commitAfterMs,
  });
}

/** Answers parked requests when there are new entries or their wait has expired. */
export function releaseParked(core: RaftState): void {
  const { learner } = core;
  if (learner.parked.size === 0) return;
  const news = core.commit > learner.parkedCommit;
  learner.parkedCommit = core.commit;
  for (const [from, { message, arrivedMs, untilMs }] of learner.parked) {
    const due = core.now.monoMs >= untilMs || (news && core.commit > message.commit);
    if (!due) continue;
    learner.parked.delete(from);
    answerLearner(core, from, message, arrivedMs);
  }
}
