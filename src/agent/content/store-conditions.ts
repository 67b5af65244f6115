/** Keeps what the content thread has said about its own condition, for health and status. */

import type { PeerId } from '#base/brand.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import type { StoreConditions } from '#content/api.ts';
import type { EngineEvent } from '#content/thread/embedded-engine.ts';

export function createStoreConditions(directory: Directory): {
  note(event: EngineEvent): void;
  now(): StoreConditions;
} {
  let hosts: readonly string[] = [];
  let isCollecting = false;
  let sending = 0;
  let unrepaired: string | null = null;
  let unwritable: string | null = null;
  let deathCause: string | null = null;

  const isSilent = (member: PeerId): boolean =>
    hosts.includes(directory.infoOf(member).content?.peerId ?? '');

  return {
    note: (event) => {
      if (event.type === 'content-silent') hosts = event.hosts;
      if (event.type === 'content-collecting') isCollecting = event.isCollecting;
      if (event.type === 'content-sending') sending = event.bytesPerSecond;
      if (event.type === 'content-unrepaired') unrepaired = event.defect;
      if (event.type === 'content-unwritable') unwritable = event.error;
      if (event.type === 'content-restarted') deathCause = null;
      if (event.type !== 'content-died') return;
      deathCause = event.error;
      unrepaired = null;
      unwritable = null;
      hosts = [];
      sending = 0;
      isCollecting = false;
    },
    now: () => {
      const members = directory.configuration().members.map(({ peerId }) => peerId);
      const silentPeers = hosts.length === 0 ? [] : members.filter(isSilent);
      return { silentPeers, isCollecting, unrepaired, unwritable, sending, deathCause };
    },
  };
}
