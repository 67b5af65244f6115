/** What an agent gossips about its Filecoin node, and what it answers to other members about it. */
import { z } from 'zod';

/** A head at most this many epochs old counts as synced. */
export const syncedEpochsMax = 5;
export const chainAddressesMax = 4;
export const chainAddressCharactersMax = 200;
export const chainUpgradesMax = 4;

export type ChainState =
  | 'synced'
  /** It catches up, or nothing tells why it does not. */
  | 'behind'
  /** Its head stands still while another node is ahead. */
  | 'stuck'
  /** Its process runs, but its API does not answer. */
  | 'silent'
  | 'forked'
  | 'other-network'
  /** It differs from another node, and no credible majority says which is right. */
  | 'disputed'
  /** No node gets new blocks. */
  | 'halted';

const short = z.string().max(64);
const epochs = z.int().min(0);

const markSchema = z.object({
  height: epochs,
  key: short,
  /** The weight of the chain below that tipset, rounded to a double. */
  weight: z.number().min(0).optional(),
});

export const chainReportSchema = z.object({
  network: short,
  /** Lotus and Forest may name one network differently, so this CID identifies it. */
  genesis: z.string().max(128).nullable(),
  height: epochs,
  /** The age of its head when the report was made. */
  epochsBehind: epochs,
  /** Hashes of the tipset keys at some round heights below the head. */
  marks: z.array(markSchema).max(16),
  /** Its head or its download of headers has advanced in the last few epochs. */
  isMoving: z.boolean(),
  /** A `ChainState`, or one of a later release. */
  state: short,
  /** Multiaddrs with its peer id. Empty unless it is a managed Lotus. */
  addresses: z.array(z.string().max(chainAddressCharactersMax)).max(chainAddressesMax),
  canExport: z.boolean(),
  /** Its libp2p id, by which the others tell it from a peer outside the fleet. */
  peerId: z.string().max(128).optional(),
  /** How many of its peers are no member's node. Left out if that is unknown. */
  outsidePeers: z.int().min(0).optional(),
  /** The next network upgrades that its program knows. Left out if that is unknown. */
  upgrades: z
    .object({ heights: z.array(epochs).max(chainUpgradesMax), epochMs: z.number().min(0) })
    .optional(),
});
export type ChainReport = z.infer<typeof chainReportSchema>;

export const chainServesSchema = z.object({ serves: z.boolean() });
/** The secret with which the asking member pulls the snapshot over the content connection. */
export const chainExportSchema = z.object({ token: z.string().regex(/^[0-9a-f]{32}$/) });
