/**
 * Requests for maintenance. `electable` asks whether a node could lead now. `safety` asks the
 * leader whether a member may stop. `ballots` asks for lost ballots, since only the winner's is in
 * the log.
 */
import { z } from 'zod';
import { ballotSchema } from '../cluster/ballot-record.ts';
import { cid, peerId } from '../fields.ts';
import { stopTurnMsMax } from './operation-command.ts';

const text = z.string().max(512);

/** Whether the node that is asked could lead now. */
export const electableSchema = z.looseObject({
  /** Why it can't lead now, or null. */
  reason: text.nullable(),
  term: z.int().min(0),
  leader: peerId.nullable(),
  /** Entries that it knows to be committed and has not applied. */
  behind: z.int().min(0),
});
export type Electable = z.infer<typeof electableSchema>;

export const safetySchema = z.looseObject({
  peer: peerId,
  /** Reserves the stop for this long if it is safe; absent: only checks. */
  reserveMs: z.number().min(1).max(stopTurnMsMax).optional(),
  /** The agent stays, so only another reservation is a reason. */
  turnOnly: z.boolean().optional(),
  /** With `turnOnly`: the member has the turn already, and needs it for longer. */
  prolongs: z.boolean().optional(),
  /** With `turnOnly`: the member has no vote, and will send `stop-release`. */
  releasedByLeader: z.boolean().optional(),
  /** That writes would fail is no reason. Since 0.8. */
  allowDowntime: z.boolean().optional(),
  /** How long the leader may wait for copies that are being made or re-hashed. */
  waitMs: z.number().min(0).max(60_000).optional(),
});
export type SafetyQuestion = z.infer<typeof safetySchema>;

/** Releases the stop reservation that this entry granted: of a member without a vote. */
export const stopReleaseRequest = 'stop-release';
export const stopReleaseSchema = z.looseObject({ version: z.int().min(0) });
export type StopRelease = z.infer<typeof stopReleaseSchema>;

export const reasonSchema = z.looseObject({ code: z.string().max(64), detail: text });

export const soleStatesMax = 5;

export const safetyAnswerSchema = z.looseObject({
  /** The node that was asked acts as the leader; otherwise nothing else here counts. */
  acting: z.boolean(),
  term: z.int().min(0),
  /** Why the member should not stop now; none: it may. */
  reasons: z.array(reasonSchema).max(64),
  /** Pins that fall below their minimum without this member. */
  pinsAtRisk: z.int().min(0),
  /** The node's pins whose rules match too few other nodes. Absent if there are none. */
  pinsBound: z.int().min(0).optional(),
  /** Pins whose allocation names it. */
  allocated: z.int().min(0),
  /** False until the member's drain is sealed. Absent if the leader can't seal drains. */
  isSealed: z.boolean().optional(),
  /** Busy names whose next edit may be stored on this member alone. Absent if there are none. */
  namesAlone: z.int().min(0).optional(),
  /** Pins that it has in part, and no other node has whole. Absent if there are none. */
  lastParts: z.int().min(0).optional(),
  /** The first of its last states that no other node replaces. Absent if there are none. */
  soleStates: z
    .array(z.object({ name: z.string().max(64), cid }))
    .max(soleStatesMax)
    .optional(),
  /** The member itself leads. */
  leads: z.boolean(),
  /** The requested reservation was granted. */
  reserved: z.boolean().optional(),
});
export type SafetyAnswer = z.infer<typeof safetyAnswerSchema>;

/** The ballots of one term that the asked node cast as a candidate and still remembers. */
export const ballotsRequest = 'ballots';
export const ballotsSchema = z.looseObject({ term: z.int().min(0) });
export type BallotsQuestion = z.infer<typeof ballotsSchema>;

/** In one answer; a term that was fought over for longer shows its last attempts. */
export const ballotsMax = 16;
export const ballotsAnswerSchema = z.looseObject({
  ballots: z.array(ballotSchema).max(ballotsMax),
});
export type BallotsAnswer = z.infer<typeof ballotsAnswerSchema>;

/** Take me out of the cluster: of a member, to the leader. */
export const leaveRequest = 'leave';
export const leaveSchema = z.looseObject({
  /** The person who asks, for the log. */
  by: z.string().max(128),
  /** false: leave only if no pin depends on it. */
  force: z.boolean().optional(),
  keepKey: z.boolean().optional(),
});
export type Leave = z.infer<typeof leaveSchema>;
