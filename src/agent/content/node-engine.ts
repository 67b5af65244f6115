/** Creates this node's content engine from its configuration, and links it to its kubo. */

import { join } from 'node:path';
import type { CidText, Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createMutex } from '#base/system/mutex.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Config } from '#cluster/config/config.ts';
import { contentWarnings } from '#cluster/config/warnings.ts';
import { listenOf } from '#cluster/membership/membership.ts';
import type { Node } from '#cluster/node/node.ts';
import { databaseRoom } from '#cluster/replica/snapshot-transfer.ts';
import type { ContentEngine, MemberFacts } from '#content/api.ts';
import type { KuboLink, KuboOptions } from '#content/stores/kubo/kubo-link.ts';
import type { EmbeddedOptions } from '#content/stores/options.ts';
import { createEmbeddedEngine, type EngineDeps } from '#content/thread/embedded-engine.ts';
import { createRestingEngine } from '#content/thread/resting-engine.ts';
import type { Daemon } from '#daemons/api.ts';
import { recover, recoverAll } from '#daemons/cluster/rest.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { pinNamePrefix } from '#daemons/kubo/agent-pins.ts';
import type { Claim } from '#daemons/kubo/kubo-claim.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Context } from '../context.ts';
import { createKuboWatch, kuboStarting } from './kubo-watch.ts';

const roleCheckMs = 2000;

/**
 * The announced mesh addresses with the content port. A random port can't be forwarded, so none.
 */
function announceOf({ announce, content: { port } }: Config): string[] {
  return port === 0 ? [] : announce.map((address) => address.replace(/\/tcp\/\d+/, `/tcp/${port}`));
}

const askMsMax: Ms = 10_000;
/** Further pins are left to the peer's own check. */
const waitingMax = 1000;
const listMsMax: Ms = 45_000;

const peersOf = (daemons: Pick<Daemons, 'one'>): Daemon[] =>
  ['ipfs_cluster_service', 'ipfs_cluster_follow']
    .map((type) => daemons.one(type))
    .filter((peer) => peer.view().state === 'running');

/**
 * Asks this machine's ipfs-cluster peer to pin again what vanished from kubo. By itself the peer
 * notices that only every 12 minutes.
 */
function createPeerRecovery(daemons: Pick<Daemons, 'one'>) {
  const oneAtATime = createMutex();
  let waiting = 0;

  async function ask(cid: CidText): Promise<void> {
    const endpoint = peersOf(daemons)[0]?.endpoint();
    if (!endpoint) return;
    await withClient(endpoint, (client) =>
      withDeadline(askMsMax, 'ipfs-cluster', (signal) => recover(client, cid, signal, true)),
    );
  }

  return async (cid: CidText): Promise<void> => {
    if (waiting >= waitingMax) return;
    waiting += 1;
    await oneAtATime(() => ask(cid)).finally(() => {
      waiting -= 1;
    });
  };
}

/** The same for the pins that failed while kubo was away. A merely watched peer is exempt. */
async function recoverFailed(daemons: Pick<Daemons, 'one'>, isEngine: boolean): Promise<void> {
  for (const peer of peersOf(daemons)) {
    const endpoint = isEngine || peer.view().mode === 'managed' ? peer.endpoint() : null;
    if (endpoint === null) continue;
    await withClient(endpoint, (client) =>
      withDeadline(listMsMax, 'ipfs-cluster', (signal, onPart) =>
        recoverAll(client, signal, onPart),
      ),
    );
  }
}

export interface NodeEngineDeps extends Pick<Context, 'config' | 'folder' | 'event' | 'onFailure'> {
  readonly node: Pick<Node, 'networkKeys' | 'member' | 'directory' | 'certificate'>;
  readonly daemons: Pick<Daemons, 'one' | 'notePin' | 'noteCall'>;
  readonly onKubo: (link: KuboLink) => void;
  readonly members: MemberFacts;
}

export function createNodeEngine(
  deps: NodeEngineDeps,
  report: EngineDeps['report'],
): ContentEngine {
  const { node, config, folder, event } = deps;
  for (const { detail, remedy } of contentWarnings(config))
    event('content-not-announced', { detail, remedy });
  const { engine: name, gateways, reserveBytes, storeBytesMax } = config.content;
  const hasKubo = (config.daemons.ipfs?.mode ?? 'off') !== 'off';
  const kuboOptions = (): KuboOptions => ({
    engine: name,
    pinName: `${pinNamePrefix}${node.member.clusterId}`,
    ...(name === 'ipfs-cluster' && { userPinsIn: folder.path }),
    link: kuboStarting,
  });
  const recoverPin = createPeerRecovery(deps.daemons);
  const options: EmbeddedOptions = {
    dir: folder.contentDir,
    listen: listenOf(config, config.content.port),
    announce: announceOf(config),
    networkKey: node.networkKeys.keys(),
    reserveBytes,
    // Deletions come through the log. Without space for a snapshot, none would ever apply again.
    roomFor: { dir: folder.catalogDir, ...databaseRoom },
    storeBytesMax,
    gateways,
    ipfsNetwork: { ...config.ipfsNetwork, dir: join(config.data, 'ipfs-network', 'blocks') },
    kubo: hasKubo ? kuboOptions() : undefined,
  };
  const thread = createEmbeddedEngine(
    {
      members: deps.members,
      report: (reported) => {
        report(reported);
        if (reported.type === 'content-kubo-pin') deps.daemons.notePin(reported.error);
        if (reported.type === 'content-kubo-call') deps.daemons.noteCall(reported.ms);
        if (reported.type === 'content-pin-lost' && name === 'ipfs-cluster')
          recoverPin(reported.cid).catch((error) =>
            deps.onFailure('a pin was not recovered', error),
          );
      },
    },
    options,
  );
  node.networkKeys.onChange(thread.setNetworkKeys);
  const isLeecher = (): boolean => node.certificate().role === 'leecher';
  // The members fetch from a leecher's kubo, so they need their links to it.
  const resting = isLeecher() && !hasKubo ? createRestingEngine(thread, report, options) : null;
  const own = resting ?? thread;
  const promotion = createReconcileLoop({
    name: 'promote-resting-store',
    periodMs: roleCheckMs,
    run: async () => {
      if (!isLeecher()) await resting?.promote();
    },
    onFailure: (error) => deps.onFailure('the store did not start for the new role', error),
  });
  const engine: ContentEngine = {
    ...own,
    start: () => {
      node.directory.onChange(promotion.trigger);
      promotion.start();
      return own.start();
    },
    stop: async () => void (await Promise.all([promotion.stop(), own.stop()])),
  };
  if (!hasKubo) return engine;

  const claim: Claim = {
    clusterId: node.member.clusterId,
    node: config.nodeId,
    isMember: (other) => node.directory.configuration().members.some((one) => one.name === other),
  };
  const watch = createKuboWatch({
    daemon: deps.daemons.one('ipfs'),
    options: config.daemons.ipfs,
    servicePid: () => deps.daemons.one('ipfs_cluster_service').view().pid,
    claim: name === 'embedded' ? null : claim,
    onChange: (link) => {
      thread.setKubo(link);
      deps.onKubo(link);
    },
    onBack: () =>
      void recoverFailed(deps.daemons, name === 'ipfs-cluster').catch((error) =>
        deps.onFailure("ipfs-cluster's failed pins were not tried again", error),
      ),
    onFailure: (error) => deps.onFailure("kubo's state was not read", error),
  });
  return {
    ...engine,
    start: () => {
      watch.start();
      return engine.start();
    },
    stop: async () => void (await Promise.all([watch.stop(), engine.stop()])),
  };
}
