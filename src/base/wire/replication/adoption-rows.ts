/** Where an adoption of an ipfs-cluster is recorded: its state, and each node's hand-over. */

import { z } from 'zod';
import type { PeerId } from '../../brand.ts';
import { reservedPrefix } from '../reserved-keys.ts';
import { anyValue, defineRow } from '../row.ts';

export const theirPeerSchema = z.object({
  id: z.string().min(1).max(128),
  name: z.string().max(256),
  /** The peer id of its kubo; empty if the peer or the kubo did not answer. */
  kubo: z.string().max(128),
  /** The multiaddrs on which it listens for other peers. */
  addresses: z.array(z.string().max(512)).max(16),
});
export type TheirPeer = z.infer<typeof theirPeerSchema>;

export interface AdoptionState {
  /** `node` is the member that stores its copies in the peer's kubo. */
  readonly peers: readonly (TheirPeer & { readonly node: PeerId | null })[];
  readonly isFinishing: boolean;
}

export interface Progress {
  /** The version of the adoption's state that the node acted on. */
  readonly stateVersion: number;
  /** ipfs-cluster's kubo pins that became ours, that were removed, and that a user had made. */
  readonly taken: number;
  readonly removed: number;
  readonly left: number;
  readonly isDone: boolean;
  /** Why the node waits. */
  readonly obstacle: string | null;
}

export const adoptionState = defineRow(
  `${reservedPrefix}adoption/state`,
  anyValue<AdoptionState>(),
);
export const adoptionProgress = defineRow(`${reservedPrefix}adoption/node/`, anyValue<Progress>());
/** Exists once pins have come with the allocations that an ipfs-cluster gave them. */
export const takeOver = defineRow(`${reservedPrefix}adoption/taken-over`, anyValue<object>());

export const leftoversMax = 10_000;

/** The pins in a node's kubo that no agent made. Those without a name are listed. */
export const leftoversSchema = z.object({
  /** False if the node stores its copies itself. */
  hasKubo: z.boolean(),
  named: z.int().min(0),
  unnamed: z.int().min(0),
  pins: z.array(z.object({ cid: z.string(), isInPinset: z.boolean() })).max(leftoversMax),
});
export type Leftovers = z.infer<typeof leftoversSchema>;
