/**
 * The leader's commit index. A leader counts replicas only for entries of its own term, and counts
 * itself only for durable entries.
 */
import { assert } from '#base/assert.ts';
import { beat } from './heartbeats.ts';
import type { LeaderState } from './leader-state.ts';
import { reached } from './quorum.ts';
import { noteCommitted } from './replicate.ts';
import { advanceCommit, type RaftState } from './state.ts';

/** Commits what a majority (of each half) holds durably, if it is of this term. */
export function commitAsLeader(core: RaftState, lead: LeaderState): boolean {
  const index = reached(core.log.configuration, (peer) =>
    peer === core.id ? core.log.durable : (lead.progress.get(peer)?.match ?? 0),
  );
  if (index <= core.commit || core.log.termAt(index) !== core.hard.term) return false;
  for (let i = core.commit + 1; i <= index; i += 1) {
    const size = (core.log.get(i)?.data.length ?? 0) + 64;
    if (i >= lead.termStart) lead.uncommittedBytes -= size;
  }
  assert(index >= lead.termStart, 'a leader counts replicas only for its own entries');
  advanceCommit(core, index);
  lead.dirty = true;
  noteCommitted(core, lead);
  if (!lead.committedOwn) {
    lead.committedOwn = true;
    core.election.mayVeto = true;
    beat(core, lead);
  }
  return true;
}
