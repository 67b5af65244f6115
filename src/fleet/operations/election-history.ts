/**
 * `why`: finds the stored ballots and recounts them. Each term's winning ballot is in the catalog,
 * so every node gives the same answer. Failed ballots exist only in the candidate's recent events,
 * and are requested from it.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { timeText } from '#base/system/time-text.ts';
import { ballotSchema, type StoredBallot } from '#base/wire/cluster/ballot-record.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import {
  ballotsAnswerSchema,
  ballotsMax,
  ballotsRequest,
  ballotsSchema,
} from '#base/wire/fleet/operation-message.ts';
import type { Ballot } from '#cluster/consensus/api.ts';
import { reportOf, whyNotIn } from '#cluster/consensus/explain-election.ts';
import type { Node } from '#cluster/node/node.ts';
import { unknownMember } from '#cluster/replica/unknown-member.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { Operations } from './api.ts';

const askTimeoutMs: Ms = 2000;
const ballotWaitMs: Ms = 3000;
const ballotPollMs: Ms = 50;

export interface ElectionAccountsDeps {
  readonly node: Pick<Node, 'directory' | 'replica' | 'stores' | 'peers' | 'mesh' | 'self'>;
  /** The newest events of this node, oldest first. */
  readonly events: () => readonly AgentEvent[];
}

/** The ballots of `term` among these events, oldest first; the last ones if there are many. */
export function ballotsIn(events: readonly AgentEvent[], term: number): StoredBallot[] {
  return events
    .flatMap(({ type, data }) => {
      if (type !== 'ballot' || data.term !== term) return [];
      const parsed = ballotSchema.safeParse(data);
      return parsed.success ? [parsed.data] : [];
    })
    .slice(-ballotsMax);
}

export function createElectionAccounts(
  deps: ElectionAccountsDeps,
): Pick<Operations, 'whyLeader' | 'whyNot' | 'whyElection' | 'terms'> {
  const { directory, replica, stores, peers, mesh, self } = deps.node;

  async function winnerOf(term: number): Promise<Ballot | null> {
    const { value } = await stores.catalog.query('ballots.get', { term });
    if (value === null) return null;
    const parsed = ballotSchema.safeParse(value);
    if (!parsed.success)
      throw new AgentError('damaged', `the stored ballot of term ${term} can't be read`);
    return parsed.data;
  }

  /** A new leader is known before it has committed its ballot. */
  async function awaitedWinnerOf(term: number): Promise<Ballot | null> {
    const endMs = performance.now() + ballotWaitMs;
    for (;;) {
      const ballot = await winnerOf(term);
      if (ballot !== null || performance.now() >= endMs) return ballot;
      await sleep(ballotPollMs);
    }
  }

  function leaderNow() {
    const { leader, term } = replica.status();
    if (leader === null) throw new AgentError('no-quorum', 'nobody leads: see why election');
    return { leader, term };
  }

  peers.serve(ballotsRequest, 'member', (_from, body) => {
    const { term } = decodeNodeMessage(ballotsRequest, ballotsSchema, body);
    return encodeNodeMessage({ ballots: ballotsIn(deps.events(), term) });
  });

  /** The ballots that `peer` has of its own candidacy; null if it did not answer. */
  async function rememberedBy(peer: PeerId, term: number): Promise<StoredBallot[] | null> {
    if (peer === self) return ballotsIn(deps.events(), term);
    try {
      const body = encodeNodeMessage({ term });
      const bytes = await mesh.request(peer, ballotsRequest, body, { timeoutMs: askTimeoutMs });
      const { ballots } = decodeNodeMessage(ballotsRequest, ballotsAnswerSchema, bytes);
      // A peer may report only its own ballots.
      return ballots.filter(({ candidate }) => candidate === peer);
    } catch {
      // The peer is down, unreachable or too old for this request. The report lists it as unheard.
      return null;
    }
  }

  return {
    terms: async (limit) => {
      const { value } = await stores.catalog.query('ballots.winners', { limit });
      const { departed = [] } = directory.configuration();
      return value.map(({ term, peer, atMs }) => {
        const gone = departed.find(({ peerId }) => peerId === peer);
        return { term, leader: gone?.name ?? directory.nameOf(peer), since: timeText(atMs) };
      });
    },
    whyLeader: async () => {
      const { leader, term } = leaderNow();
      const ballot = await winnerOf(term);
      return { leader, term, election: ballot === null ? null : reportOf(ballot) };
    },
    whyNot: async (name) => {
      const member = directory.byName(name);
      if (member === null) throw unknownMember(name, directory.configuration().members);
      const { leader, term } = leaderNow();
      const ballot = await awaitedWinnerOf(term);
      if (ballot === null)
        throw new AgentError('not-found', `the ballot of term ${term} is not here yet`);
      const code = whyNotIn(ballot, member.peerId, member.leads);
      return { peer: member.peerId, term, winner: leader, code };
    },
    whyElection: async (term) => {
      const winner = await winnerOf(term);
      const candidates = directory.configuration().members.filter(({ leads }) => leads);
      const remembered = await Promise.all(
        candidates.map(async ({ peerId }) => ({
          peerId,
          ballots: await rememberedBy(peerId, term),
        })),
      );
      const attempts = remembered
        .flatMap(({ ballots }) => ballots ?? [])
        .filter(({ won, candidate }) => !won || candidate !== winner?.candidate)
        .map(reportOf);
      const unheard = remembered.flatMap(({ peerId, ballots }) => (ballots ? [] : [peerId]));
      if (winner === null && attempts.length === 0) {
        const silent = unheard.map((peer) => directory.nameOf(peer)).join(', ');
        const missing = silent === '' ? '' : `; no answer from: ${silent}`;
        throw new AgentError('not-found', `no ballot of term ${term} is remembered${missing}`);
      }
      return { term, election: winner === null ? null : reportOf(winner), attempts, unheard };
    },
  };
}
