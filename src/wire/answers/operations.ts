/** The answers of maintenance and recovery. */
import { z } from 'zod';
import { outcomeSchema } from '../../operations/what-if.ts';
import { arrivalSchema } from '../../operations/what-if-add.ts';
import { Leadership, Role } from './cluster.ts';
import { flag, int, text, texts, time } from './parts.ts';

export const Done = z.object({ done: z.literal(true) });
export const Forgotten = Done.extend({ peerId: text });

export const Candidate = z.object({
  name: text,
  peerId: text,
  role: Role,
  rank: int,
  electable: flag,
  reason: text.nullable(),
  detail: text.nullable(),
});
export const Transfer = Leadership.extend({
  moved: flag,
  from: text,
  to: text.nullable(),
  refused: text.nullable(),
  candidates: z.array(Candidate),
});

const pinsBound = int.optional().describe('Its pins whose rules match too few other nodes');

export const Drain = z.object({
  name: text,
  peerId: text,
  draining: flag,
  drained: flag.describe('It does not lead, and no pin depends on its copies'),
  leads: flag,
  owner: text.nullable(),
  reason: text.nullable(),
  since: time.nullable(),
  pinsAtRisk: int.nullable(),
  pinsBound,
  allocated: int.nullable(),
});

export const Pause = z.object({ by: text, reason: text, since: time, until: time.nullable() });
export const PauseInForce = z.object({ pause: Pause.nullable() });

export const SafeToStop = z.object({
  safe: flag,
  reserved: flag.optional(),
  reasons: z.array(z.object({ code: text, detail: text })),
  pinsBound,
});

export const LossOutcome = outcomeSchema;
export const ArrivalOutcome = arrivalSchema;

export const RecoveryPlan = z.object({
  name: text,
  epoch: int,
  epochId: text,
  lastIndex: int,
  commitIndex: int,
  voters: z.array(z.object({ name: text, peerId: text, answers: flag, error: text.nullable() })),
  quorum: flag,
  lostMembers: texts,
  pinsOnlyOnLost: z.object({ count: int, first: texts }),
  warnings: texts,
});
export const ForcedEpoch = z.object({ epoch: int, epochId: text, parentEpochId: text });
