/**
 * Leaving the lead. Proposals that wait go back to this node's desk or to whoever forwarded them;
 * reads are asked again elsewhere. The entries stay in the log and may still be committed, so
 * nobody is told that they failed.
 */

import { abandonOwn } from './forward.ts';
import { wholeAt } from './freshness.ts';
import { abandonOwnReads, parts } from './read-index.ts';
import { header, type RaftState, send } from './state.ts';
import { noteLeadershipEnded } from './takeover.ts';

/**
 * Discards the leader state; the caller changes the node's state. Pending proposals and reads go
 * back to their origin, to be sent to the next leader. Their entries stay in the log and may still
 * commit, so no proposal is reported as failed.
 */
export function releaseLeaderState(core: RaftState): void {
  const { lead } = core;
  if (!lead) return;
  core.learning.wholeAt = wholeAt(core, core.now);
  core.lead = null;
  noteLeadershipEnded(core, lead);
  const reads = new Map<string, number[]>();
  for (const { origin } of lead.reads) {
    if (origin.from === null) continue;
    const ids = reads.get(origin.from);
    if (ids) ids.push(origin.id);
    else reads.set(origin.from, [origin.id]);
  }
  for (const [to, all] of reads)
    for (const ids of parts(all))
      send(core, to, { type: 'read-reply', ...header(core), ids, index: null });
  abandonOwn(core);
  abandonOwnReads(core);
}
