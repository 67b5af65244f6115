/** The requests with which a node has another member store an upload. */
import { z } from 'zod';
import { cid, peerId } from '../fields.ts';

export const relayRequest = 'relay-upload';

/** A request has at most this many bytes of content, so that it holds up no heartbeat for long. */
export const relayBytesMax = 128 * 1024;
export const relayPartsMax = 256;

const count = z.int().min(0);
const path = z.string().max(65_536);

const fileShapeSchema = z.object({
  cidVersion: z.literal([0, 1]),
  hasRawLeaves: z.boolean(),
  leafBytes: z
    .int()
    .min(1)
    .max(1024 * 1024),
  linksMax: z.int().min(2),
});

const importSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('files'),
    profile: z.union([z.string().max(64), fileShapeSchema]).optional(),
  }),
  z.object({
    type: z.literal('car'),
    roots: z.array(cid).max(100).optional(),
    base: cid.optional(),
  }),
]);
export type RelayedImport = z.infer<typeof importSchema>;

const partSchema = z.object({
  path: path.nullable(),
  isDirectory: z.boolean(),
  link: z.object({ type: z.enum(['hard', 'symbolic']), target: path }).optional(),
  attributes: z.object({ mode: count.optional(), mtime: z.string().max(64).optional() }).optional(),
  bytes: z.custom<Uint8Array>((value) => value instanceof Uint8Array).nullable(),
  last: z.boolean(),
});

const stepSchema = z.discriminatedUnion('type', [
  /** Refused with `disk-full` unless the member has room for `bytes`. */
  z.object({
    type: z.literal('open'),
    bytes: count,
    import: importSchema,
    copyTo: z.array(peerId).max(100),
    /** The member must also have a complete copy of the CAR's base. */
    needsBase: z.boolean().optional(),
  }),
  /** Without parts it only shows that the upload goes on. */
  z.object({ type: z.literal('parts'), parts: z.array(partSchema).max(relayPartsMax) }),
  /** Repeated until the answer has the items. */
  z.object({ type: z.literal('finish') }),
  z.object({ type: z.literal('abort') }),
  /**
   * Fails unless the member has these copies. It then keeps them until it has seen their pins.
   * With `isAwaited` their entry is still to come, and their leases are renewed.
   */
  z.object({
    type: z.literal('confirm'),
    cids: z.array(cid).max(100),
    isAwaited: z.boolean().optional(),
  }),
]);
export type RelayStep = z.infer<typeof stepSchema>;

export const relaySchema = z.looseObject({ id: z.string().min(1).max(64), step: stepSchema });
export type Relay = z.infer<typeof relaySchema>;

export const relayAnswerSchema = z.looseObject({
  items: z
    .array(z.object({ cid, given: cid.optional(), bytes: count, blocks: count, files: count }))
    .max(100)
    .optional(),
});
export type RelayAnswer = z.infer<typeof relayAnswerSchema>;
