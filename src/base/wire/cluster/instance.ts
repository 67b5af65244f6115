/**
 * The proof that two processes share one key. Each process draws a random instance id at start, and
 * can sign a statement with its own id and another one that it was shown. A statement is signed
 * after the ids in it were drawn, so two statements that name each other prove that the processes
 * overlapped. No clock is involved, and a restart cannot produce such a pair.
 */
import { z } from 'zod';
import type { PeerId } from '../../brand.ts';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { checked, fromPeer } from '../encoding/decode-checked.ts';

/** Ask the run at the other end of this connection who it is. */
export const instanceRequest = 'mesh.instance';
/** Tell a run that another one has its key. */
export const clashRequest = 'mesh.clash';

const instance = z.string().regex(/^[0-9a-f]{32}$/);

const questionSchema = z.looseObject({ met: instance.nullable() });
export type InstanceQuestion = z.infer<typeof questionSchema>;

const wordSchema = z.looseObject({
  instance,
  /** The other instance that it was shown, or null. */
  met: instance.nullable(),
  signature: z.instanceof(Uint8Array).refine(({ length }) => length === 64, '64 bytes'),
});
/** A process's statement, signed with its node's key. */
export type InstanceStatement = z.infer<typeof wordSchema>;

const noticeSchema = z.looseObject({
  other: wordSchema,
  /** Where the other run's connection comes from, as the teller sees it. */
  address: z.string().max(256).nullable(),
});
export type ClashNotice = z.infer<typeof noticeSchema>;

/** The bytes to sign; the first field keeps them from passing for any other signed statement. */
export function instanceStatement(
  peer: PeerId,
  word: Omit<InstanceStatement, 'signature'>,
): Uint8Array {
  return encodeCbor(['bellwether-instance', 1, peer, word.instance, word.met]);
}

/** Whether two statements, signatures aside, prove that two processes with one key overlapped. */
export function provesClash(
  a: Pick<InstanceStatement, 'instance' | 'met'>,
  b: Pick<InstanceStatement, 'instance' | 'met'>,
): boolean {
  return a.instance !== b.instance && a.met === b.instance && b.met === a.instance;
}

export const encodeInstance = (
  value: InstanceQuestion | InstanceStatement | ClashNotice | Record<string, never>,
): Uint8Array => encodeCbor(value);

/** Each throws `bad-request` that names message and field. */
export const decodeInstanceQuestion = (bytes: Uint8Array): InstanceQuestion =>
  checked('instance question', questionSchema, fromPeer('instance question', bytes));
export const decodeInstanceStatement = (bytes: Uint8Array): InstanceStatement =>
  checked('instance word', wordSchema, fromPeer('instance word', bytes));
export const decodeClashNotice = (bytes: Uint8Array): ClashNotice =>
  checked('clash notice', noticeSchema, fromPeer('clash notice', bytes));
