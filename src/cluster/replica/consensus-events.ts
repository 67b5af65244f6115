/**
 * Turns the consensus core's events into metrics, event-log entries and one replicated entry: the
 * winner's ballot, at most one per term. Repeated ballots of a node without a majority are
 * throttled, so that they don't push their cause out of the event history.
 */
import { LRUCache } from 'lru-cache';
import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { machineMonoMs } from '#base/system/system-clock.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { ConsensusEvent } from '../consensus/api.ts';
import type { EventLog } from '../telemetry/event-log.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import { failoverFirstMs } from './leadership.ts';
import type { Directory } from './peer-directory.ts';

/** At most this many events of one kind are logged per `sameMs`. */
const sameMax = 3;
const sameMs = 600_000;
const kindsMax = 256;

export interface ConsensusEventSinkDeps {
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  readonly events: EventLog;
  /** Proposes without waiting. A failure is reported as an event. */
  readonly propose: (command: Command) => void;
}

/**
 * Throttles repeats. A node without a majority, or cut off from the leader, may campaign up to
 * thirty times a second for days.
 */
function createRepeats(clock: Clock): (kind: readonly unknown[]) => boolean {
  const logged = new LRUCache<string, { count: number; atMs: number }>({ max: kindsMax });
  return (parts) => {
    const kind = JSON.stringify(parts);
    const atMs = clock.now().monoMs;
    const last = logged.get(kind);
    const count = last !== undefined && atMs - last.atMs < sameMs ? last.count : 0;
    if (count >= sameMax) return false;
    logged.set(kind, { count: count + 1, atMs });
    return true;
  };
}

export function createConsensusEventSink(
  deps: ConsensusEventSinkDeps,
): (event: ConsensusEvent, directory: Directory) => void {
  const { clock, metrics, events } = deps;
  const isNews = createRepeats(clock);
  let linkGoneMs = Number.NEGATIVE_INFINITY;
  let membersBefore: ReadonlySet<PeerId> = new Set();

  return (event, directory) => {
    const nameOf = (peer: PeerId): string => directory.nameOf(peer);
    const refused = (peerId: PeerId, code: string, detail: string): void =>
      events.append('message-refused', { node: nameOf(peerId), peerId, code, detail });
    switch (event.type) {
      case 'state-changed': {
        metrics.count('elections');
        const leader = event.leader === null ? null : nameOf(event.leader);
        const { state, term, reason } = event;
        if (reason === 'leader-link-gone') linkGoneMs = clock.now().monoMs;
        if (isNews([state, term, leader, reason]))
          events.append('state-changed', { state, term, leader, reason });
        return;
      }
      case 'acting-changed': {
        const { acting, term, reason } = event;
        // Processes of one machine share this clock, so their intervals can be compared.
        const machineMs = machineMonoMs() - clock.now().monoMs + event.atMs;
        events.append('acting-changed', { acting, term, reason, machineMs });
        return;
      }
      case 'configuration-changed': {
        const { members, voters, outgoing } = event.configuration;
        events.append('configuration-changed', {
          index: event.index,
          members: members.map((member) => member.name),
          voters: voters.map(nameOf),
          outgoing: outgoing?.map(nameOf) ?? null,
        });
        // A new node replays the joins before its own, which are no news.
        if (membersBefore.has(directory.self))
          for (const { name, peerId: peer, role } of members)
            if (!membersBefore.has(peer)) events.append('member-joined', { name, peer, role });
        membersBefore = new Set(members.map(({ peerId }) => peerId));
        return;
      }
      case 'refused-message':
        refused(event.from, event.code, event.detail);
        return;
      case 'log-went-backwards': {
        const { peer, lost } = event;
        events.append('log-went-backwards', { name: nameOf(peer), peer, lost });
        return;
      }
      case 'corruption':
        events.append('corruption', { detail: event.detail });
        return;
      case 'takeover':
        events.append('takeover', { ...event, from: nameOf(event.from), to: nameOf(event.to) });
        return;
      case 'resigned': {
        const { term, reason, to } = event;
        events.append('resigned', { term, reason, to: to === null ? null : nameOf(to) });
        return;
      }
      case 'degraded':
        events.append('leader-degraded', { term: event.term, reason: event.reason });
        return;
      case 'not-a-member':
        refused(event.from, event.type, 'pull');
        return;
      case 'ballot': {
        const { ballot } = event;
        const { won, term, kind, linksClosed, answers } = ballot;
        if (won || isNews(['ballot', term, kind, linksClosed, answers]))
          events.append('ballot', { ...ballot });
        if (!won || kind !== 'vote' || ballot.candidate !== directory.self) return;
        const put = (): void => deps.propose({ type: 'ballot.put', ballot: { ...ballot } });
        const waitMs = linkGoneMs + failoverFirstMs - clock.now().monoMs;
        if (waitMs > 0) setTimeout(put, waitMs).unref();
        else put();
        return;
      }
    }
  };
}
