/** The leader's request that a member send alerts to a receiver which only that member knows. */
import { z } from 'zod';
import { Alert } from '../answers/monitoring.ts';

const recipientsMax = 50;
/** More than the stored alerts and one node's own. */
const alertsMax = 2000;

export const alertRelaySchema = z.object({
  /** The receiver's id. */
  id: z.string().max(64),
  /** Only these of its recipients; null for all. */
  only: z.array(z.string()).max(recipientsMax).nullable(),
  alerts: z.array(Alert).max(alertsMax),
});
export type AlertRelay = z.infer<typeof alertRelaySchema>;

export const alertRelayAnswerSchema = z.object({
  refusals: z
    .array(z.object({ recipient: z.string(), reason: z.string(), isTemporary: z.boolean() }))
    .max(recipientsMax),
});
