/** The adoption of an ipfs-cluster's pins. */
import { z } from 'zod';
import { flag, int, next, text, texts } from './parts.ts';

export const AdoptionPeer = z.object({
  id: text,
  name: text,
  node: z
    .object({ peerId: text, name: text })
    .nullable()
    .describe("The member that stores its copies in this peer's kubo"),
  progress: z
    .object({ taken: int, removed: int, left: int, isDone: flag, obstacle: text.nullable() })
    .nullable()
    .describe('How far that member is with the kubo pins of the peer, once finishing has begun'),
});
export const Adoption = z.object({
  peers: z.array(AdoptionPeer),
  isFinishing: flag,
  isNewSource: flag
    .optional()
    .describe('In answer to new peers: none of them is of the cluster that was last read'),
});

export const AdoptedPins = z.object({
  results: z.array(
    z.object({
      cid: text,
      outcome: z.enum(['new', 'changed', 'same', 'removed-here', 'skipped']),
      notes: texts,
    }),
  ),
});
export const AdoptedCids = z.object({ cids: texts, next });
export const AdoptedRemovals = z.object({
  removed: int,
  kept: int.describe('Pins that stay: they were made or changed here, are needed, or are not held'),
  requests: int.describe('Pins that have become pinning requests, at the end of an adoption'),
  allowed: int.describe('The removals that need no confirmation'),
  pins: z
    .array(z.object({ cid: text, name: text, wasUnpinned: flag }))
    .optional()
    .describe('The removed pins, and whether an agent saw ipfs-cluster unpin each'),
});

export const KuboLeftovers = z.object({
  hasKubo: flag.describe('False if the node stores its copies itself'),
  named: int.describe('Pins with a name, which a user has made'),
  unnamed: int,
  pins: z
    .array(z.object({ cid: text, isInPinset: flag }))
    .describe('The first 10,000 pins without a name'),
});
