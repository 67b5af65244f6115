/** Keeps what the content thread has said about its own condition, for the health score. */
import type { PeerId } from '../base/brand.ts';
import type { EngineEvent } from '../content/thread/embedded-engine.ts';
import type { Directory } from '../node/replica/peer-directory.ts';

export interface StoreConditions {
  /** The members whose content connection has gone silent. */
  readonly silentPeers: readonly PeerId[];
  /** kubo's garbage collection has been running for a long time. */
  readonly isCollecting: boolean;
}

export function createStoreConditions(directory: Directory): {
  note(event: EngineEvent): void;
  now(): StoreConditions;
} {
  let hosts: readonly string[] = [];
  let isCollecting = false;

  const isSilent = (member: PeerId): boolean =>
    hosts.includes(directory.infoOf(member).content?.peerId ?? '');

  return {
    note: (event) => {
      if (event.type === 'content-silent') hosts = event.hosts;
      if (event.type === 'content-collecting') isCollecting = event.isCollecting;
      if (event.type !== 'content-died') return;
      hosts = [];
      isCollecting = false;
    },
    now: () => {
      const members = directory.configuration().members.map(({ peerId }) => peerId);
      return { silentPeers: hosts.length === 0 ? [] : members.filter(isSilent), isCollecting };
    },
  };
}
