/**
 * Requests to the leader about the federation: a node's ipfs-cluster daemon, and the pins that a
 * follower should hold. Every field has a limit.
 */
import { z } from 'zod';
import { cid, peerId } from '../fields.ts';

/** CIDs in one answer; longer pinsets come in pages. */
export const pinsetPageMax = 5000;

/** The asker's daemon; the leader puts it into the catalog. */
export const clusterDaemonSchema = z.looseObject({
  kind: z.enum(['ipfs_cluster_service', 'ipfs_cluster_follow']),
  peerId,
  /** Multiaddrs without the peer id. */
  addresses: z.array(z.string().regex(/^\/[^\s,]{1,255}$/)).max(16),
});
export type ClusterDaemon = z.infer<typeof clusterDaemonSchema>;

export const clusterDaemonAnswerSchema = z.looseObject({ leads: z.boolean() });
export type ClusterDaemonAnswer = z.infer<typeof clusterDaemonAnswerSchema>;

/** What does the leader's service want this peer of the cluster to hold? In the order of CIDs. */
export const pinsetSchema = z.looseObject({
  peerId,
  after: cid.nullable(),
  /** The asker's own pinset differed from the last answer. */
  isDoubted: z.boolean().optional(),
});
export type PinsetRequest = z.infer<typeof pinsetSchema>;

export const pinsetAnswerSchema = z.looseObject({
  /** False: the answering node doesn't lead, or its service has not been read whole lately. */
  known: z.boolean(),
  cids: z.array(cid).max(pinsetPageMax),
  next: cid.nullable(),
});
export type PinsetAnswer = z.infer<typeof pinsetAnswerSchema>;

/** A pin that both sides have had, as its row in the catalog records it. */
const recordedPinSchema = z.looseObject({
  cid,
  /** The CIDs of its entries in ipfs-cluster. */
  spellings: z.array(cid).max(8),
  writtenAtMs: z.number(),
  rowVersion: z.int().min(0),
});
export type RecordedPin = z.infer<typeof recordedPinSchema>;

/** Which of these CIDs does your service list? */
export const pinsetHasSchema = z.looseObject({
  cids: z.array(cid).max(pinsetPageMax),
  pins: z.array(recordedPinSchema).max(pinsetPageMax).optional(),
});

export const pinsetHasAnswerSchema = z.looseObject({
  cids: z.array(cid).max(pinsetPageMax),
  /** Those of `pins` whose entry the service's present process has listed. */
  listedBefore: z.array(cid).max(pinsetPageMax).optional(),
});
export type PinsetHasAnswer = z.infer<typeof pinsetHasAnswerSchema>;
