/** Creates this node's content engine from its configuration and its network keys. */
import type { ContentEngine } from '../content/api.ts';
import { createEmbeddedEngine, type EngineDeps } from '../content/embedded/embedded-engine.ts';
import type { Config } from '../node/config/config.ts';
import { contentWarnings } from '../node/config/warnings.ts';
import { listenOf } from '../node/membership/membership.ts';
import { databaseRoom } from '../node/replica/snapshot-transfer.ts';
import type { ReplicationDeps } from './api.ts';

/**
 * The announced mesh addresses with the content port. A random port can't be forwarded, so none.
 */
function announceOf({ announce, content: { port } }: Config): string[] {
  return port === 0 ? [] : announce.map((address) => address.replace(/\/tcp\/\d+/, `/tcp/${port}`));
}

export interface NodeEngineDeps extends Pick<ReplicationDeps, 'config' | 'folder' | 'event'> {
  readonly node: Pick<ReplicationDeps['node'], 'networkKeys'>;
}

export function createNodeEngine(
  { node, config, folder, event }: NodeEngineDeps,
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
      // Deletions come through the log. Without space for a snapshot, none would ever apply again.
      roomFor: { dir: folder.catalogDir, ...databaseRoom },
      storeBytesMax: config.content.storeBytesMax,
    },
  );
  node.networkKeys.onChange(engine.setNetworkKeys);
  return engine;
}
