/** The content engine of this node, as its configuration and its network's keys want it. */
import type { ContentEngine } from '../content/api.ts';
import { createEmbeddedEngine, type EngineDeps } from '../content/embedded/embedded-engine.ts';
import type { Config } from '../node/config/config.ts';
import { contentWarnings } from '../node/config/warnings.ts';
import { listenOf } from '../node/membership/membership.ts';
import { databaseRoom } from '../node/replica/snapshot-transfer.ts';
import type { ReplicationDeps } from './api.ts';

/** What is announced of the mesh, with the port of content: a random one can't be let through. */
function announceOf({ announce, content: { port } }: Config): string[] {
  return port === 0 ? [] : announce.map((address) => address.replace(/\/tcp\/\d+/, `/tcp/${port}`));
}

export function createNodeEngine(
  { node, config, folder, event }: ReplicationDeps,
  report: EngineDeps['report'],
): ContentEngine {
  for (const { detail, remedy } of contentWarnings(config))
    event('content-not-announced', { detail, remedy });
  const engine = createEmbeddedEngine(
    { report },
    {
      dir: folder.contentDir,
      listen: listenOf(config, config.content.port),
      announce: announceOf(config),
      networkKey: node.networkKeys.keys(),
      reserveBytes: config.content.reserveBytes,
      // Content goes by the log: where no snapshot fits, nothing would ever be deleted again.
      roomFor: { dir: folder.catalogDir, ...databaseRoom },
      storeBytesMax: config.content.storeBytesMax,
    },
  );
  node.networkKeys.onChange(engine.setNetworkKeys);
  return engine;
}
