/** Applies `content.sendBytesPerSecond` to the members in other zones, as they and it change. */

import type { Ms, PeerId } from '#base/brand.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { Cancel } from '#base/system/ticks.ts';
import type { ContentEngine } from '#content/api.ts';
import type { ReplicationDeps } from './deps.ts';

/** The cluster's settings change in place, without an event. */
const checkMs: Ms = 1000;

export interface NodeSendLimit {
  start(): void;
  stop(): void;
  appliesTo(peer: PeerId): boolean;
  /** Resolves when blocks of this size may go to the member through the mesh. */
  turn(peer: PeerId, bytes: number): Promise<void>;
}

export function createNodeSendLimit(
  { node, config }: Pick<ReplicationDeps, 'node' | 'config'>,
  engine: Pick<ContentEngine, 'setSendLimit' | 'takeSendTurn'>,
): NodeSendLimit {
  const { directory } = node;
  let cancel: Cancel | undefined;

  const appliesTo = (peer: PeerId): boolean =>
    config.content.sendBytesPerSecond > 0 &&
    peer !== node.self &&
    directory.infoOf(peer).certificate?.zone !== node.certificate().zone;

  function update(): void {
    const bytesPerSecond = config.content.sendBytesPerSecond || null;
    const far = bytesPerSecond === null ? [] : directory.providers(appliesTo);
    engine.setSendLimit({ bytesPerSecond, hosts: far.map(({ peerId }) => peerId) });
  }

  return {
    start: () => {
      directory.onChange(update);
      update();
      cancel = startLoop('update-send-limit', checkMs, update);
    },
    stop: () => cancel?.(),
    appliesTo,
    turn: async (peer, bytes) => {
      if (bytes === 0 || !appliesTo(peer)) return;
      const host = directory.infoOf(peer).content?.peerId ?? '';
      // An engine that is down sends nothing itself, and must not stop an edit.
      await engine.takeSendTurn(host, bytes).catch(() => undefined);
    },
  };
}
