/**
 * Records what each cluster daemon was last started with, in a file beside it. An agent that adopts
 * the daemon later can then see whether the catalog has changed. The file holds no secret.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import {
  type FederationView,
  peerAddresses,
  trustedPeers,
} from '../../daemons/cluster/federation.ts';
import { writeDurably } from '../../system/durable-file.ts';

const launchSchema = z.object({ trusted: z.string(), addresses: z.string() });
export type LaunchNote = z.infer<typeof launchSchema>;

export const launchOf = (view: FederationView, own: string): LaunchNote => ({
  trusted: trustedPeers(view).sort().join(' '),
  addresses: peerAddresses(view, own).sort().join(' '),
});

export interface LaunchNotes {
  read(type: string): LaunchNote | null;
  write(type: string, note: LaunchNote): Promise<void>;
}

/** An unreadable file counts as an empty configuration, so the daemon is restarted. */
const damaged: LaunchNote = { trusted: '', addresses: '' };

function parse(text: string): LaunchNote {
  try {
    return launchSchema.parse(JSON.parse(text));
  } catch (thrown) {
    if (thrown instanceof SyntaxError || thrown instanceof z.ZodError) return damaged;
    throw thrown;
  }
}

export function createLaunchNotes(dataFolder: string): LaunchNotes {
  const fileOf = (type: string): string => join(dataFolder, 'daemons', type, 'federation.json');
  return {
    read: (type) => (existsSync(fileOf(type)) ? parse(readFileSync(fileOf(type), 'utf8')) : null),
    write: (type, note) => writeDurably(fileOf(type), `${JSON.stringify(note)}\n`),
  };
}
