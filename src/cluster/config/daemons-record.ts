/**
 * `daemons.json` in the data folder: the engine and the `daemons` section of the last start, for a
 * start without a file. It holds no setting that opens a kubo, so a stale copy publishes nothing.
 * A daemon's own settings may be secrets, so only the owner can read it, like the keys beside it.
 */
import { join, resolve } from 'node:path';
import { z } from 'zod';
import { writeDurablySync } from '#base/system/durable-file.ts';
import { checkedJson, readStored, readStoredJson } from '#base/system/stored-file.ts';
import { engines } from '#base/wire/enums.ts';
import { daemonsSchema } from '#daemons/options.ts';
import { asTyped, isSection } from './as-typed.ts';

const recordSchema = z.object({
  engine: z.enum(engines),
  /** As the file gave it, without the modes that an engine or a flag adds. */
  daemons: z.record(z.string(), z.unknown()),
  managesKubo: z.boolean(),
  /** It outlasts the file's lines, kubo's repo, and starts without a managed kubo. */
  confinement: z.object({
    network: z.literal('local').optional(),
    privateNetwork: z.literal(true).optional(),
  }),
  /** kubo was on the public network, and no line of the configuration has made it private. */
  wasPublic: z.literal(true).optional(),
});
export type DaemonsRecord = z.infer<typeof recordSchema>;

export const daemonsRecordFile = (data: string): string => join(data, 'daemons.json');

export const readDaemonsRecord = (data: string): DaemonsRecord | null =>
  readStoredJson(daemonsRecordFile(data), recordSchema);

export function writeDaemonsRecord(data: string, record: DaemonsRecord): void {
  const path = daemonsRecordFile(data);
  const text = checkedJson(record, 1);
  if (text !== readStored(path)) writeDurablySync(path, text);
}

/** A snapshot may be a URL. */
const absolute = (path: string): string => (path.includes('://') ? path : resolve(path));

/** A valid `daemons` section with absolute paths, and without kubo's network. */
export function recordedSection(written: unknown): DaemonsRecord['daemons'] {
  const schema = z.toJSONSchema(daemonsSchema, { io: 'input', unrepresentable: 'any' });
  const given = { value: written, source: undefined };
  const section = asTyped(schema, '', given, absolute) as DaemonsRecord['daemons'];
  if (!isSection(section.ipfs)) return section;
  const { network: _network, privateNetwork: _private, ...ipfs } = section.ipfs;
  return { ...section, ipfs };
}
