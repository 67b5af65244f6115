/**
 * Lets a candidate that was refused for its outdated log fetch the missing suffix from the refuser
 * and campaign again. suffix-reply.ts installs what arrives.
 */
import type { LogIndex, PeerId, Term } from '#base/brand.ts';
import type { Fetch, FetchReply } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { blockEntriesMax } from '#base/wire/cluster/entry-block.ts';
import { appendBytesMax, appendEntriesMax } from './progress.ts';
import { header, type RaftState, send } from './state.ts';

/** The largest reply. A reply exceeds the usual page until it is ahead of the requester's log. */
const suffixBytesMax = 4 * 1024 * 1024;

interface LogEnd {
  readonly lastTerm: Term;
  readonly lastIndex: LogIndex;
}

export function askSuffix(core: RaftState, from: PeerId, refuser: LogEnd): void {
  const { election, log, now } = core;
  if (!log.isBehind(refuser.lastTerm, refuser.lastIndex)) return;
  // A request that got no answer is given up after an election timeout.
  const waitMs = core.options.timing.electionMsMin;
  if (election.suffix && now.monoMs - election.suffix.sentMs < waitMs) return;
  election.fetchId += 1;
  const id = election.fetchId;
  const { term } = core.hard;
  election.suffix = { id, from, term, end: log.lastHash, sentMs: now.monoMs };
  send(core, from, {
    type: 'fetch',
    ...header(core),
    id,
    purpose: 'suffix',
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    commit: core.commit,
  });
}

/** An index at which both logs agree: the requester's last if we hold it, else its commit index. */
function commonPoint(core: RaftState, message: Fetch): LogIndex | null {
  const { log } = core;
  if (log.termAt(message.lastIndex) === message.lastTerm) return message.lastIndex;
  return log.termAt(message.commit) === null ? null : message.commit;
}

export function answerSuffix(core: RaftState, from: PeerId, message: Fetch): void {
  const { log } = core;
  if (log.covers(message.lastTerm, message.lastIndex)) {
    replyTo(core, from, message, { ...nothing(core), code: 'behind' });
    return;
  }
  const prevIndex = commonPoint(core, message);
  if (prevIndex === null) {
    replyTo(core, from, message, { ...nothing(core), code: 'compacted' });
    return;
  }
  const entries = log.slice(prevIndex + 1, log.lastIndex, appendEntriesMax, appendBytesMax);
  const ahead = (entry: Entry): boolean =>
    entry.term > message.lastTerm ||
    (entry.term === message.lastTerm && entry.index > message.lastIndex);
  let bytes = 0;
  while (bytes < suffixBytesMax && entries.length + appendEntriesMax <= blockEntriesMax) {
    const last = entries.at(-1);
    if (!last || ahead(last) || last.index >= log.lastIndex) break;
    const more = log.slice(last.index + 1, log.lastIndex, appendEntriesMax, appendBytesMax);
    entries.push(...more);
    for (const entry of more) bytes += entry.data.length + 64;
  }
  replyTo(core, from, message, {
    code: 'ok',
    prevIndex,
    prevTerm: log.termAt(prevIndex) ?? 0,
    prevHash: log.hashAt(prevIndex) ?? log.base.hash,
    entries,
  });
}

type Found = Pick<
  FetchReply,
  'commitAfterMs' | 'code' | 'prevIndex' | 'prevTerm' | 'prevHash' | 'entries'
>;

/** An answer without entries. */
export const nothing = (core: RaftState): Omit<Found, 'code'> => ({
  prevIndex: 0,
  prevTerm: 0,
  prevHash: core.log.base.hash,
  entries: [],
});

export function replyTo(core: RaftState, to: PeerId, message: Fetch, found: Found): void {
  send(core, to, {
    type: 'fetch-reply',
    ...header(core),
    ...found,
    id: message.id,
    purpose: message.purpose,
    commit: core.commit,
    leader: core.leader,
    silentMs: core.lead ? 0 : core.now.monoMs - core.election.spokeMs,
  });
}
