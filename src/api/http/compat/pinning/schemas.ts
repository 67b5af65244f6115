/** The body and the list filters of the IPFS Pinning Service API, version 1.0.0. */

import { z } from 'zod';
import { cidField } from '#base/wire/files/pin-fields.ts';
import {
  originsMax,
  pinFields,
  requestMeta,
  requestName,
  statuses,
} from '#base/wire/files/pinning.ts';
import { wholeNumber } from '../../server/fields.ts';

const pinBytesMax = 32 * 1024;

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
  name: requestName.optional(),
  match: z.enum(['exact', 'iexact', 'partial', 'ipartial']).default('exact'),
  status: listOf(z.enum(statuses), 10).optional(),
  before: time.optional(),
  after: time.optional(),
  limit: wholeNumber(1, 1000).default(10),
  meta: z.preprocess(parsedJson, requestMeta).optional(),
});
