/** What one member asks another: its status, events, history and audit, or the row of a lock. */
import { z } from 'zod';
import { AgentError } from '../../error.ts';
import { checked } from '../encoding/decode-checked.ts';
import { lockSchema } from './lock.ts';

export const memberQuestionRequest = 'member-question';

const whole = z.int().min(0);
const limit = z.int().min(1).max(1000);

export const memberQuestionSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('status') }),
  z.object({ type: z.literal('events'), after: whole, limit, last: whole.max(1000).nullable() }),
  z.object({ type: z.literal('audit'), after: whole, limit }),
  z.object({
    type: z.literal('history'),
    metric: z.string().max(64),
    fromMs: whole,
    toMs: whole,
    stepMs: whole.min(1),
  }),
  z.object({ type: z.literal('lock'), name: z.string().max(64) }),
]);
export type MemberQuestion = z.infer<typeof memberQuestionSchema>;

const numbered = z.array(z.looseObject({ seq: whole }));
const page = { next: whole, isCut: z.boolean().optional() };

/** Only what the asker relies on is checked. Other fields pass, also those of later releases. */
const answerSchemas: Readonly<Record<MemberQuestion['type'], z.ZodType>> = {
  status: z.looseObject({
    members: z.array(z.looseObject({ peerId: z.string() })),
    election: z.looseObject({ leader: z.looseObject({ peerId: z.string() }).nullable() }),
  }),
  events: z.looseObject({ events: numbered, names: z.record(z.string(), z.string()), ...page }),
  audit: z.looseObject({ entries: numbered, ...page }),
  history: z.looseObject({ points: z.array(z.tuple([z.number(), z.number()])) }),
  lock: z.looseObject({
    row: z.object({ id: z.string(), value: lockSchema, version: whole }).nullable(),
  }),
};

/** An answer is the JSON of its HTTP route, so that the fields keep their order. */
export function decodeMemberAnswer(type: MemberQuestion['type'], bytes: Uint8Array): unknown {
  let answer: unknown;
  try {
    answer = JSON.parse(Buffer.from(bytes).toString());
  } catch (cause) {
    throw new AgentError('bad-request', 'its answer is not JSON', { cause });
  }
  checked('its answer', answerSchemas[type], answer);
  return answer;
}
