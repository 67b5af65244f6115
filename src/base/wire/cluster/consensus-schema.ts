/**
 * Schemas and limits of the consensus messages. Unknown fields are kept and ignored, so that an
 * older node understands a newer one. Unknown types are refused.
 */

import { z } from 'zod';
import type { ClusterId, EpochId, LogIndex, Ms, PeerId, Term } from '../../brand.ts';
import { peerId } from '../fields.ts';
import type { Entry } from './entry.ts';

/** Most proposals, answers or read ids in one message. */
export const itemsMax = 4096;

const index: z.ZodType<LogIndex> = z.int().min(0);
const term: z.ZodType<Term> = z.int().min(0).max(281_474_976_710_655);
const ms: z.ZodType<Ms> = z.number().min(0).max(86_400_000);
const hash = z.string().regex(/^[0-9a-f]{64}$/);
const text = z.string().max(512);
const anyMs: z.ZodType<Ms> = z.number();
const peer: z.ZodType<PeerId> = peerId;
const id = z.int().min(0);
const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const entries = z.custom<readonly Entry[]>((value) => Array.isArray(value));

const head = {
  v: z.int().min(1),
  cluster: text as z.ZodType<ClusterId>,
  epoch: text as z.ZodType<EpochId>,
  /** The sender's term; in `pre-vote` and `vote` the term that is asked for. */
  term,
};
const end = { lastIndex: index, lastTerm: term };
/** A leadership that gave its consent: promises to it (and to no other) are released. */
const release = z.looseObject({ leader: peer, term }).nullable();
const rank = z.int().min(0).max(3999);

const answer = {
  ...head,
  ...end,
  /** The term that was asked for. */
  asked: term,
  granted: z.boolean(),
  /** Why the vote was granted or not; `granted` is the only code of a grant. */
  code: z.enum([
    'granted',
    'veto', // a higher rank: not before me
    'promise', // a promise to a leader runs
    'leader', // the voter leads itself, with a valid lease
    'log', // the voter's log is more up to date
    'voted', // the vote of this term went elsewhere
    'stale-term',
    'not-a-voter', // the voter may not vote
    'not-a-candidate', // the candidate may not lead
    'corrupt',
  ]),
  rank,
  /** How much of the longest promise that still binds the voter remains, on its clock. */
  promiseMs: ms,
  /** Why the voter could not lead itself or should not, or null. */
  cannotLead: text.nullable().optional(),
};

const votes = [
  z.looseObject({
    type: z.literal('pre-vote'),
    ...head,
    ...end,
    round: id,
    rank,
    consent: release,
  }),
  z.looseObject({
    type: z.literal('pre-vote-reply'),
    ...answer,
    round: id,
    /** The sender has already voted durably in that term; see cluster/consensus/advance-vote.ts. */
    pledged: z.boolean().optional(),
  }),
  /** `transfer` is set when the leader itself asked for this election. */
  z.looseObject({ type: z.literal('vote'), ...head, ...end, rank, transfer: release }),
  z.looseObject({ type: z.literal('vote-reply'), ...answer }),
] as const;

const replication = [
  z.looseObject({
    type: z.literal('heartbeat'),
    ...head,
    round: id,
    leaseMs: ms,
    commit: index,
    /** The leader pushes entries to the receiver; otherwise it pulls them from a replica. */
    direct: z.boolean(),
    /** The leader has committed an entry of its own term. */
    serving: z.boolean(),
    rttMs: ms.nullable(),
    rank,
    /** Leadership is about to be transferred to the receiver, which now collects advance votes. */
    prepare: z.boolean().optional(),
    /**
     * When `commit` was the cluster's commit index, on the receiver's `clockMs`; null if unknown.
     */
    commitAtMs: anyMs.nullable().optional(),
  }),
  z.looseObject({
    type: z.literal('heartbeat-reply'),
    ...head,
    round: id,
    /** Durable here and known to equal the leader's log. */
    match: index,
    /** Received and known to equal the leader's log, durable or not. */
    received: index,
    applied: index,
    /** Why the sender can't lead, or null. */
    cannotLead: text.nullable(),
    /** The node's fsync or apply completes nothing while work waits. */
    stalled: z.boolean(),
    /** The sender's clock, by which the leader dates its commit index. */
    clockMs: anyMs.optional(),
  }),
  z.looseObject({
    type: z.literal('append'),
    ...head,
    prevIndex: index,
    prevTerm: term,
    prevHash: hash,
    commit: index,
    entries,
  }),
  z.looseObject({
    type: z.literal('append-reply'),
    ...head,
    ok: z.boolean(),
    match: index,
    /** When refused: the `prevIndex` that did not fit, and where to try next. */
    refused: index,
    hint: index,
  }),
] as const;

const requests = [
  z.looseObject({
    type: z.literal('propose'),
    ...head,
    items: z
      .array(
        z.looseObject({ id, kind: z.enum(['command', 'reconfigure', 'transfer']), data: bytes }),
      )
      .max(itemsMax),
  }),
  z.looseObject({
    type: z.literal('propose-reply'),
    ...head,
    answers: z
      .array(
        z.looseObject({
          id,
          status: z.enum(['applied', 'refused']),
          index,
          term,
          result: bytes,
          code: text,
          detail: text,
        }),
      )
      .max(itemsMax),
  }),
  z.looseObject({ type: z.literal('read'), ...head, ids: z.array(id).max(itemsMax) }),
  z.looseObject({
    type: z.literal('read-reply'),
    ...head,
    ids: z.array(id).max(itemsMax),
    /** null: refused, ask the next leader. */
    index: index.nullable(),
  }),
] as const;

const fetching = [
  z.looseObject({
    type: z.literal('fetch'),
    ...head,
    ...end,
    id,
    /** `learn` pulls committed entries, `suffix` what a candidate lacks. */
    purpose: z.enum(['learn', 'suffix']),
    commit: index,
  }),
  z.looseObject({
    type: z.literal('fetch-reply'),
    ...head,
    id,
    purpose: z.enum(['learn', 'suffix']),
    code: z.enum(['ok', 'compacted', 'not-member', 'behind']),
    prevIndex: index,
    prevTerm: term,
    prevHash: hash,
    entries,
    commit: index,
    leader: peer.nullable(),
    /** How long ago the sender last heard from that leader. */
    silentMs: z.number().min(0).optional(),
    /**
     * When `commit` was the cluster's commit index, counted from the arrival of the request;
     * negative if earlier, null if unknown. A voter's suffix has none.
     */
    commitAfterMs: anyMs.nullable().optional(),
  }),
  z.looseObject({ type: z.literal('snapshot-request'), ...head, id }),
] as const;

const handover = [
  z.looseObject({ type: z.literal('timeout-now'), ...head }),
  z.looseObject({ type: z.literal('takeover'), ...head, phase: z.enum(['ask', 'ready']) }),
  z.looseObject({
    type: z.literal('takeover-reply'),
    ...head,
    consent: z.boolean(),
    code: text,
  }),
  /** The receiver belongs to another cluster or epoch, or speaks another version. */
  z.looseObject({
    type: z.literal('reject'),
    ...head,
    code: z.enum(['epoch-mismatch', 'cluster-mismatch', 'version-mismatch']),
  }),
] as const;

export const messageSchema = z.discriminatedUnion('type', [
  ...votes,
  ...replication,
  ...requests,
  ...fetching,
  ...handover,
]);

/**
 * zod compiles an object schema when it parses its third object. A failover is the first use of up
 * to eight of these, one after the other, so a node compiles them at its start.
 */
export function compileFailoverSchemas(): void {
  for (const schema of [...votes, ...replication])
    for (let parses = 0; parses < 3; parses++) schema.safeParse({});
}
