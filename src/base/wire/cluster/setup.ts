/** The part of a node's configuration that the machines of a fleet usually share. */
import { z } from 'zod';

/** Another node's words end up in a terminal, and in a configuration file. */
const word = z.string().regex(/^[a-z-]{1,32}$/);

export const setupSchema = z.object({
  engine: word,
  /** The configured modes. A daemon that the configuration does not mention is absent. */
  modes: z.object({
    ipfs: word.optional(),
    ipfs_cluster_service: word.optional(),
    ipfs_cluster_follow: word.optional(),
  }),
  /** kubo has `privateNetwork: true`. */
  isPrivate: z.boolean(),
  /** kubo has `network: local`. */
  isLocal: z.boolean(),
});
export type Setup = z.infer<typeof setupSchema>;
