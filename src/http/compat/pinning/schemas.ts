/** The objects and the list filters of the IPFS Pinning Service API, version 1.0.0. */

import { z } from 'zod';
import { cidField, pinName, wholeNumber } from '../../server/fields.ts';
import type { Sent } from '../../server/route.ts';

const pinBytesMax = 32 * 1024;
const originsMax = 20;

export const statuses = ['queued', 'pinning', 'pinned', 'failed'] as const;

const name = pinName.max(255);
const meta = z
  .record(z.string(), z.string())
  .refine((pairs) => Object.keys(pairs).length <= 1000, 'It takes at most 1000 keys');

export const pinFields = z.object({
  cid: cidField,
  name: name.optional(),
  origins: z.array(z.string()).max(originsMax).optional(),
  meta: meta.optional(),
});
export type Pin = z.infer<typeof pinFields>;

/** The API allows 20 origins, but kubo sends all its addresses. Loopback ones are dropped first. */
function keptOrigins(origins: string[]): string[] {
  if (origins.length <= originsMax) return origins;
  const isLocal = (origin: string): number => Number(/^\/ip(4\/127\.|6\/::1\/)/.test(origin));
  return origins.toSorted((a, b) => isLocal(a) - isLocal(b)).slice(0, originsMax);
}

export const pinBody = pinFields
  .extend({ origins: z.array(z.string()).overwrite(keptOrigins).optional() })
  .refine(
    (pin) => Buffer.byteLength(JSON.stringify(pin)) <= pinBytesMax,
    `It takes at most ${pinBytesMax} bytes`,
  );

export type PinStatus = Sent<'PinRequestStatus'>;

/** A list with commas. Some clients repeat the parameter instead. */
const listOf = <Item extends z.ZodType>(item: Item, max: number) =>
  z.preprocess((given) => String(given).split(','), z.array(item).max(max));

function parsedJson(given: unknown): unknown {
  try {
    return JSON.parse(String(given));
  } catch {
    return given; // the schema refuses it
  }
}

const time = z.iso.datetime({
  offset: true,
  error: 'It takes a time such as 2030-01-31T12:00:00Z',
});

export const listQuery = z.object({
  cid: listOf(cidField, 10).optional(),
  name: name.optional(),
  match: z.enum(['exact', 'iexact', 'partial', 'ipartial']).default('exact'),
  status: listOf(z.enum(statuses), 10).optional(),
  before: time.optional(),
  after: time.optional(),
  limit: wholeNumber(1, 1000).default(10),
  meta: z.preprocess(parsedJson, meta).optional(),
});
export type ListQuery = z.infer<typeof listQuery>;
