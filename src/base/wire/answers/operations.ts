/** The answers of maintenance and recovery. */
import { z } from 'zod';
import { Leadership, Role } from './cluster.ts';
import { flag, int, number, text, texts, time } from './parts.ts';

export const Done = z.object({ done: z.literal(true) });
/** What becomes of the network key, which a removed machine knows. */
export const KeyRotation = z.object({
  state: z
    .enum(['due', 'kept', 'blocked', 'needless'])
    .describe('`due`: the leader rotates it. `needless`: the key opens nothing to that machine'),
  why: text.nullable().describe('Why it is `blocked`'),
});
export const Left = Done.extend({ keyRotation: KeyRotation.optional() });
export const Forgotten = Left.extend({ peerId: text });

/** A member that may lead, with its own current answer on whether it can. */
export const Candidate = z.object({
  name: text,
  peerId: text,
  role: Role,
  rank: int,
  electable: flag,
  /** Machine-readable: why it can't lead now; null when it can. */
  reason: text.nullable(),
  detail: text.nullable(),
});
export const Transfer = Leadership.extend({
  takesBack: text
    .optional()
    .describe('A member of higher rank, which will take the lead from `to`'),
  moved: flag,
  from: text,
  /** The new leader or, with `dryRun`, the intended one; null if there is none. */
  to: text.nullable(),
  /** Why it did not happen, or null. */
  refused: text.nullable(),
  candidates: z.array(Candidate),
});

const pinsBound = int
  .optional()
  .describe('The pins on the node whose rules match too few other nodes');

const reasons = z.array(z.object({ code: text, detail: text }));

export const Drain = z.object({
  name: text,
  peerId: text,
  draining: flag,
  drained: flag.describe('The node does not lead, and no pin depends on its copies'),
  reasons: reasons
    .optional()
    .describe('Why its machine should not stop now, even if it is drained'),
  leads: flag,
  owner: text.nullable(),
  reason: text.nullable(),
  since: time.nullable(),
  /** null if no leader acts, or the leader has no full report from the node yet. */
  pinsAtRisk: int.nullable(),
  pinsBound,
  soleStates: z
    .array(z.object({ name: text, cid: text }))
    .optional()
    .describe('The first of the last states of names on the node that no other node replaces'),
  /** null: no leader acts. */
  allocated: int.nullable(),
});

export const Pause = z.object({ by: text, reason: text, since: time, until: time.nullable() });
export const PauseInForce = z.object({ pause: Pause.nullable() });

export const SafeToStop = z.object({
  safe: flag,
  /** After a request for the stop reservation: whether this node has it. A non-voter needs none. */
  reserved: flag.optional(),
  reasons,
  /** Pins that are below their minimum during the stop, since their rules allow no other node. */
  pinsBound,
});

export const LossOutcome = z.object({
  /** The members that are assumed lost. */
  lose: texts,
  /** Other members that are down already, and count as lost too. */
  alreadyDown: texts,
  quorum: flag,
  leader: text.nullable(),
  /** How many more voters could fail right afterwards. */
  failureTolerance: int,
  pins: int,
  /** Pins with fewer copies than their minimum right afterwards, including the lost ones. */
  pinsBelowMin: int,
  /** Pins without any copy. */
  pinsLost: int,
  /** Pins that repairs would not bring back to their minimum, including the lost ones. */
  pinsStayingBelowMin: int,
  /** What the repairs would copy. */
  bytesToCopy: number,
  daemonsLost: texts.optional().describe('The types of daemon that would serve on no member'),
  evidenceAgeMs: int
    .nullable()
    .optional()
    .describe("The age of the leader's word on the voters; null if this node has none"),
  /** What makes this answer less certain. */
  notes: texts,
});

export const ArrivalOutcome = z.object({
  /** Copies that pins lack today. */
  bytesMissing: number,
  /** Copies that would move from other nodes. */
  bytesMoved: number,
  /** About how many pins that makes. */
  pins: int,
  /** The part of the new machine's capacity that would be taken, from 0 to 1. */
  fill: number,
  /** What each node would give away. */
  from: z.array(z.object({ node: text, bytes: number })),
  notes: texts,
});

/** What is known before a new epoch is forced, and what may be lost by it. */
export const RecoveryPlan = z.object({
  name: text,
  epoch: int,
  epochId: text,
  /** The new epoch continues after this entry. Entries that only other nodes have are lost. */
  lastIndex: int,
  commitIndex: int,
  /** `error` says why a voter can't vote, even if it answers. */
  voters: z.array(z.object({ name: text, peerId: text, answers: flag, error: text.nullable() })),
  /** A majority of the old voters answers and can vote, so no recovery is needed. */
  quorum: flag,
  /** Members that don't answer. */
  lostMembers: texts,
  /** Pins that are allocated only to lost members: their number, and the first few. */
  pinsOnlyOnLost: z.object({ count: int, first: texts }),
  warnings: texts,
});
export const ForcedEpoch = z.object({ epoch: int, epochId: text, parentEpochId: text });
