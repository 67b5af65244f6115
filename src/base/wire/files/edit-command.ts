/**
 * The log commands that make an edit of a name take effect once or never. They need state version
 * 3. cluster/catalog/names/apply-edits.ts has their rules.
 */
import { z } from 'zod';
import { cid, peerId } from '../fields.ts';

export const editsMax = 256;

const logIndex = z.int().min(0);

/** Names the edits that a forwarder has passed to another node in one request. */
export const ticketSchema = z.object({
  id: z.string().min(1).max(200),
  /** The forwarder's applied index when it made the ticket. */
  since: logIndex,
});
export type Ticket = z.infer<typeof ticketSchema>;

/** A client's `Idempotency-Key`, and the SHA-256 of the request that it came with. */
export const requestKeySchema = z.looseObject({
  key: z.string().min(1).max(255),
  requestHash: z.string().length(64),
});

/** Begins the batch that moves a name, and names the edits that the batch makes. */
const editClaim = z.looseObject({
  type: z.literal('edit.claim'),
  /** The index under which the holders have leased the new state. */
  leaseIndex: logIndex,
  /** The state after the edits. */
  cid,
  /** The state's version if the name has it already. Otherwise it gets the entry's index. */
  version: logIndex.nullable(),
  /** `places` are the positions of the edits within their ticket. */
  tickets: z.array(ticketSchema.extend({ places: z.array(logIndex).max(editsMax) })).max(editsMax),
  keys: z.array(requestKeySchema).max(editsMax),
  /** The ids of the API tokens that the edits came with. */
  tokens: z.array(z.string().max(64)).max(editsMax),
});

/** Gives up the edits of a ticket that are not made yet. Its result lists those that are. */
const editSettle = z.looseObject({ type: z.literal('edit.settle'), ...ticketSchema.shape });

/** Raises two bounds, each at most to the entry's own index. */
const editFence = z.looseObject({
  type: z.literal('edit.fence'),
  /** No later entry relies on a lease with a lower index. */
  leases: logIndex,
  /** Older tickets are refused from now on, and their records are removed. */
  tickets: logIndex,
});

const peers = z.array(peerId).max(100);

/** Holders that a name's next edit takes out of its allocation, which then gets this reason. */
export const leavingSchema = z.object({ peers, reason: z.string().max(200) });
export type Leaving = z.infer<typeof leavingSchema>;

/** Passes a name's allocation on to the pin of its next state. Needs state version 4. */
const allocationAdvance = z.looseObject({
  type: z.literal('allocation.advance'),
  from: cid,
  cid,
  /**
   * The holders that the edit relies on. cluster/catalog/replication/positions.ts describes this
   * and the next two.
   */
  stored: peers.min(1),
  close: peers,
  failing: peers,
  /** Those of `stored` that lack damaged files. They count for the edit, but are no copies. */
  withHoles: peers.optional(),
  /** Holders outside the name's rule, which leave at once. Only entries of 0.6 list any. */
  outside: peers,
});

export const editCommands = [editClaim, editSettle, editFence, allocationAdvance] as const;

const editMark = Buffer.from('edit.claim');

/** Guesses without decoding, so it may decide only how soon followers apply the entry. */
export const looksLikeEdit = (data: Uint8Array): boolean =>
  Buffer.from(data.buffer, data.byteOffset, data.length).includes(editMark);
