/**
 * The text formats of `pin import` and `pin export`. Each line is read on its own, and is one of:
 * - a CID, or a line of `ipfs pin ls`: CID, type and an optional name;
 * - a JSON object of `ipfs pin ls --stream --enc=json`;
 * - a JSON object of `ipfs-cluster-service state export`, which is also what `pin export` writes.
 */

import { z } from 'zod';
import { AgentError } from '../base/error.ts';
import type { Pin } from '../client/index.ts';
import { isAgentsPin } from '../daemons/kubo/agent-pins.ts';
import { cidOf } from '../http/cid-reference.ts';
import { briefly, firstIssues } from '../wire/decode-checked.ts';

/** An item of `POST /v1/pins/batch`. An existing pin keeps the fields that are left out. */
export interface ListedPin {
  readonly cid: string;
  readonly name?: string | undefined;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly expiresAt?: string | undefined;
}

/** `blank` is an empty line or a comment. `skipped` is a valid line that needs no pin. */
type PinLine = ListedPin | 'blank' | 'skipped';

const copiesMax = 100;
/** ipfs-cluster's values for "on every peer" and "never expires". */
const everywhere = -1;
const never = '0001-01-01T00:00:00Z';
/** The parts of a sharded pin are covered by the pin of its root. Old releases write numbers. */
const shardingTypes: readonly unknown[] = ['clusterdag-pin', 'shard-pin', 8, 16];

const factor = z.int().min(everywhere).max(copiesMax).nullish();
const clusterPin = z.object({
  cid: z.union([z.string(), z.object({ '/': z.string() }).transform((link) => link['/'])]),
  name: z.string().max(512).nullish(),
  replication_factor_min: factor,
  replication_factor_max: factor,
  metadata: z
    .record(z.string().max(63), z.string().max(255))
    .refine((labels) => Object.keys(labels).length <= 64, 'at most 64 keys fit')
    .nullish(),
  expire_at: z.iso.datetime({ offset: true }).nullish(),
  mode: z.string().nullish(),
  type: z.union([z.string(), z.int()]).nullish(),
});
const kuboPin = z.object({
  Cid: z.string(),
  Type: z.string().default('recursive'),
  Name: z.string().default(''),
});

const refuse = (why: string): AgentError => new AgentError('bad-request', why);

function kuboLine(cid: string, type: string, name: string): PinLine {
  // A pin of an agent protects a copy. It is no wish of a user, and its name is not the content's.
  if (type === 'indirect' || isAgentsPin(cid, name)) return 'skipped';
  cidOf(cid);
  if (type === 'direct')
    throw refuse(`${cid} is a direct pin, but pins here are recursive; pin add pins its whole DAG`);
  if (type !== 'recursive')
    throw refuse(
      `after the CID comes recursive, direct or indirect, not ${JSON.stringify(type.slice(0, 40))}`,
    );
  if (name.length > 512) throw refuse('the name is longer than 512 characters');
  return { cid, name: name || undefined };
}

function clusterLine(pin: z.infer<typeof clusterPin>, nowMs: number): PinLine {
  const {
    replication_factor_min: min,
    replication_factor_max: max,
    metadata,
    expire_at: end,
  } = pin;
  if (shardingTypes.includes(pin.type)) return 'skipped';
  // Older releases write the Unix epoch for "never".
  const expiresAt = end && Date.parse(end) > 0 ? end : undefined;
  if (expiresAt !== undefined && Date.parse(expiresAt) <= nowMs) return 'skipped';
  if (kuboLine(pin.cid, pin.mode || 'recursive', pin.name ?? '') === 'skipped') return 'skipped';
  return {
    cid: pin.cid,
    name: pin.name || undefined,
    min: min && min !== everywhere ? min : undefined,
    max: max === everywhere ? copiesMax : max || undefined,
    labels: metadata && Object.keys(metadata).length > 0 ? metadata : undefined,
    expiresAt,
  };
}

function checked<T>(schema: z.ZodType<T>, value: unknown): T {
  const parsed = schema.safeParse(value, briefly);
  if (parsed.success) return parsed.data;
  throw refuse(firstIssues(parsed.error));
}

/** Reads one line. Throws `bad-request` with the reason. */
export function readPinLine(line: string, nowMs: number): PinLine {
  const text = line.trim();
  if (text === '' || text.startsWith('#')) return 'blank';
  if (!/^[[{]/.test(text)) {
    const [, cid = '', type = 'recursive', name = ''] =
      /^(\S+)(?:\s+([^#\s]\S*)\s*(.*))?/s.exec(text) ?? [];
    return kuboLine(cid, type, name);
  }
  let value: object;
  try {
    value = JSON.parse(text) as object;
  } catch {
    throw refuse('it is not valid JSON; each line needs one whole object');
  }
  if ('Keys' in value)
    throw refuse('this is a whole list in one object; run ipfs pin ls with --stream');
  if (!('Cid' in value)) return clusterLine(checked(clusterPin, value), nowMs);
  const { Cid, Type, Name } = checked(kuboPin, value);
  return kuboLine(Cid, Type, Name);
}

export const pinLineOf = ({ given, cid, name, min, max, labels, expiresAt }: Pin): string =>
  `${JSON.stringify({
    cid: given ?? cid,
    name,
    replication_factor_min: min,
    replication_factor_max: max,
    metadata: labels,
    expire_at: expiresAt ?? never,
    mode: 'recursive',
    type: 'pin',
    max_depth: -1,
  })}\n`;
