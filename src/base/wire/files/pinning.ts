/** A request of the IPFS Pinning Service API, version 1.0.0, as it is sent, stored and shown. */
import { z } from 'zod';
import { cidField, pinName } from './pin-fields.ts';

export const originsMax = 20;

export const statuses = ['queued', 'pinning', 'pinned', 'failed'] as const;
export type RequestState = (typeof statuses)[number];

export const requestName = pinName.max(255);
export const requestMeta = z
  .record(z.string(), z.string())
  .refine((pairs) => Object.keys(pairs).length <= 1000, 'It takes at most 1000 keys');

export const pinFields = z.object({
  cid: cidField,
  name: requestName.optional(),
  origins: z.array(z.string()).max(originsMax).optional(),
  meta: requestMeta.optional(),
});
export type RequestedPin = z.infer<typeof pinFields>;
