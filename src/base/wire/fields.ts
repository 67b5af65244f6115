/** Field schemas that many messages and log entries share. */
import { z } from 'zod';

export const peerId = z.string().min(1).max(128);
export const cid = z.string().min(10).max(128);
/** 16 bytes: ids of clusters, epochs and sessions. */
export const hex32 = z.string().regex(/^[0-9a-f]{32}$/);
export const networkKeyHex = z.string().regex(/^[0-9a-f]{64}$/);
export const fingerprintSchema = z.string().regex(/^[0-9a-f]{8}$/);

export const indexTypes = [
  'embeddings',
  'peer_lists',
  'knowledge_graph',
  'content_metadata',
  'replication_state',
] as const;

export type IndexType = (typeof indexTypes)[number];

/**
 * The fields that a loose schema declares, read-only at every depth. Without the index signature of
 * `z.infer`, a misspelt field is a type error.
 */
export type Declared<T> = T extends string | number | boolean | null | undefined | Uint8Array
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Declared<Item>[]
    : { readonly [Key in keyof T as string extends Key ? never : Key]: Declared<T[Key]> };
