/**
 * One entry of a list that `pin import` reads: a CID, or a pin as kubo, ipfs-cluster, Pinata or a
 * pinning service prints it in text or JSON. `pin export` writes ipfs-cluster's JSON.
 */

import { stripVTControlCharacters } from 'node:util';
import { z } from 'zod';
import type { Pin } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { firstIssues } from '#base/first-issues.ts';
import { briefly } from '#base/wire/encoding/decode-checked.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { ruleSchema } from '#base/wire/files/pin-rule.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { versionReferenceOf } from '#content/ipld/name-reference.ts';
import { isAgentsPin } from '#daemons/kubo/agent-pins.ts';
import { type Details, detailsOf, flattenedAdvice, isFlattened, isObject } from './details.ts';

/** Without `leftOut`, an item of `POST /v1/pins/batch`. An existing pin keeps its other fields. */
export interface ListedPin extends Details {
  readonly cid: string;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly on?: string[] | undefined;
  readonly expiresAt?: string | undefined;
}

/** `blank` is an empty line or a comment. `skipped` is a valid line that needs no pin. */
export type PinLine = ListedPin | 'blank' | 'skipped';

/** ipfs-cluster's values for "on every peer" and "never expires". */
const everywhere = -1;
const never = '0001-01-01T00:00:00Z';
/** The parts of a sharded pin are covered by the pin of its root. Old releases write numbers. */
const shardingTypes: readonly unknown[] = ['clusterdag-pin', 'shard-pin', 8, 16];
const shardedRootTypes: readonly unknown[] = ['meta-pin', 4];

const factor = z.int().min(everywhere).max(copiesMax).nullish();
const clusterPin = z.object({
  cid: z.union([z.string(), z.object({ '/': z.string() }).transform((link) => link['/'])]),
  name: z.unknown().optional(),
  replication_factor_min: factor,
  replication_factor_max: factor,
  /** Only in lists of `pin export`. */
  on: ruleSchema.optional(),
  metadata: z.unknown().optional(),
  expire_at: z.iso.datetime({ offset: true }).nullish(),
  mode: z.string().nullish(),
  type: z.union([z.string(), z.int()]).nullish(),
});
const kuboPin = z.object({
  Cid: z.string(),
  Type: z.string().default('recursive'),
  Name: z.string().nullish(),
});
const pinataPin = z.object({
  ipfs_pin_hash: z.string(),
  date_unpinned: z.string().nullish(),
  metadata: z.unknown().optional(),
});

/** A list can have a bad item every three bytes, and a stack trace would be most of its cost. */
function refuse(why: string): AgentError {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const refusal = new AgentError('bad-request', why);
  Error.stackTraceLimit = stackTraceLimit;
  return refusal;
}

/** The same text for each spelling of a CID with its path. Throws `bad-request`. */
export function canonicalOf(text: string): string {
  if (versionReferenceOf(text) !== null) return text;
  const { cid, names } = cidReferenceOf(text.trim());
  return [cid, ...names].join('/');
}

function kuboLine(cid: string, type: string, name: string): PinLine {
  // A pin of an agent protects a copy. It is no wish of a user, and its name is not the content's.
  if (type === 'indirect' || isAgentsPin(cid, name)) return 'skipped';
  canonicalOf(cid);
  if (type === 'direct')
    throw refuse(`${cid} is a direct pin, but pins here are recursive; pin add pins its whole DAG`);
  if (type !== 'recursive')
    throw refuse(
      `after the CID comes recursive, direct or indirect, not ${JSON.stringify(type.slice(0, 40))}`,
    );
  return { cid, ...detailsOf({ name }) };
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
  // The root of a sharded file is listed as direct, because its shards pin the blocks.
  const mode = (!shardedRootTypes.includes(pin.type) && pin.mode) || 'recursive';
  const details = detailsOf({ name: pin.name, labels: metadata });
  if (kuboLine(pin.cid, mode, details.name ?? '') === 'skipped') return 'skipped';
  return {
    cid: pin.cid,
    ...details,
    min: min && min !== everywhere ? min : undefined,
    max: max === everywhere ? copiesMax : max || undefined,
    ...(pin.on && { on: pin.on }),
    expiresAt,
  };
}

function checked<T>(schema: z.ZodType<T>, value: unknown): T {
  const parsed = schema.safeParse(value, briefly);
  if (parsed.success) return parsed.data;
  throw refuse(firstIssues(parsed.error));
}

/** Reads one JSON value. Throws `bad-request` with the reason. */
export function readPinValue(value: unknown, nowMs: number): PinLine {
  if (isFlattened(value)) throw refuse(`it was ${flattenedAdvice}`);
  if (typeof value === 'string') return kuboLine(value.trim(), 'recursive', '');
  if (!isObject(value)) throw refuse('it is neither a CID nor an object with one');
  if ('Keys' in value) throw refuse('this is a whole list; import it as a file of its own');
  if ('Cid' in value && typeof value.Cid === 'string') {
    const { Cid, Type, Name } = checked(kuboPin, value);
    return kuboLine(Cid, Type, Name ?? '');
  }
  if ('ipfs_pin_hash' in value) {
    const { ipfs_pin_hash: cid, date_unpinned: end, metadata } = checked(pinataPin, value);
    const details = isObject(metadata) ? { name: metadata.name, metadata: metadata.keyvalues } : {};
    return end ? 'skipped' : readPinValue({ metadata, ...details, cid }, nowMs);
  }
  if ('requestid' in value && 'pin' in value) return readPinValue(value.pin, nowMs);
  const named = withUsualNames(value);
  if (!('cid' in named) && !('/' in named)) {
    const fields = Object.keys(value).slice(0, 8).join(', ').slice(0, 300);
    throw refuse(`it has no field cid, only ${fields || '{}'}`);
  }
  if (isFlattened(named.cid)) throw refuse(`its CID was ${flattenedAdvice}`);
  return clusterLine(checked(clusterPin, inClusterTerms(named)), nowMs);
}

const cidKeys = [/^cid$/i, /^(root|content|ipfs)_?cid$/i, /^root$/i, /^(ipfs_?)?hash$/i];
const nameKeys = [/^name$/i, /^(file|pin)_?name$/i];

/** Whether the object has a field that `readPinValue` would take its CID from. */
export const hasCidField = (value: unknown): boolean =>
  isObject(value) &&
  Object.keys(value).some(
    (key) => key === 'ipfs_pin_hash' || key === 'requestid' || cidKeys.some((one) => one.test(key)),
  );

/** Other programs write `CID` and `fileName`, or call the CID of an upload its `root`. */
function withUsualNames(value: Record<string, unknown>): Record<string, unknown> {
  const fields = Object.entries(value).filter(([, each]) => each != null && each !== '');
  const firstOf = (keys: readonly RegExp[]): unknown =>
    keys.map((one) => fields.find(([key]) => one.test(key))).find(Boolean)?.[1];
  // NFT.Storage has the name and the labels in the request that made the pin.
  const { name, meta } = isObject(value.pin) ? value.pin : value;
  const cid = value.cid ?? firstOf(cidKeys);
  return { meta, ...value, name: firstOf(nameKeys) ?? name, ...(cid !== undefined && { cid }) };
}

/** Renames the fields that other services, and `pin ls --json`, have for the same things. */
function inClusterTerms(value: Record<string, unknown>): object {
  const { given, min, max, expiresAt } = value;
  return {
    replication_factor_min: min,
    replication_factor_max: max,
    expire_at: expiresAt,
    ...value,
    metadata: value.metadata ?? value.labels ?? value.meta ?? value.keyvalues,
    cid: given ?? value.cid ?? value['/'],
  };
}

const ctlLine =
  /^(\S+) \| (.*) \| ([A-Z-]+) \| Repl\. Factor: (-1|\d+--\d+) \| Allocations: [^|]*\| (\w+)(.*)/s;

/** A line of `ipfs-cluster-ctl pin ls`. It omits the metadata, and the time zone of an expiry. */
function readCtlLine([, cid, name, type = '', factors = '', mode, tail = '']: string[]): PinLine {
  const [min, max = min] = factors.split('--').map(Number);
  const pin = { cid, name, min, max, type: type.toLowerCase(), mode: mode?.toLowerCase() };
  if (shardingTypes.includes(pin.type)) return 'skipped';
  const lost = /Metadata: yes/.test(tail) ? 'metadata' : /Exp: \d/.test(tail) && 'exact expiry';
  if (lost)
    throw refuse(`this text lacks the pin's ${lost}; use ipfs-cluster-ctl --enc=json pin ls`);
  return readPinValue(pin, 0);
}

/** In `ipfs pin remote ls`, the state of the request takes the place of the type. */
const remoteStates = ['queued', 'pinning', 'pinned', 'failed'];

/** Reads one line. Throws `bad-request` with the reason. */
export function readPinLine(line: string, nowMs: number): PinLine {
  const text = stripVTControlCharacters(line)
    .trim()
    .replace(/^(["'])([^"']*)\1[,;]?$/, '$2');
  if (text === '' || text.startsWith('#')) return 'blank';
  if (/^[[{]/.test(text)) return readPinValue(jsonOf(text), nowMs);
  if (isFlattened(text)) return readPinValue(text, nowMs);
  const ctl = ctlLine.exec(text.replaceAll('\u00a0', ' '));
  if (ctl !== null) return readCtlLine(ctl);
  if (/^"?\w{40,}"?[,;]/.test(text))
    throw refuse('this is a row of a table; give it a first line such as cid,name');
  const [, cid = '', type = 'recursive', name = ''] =
    /^(\S+)(?:\s+([^#\s]\S*)\s*(.*))?/s.exec(text) ?? [];
  return kuboLine(cid, remoteStates.includes(type) ? 'recursive' : type, name);
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw refuse('it is not valid JSON; each line needs one whole object');
  }
}

/** An entry with its line: a pin, why it is bad, or something that the user should know. */
export type Item = { readonly line: number } & (
  | { readonly pin: PinLine }
  | { readonly error: string }
  | { readonly note: string }
);

export function itemOf(line: number, read: () => PinLine): Item {
  try {
    return { line, pin: read() };
  } catch (thrown) {
    if (thrown instanceof AgentError) return { line, error: thrown.message };
    throw thrown;
  }
}

export const pinLineOf = ({ given, cid, name, min, max, on, labels, expiresAt }: Pin): string =>
  `${JSON.stringify({
    cid: given ?? cid,
    name,
    replication_factor_min: min,
    replication_factor_max: max,
    on,
    metadata: labels,
    expire_at: expiresAt ?? never,
    mode: 'recursive',
    type: 'pin',
    max_depth: -1,
  })}\n`;
