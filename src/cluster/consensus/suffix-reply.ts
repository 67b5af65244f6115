/**
 * Installs the suffix that a candidate has asked for (suffix.ts), and campaigns again. The reply is
 * dropped if the term, role or log changed since the request. The suffix must still be strictly
 * more up to date in the step that installs it. Fetched entries are not acknowledged; only a
 * leader's appends are.
 */
import type { PeerId } from '#base/brand.ts';
import type { FetchReply } from '#base/wire/cluster/consensus-message.ts';
import { enterTerm } from './advance-vote.ts';
import { startPreVote } from './election.ts';
import { acceptEntries } from './follower.ts';
import { header, type RaftState, send } from './state.ts';
import { endCampaign } from './state-changes.ts';

export function onSuffix(core: RaftState, from: PeerId, message: FetchReply): void {
  const { election, log } = core;
  const asked = election.suffix;
  if (!asked || asked.id !== message.id || asked.from !== from) return;
  election.suffix = null;
  const changed =
    core.hard.term !== asked.term || core.state !== 'candidate' || log.lastHash !== asked.end;
  if (changed || core.broken) return;
  if (message.code === 'compacted') {
    election.fetchId += 1;
    send(core, from, { type: 'snapshot-request', ...header(core), id: election.fetchId });
    return;
  }
  const last = message.entries.at(-1);
  if (message.code !== 'ok' || !last || !log.isBehind(last.term, last.index)) return;
  if (acceptEntries(core, message) !== 'ok') return;
  endCampaign(core, false);
  const term = Math.max(core.hard.term, last.term);
  if (term > core.hard.term) enterTerm(core, term, { vote: null, settled: false });
  startPreVote(core, 'log-completed');
}
