/** Connects both sides of passed uploads to the mesh and the content engine. */
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import { matches, type Rule, type Tagged } from '#base/wire/files/pin-rule.ts';
import {
  relayAnswerSchema,
  relayRequest,
  relaySchema,
} from '#base/wire/replication/relay-message.ts';
import type { Predecessor } from '#cluster/catalog/fleet/query-fleet.ts';
import type { ReplicationDeps } from '../deps.ts';
import { isStoring } from '../plan/observed.ts';
import { createReceiver, type ReceiverDeps } from './receiver.ts';
import { type Base, createRelay, type OpenRelay, type RelayDeps } from './sender.ts';

export interface RelayPorts extends ReceiverDeps, Pick<RelayDeps, 'hostsOf' | 'takeSendTurn'> {
  readonly members: () => Promise<readonly (Tagged & { readonly peerId: PeerId })[]>;
  /** The allocation of this version, or else of the name's newest version that has one. */
  readonly holdersOf: (base: Base) => Promise<Predecessor | null>;
  /** The free bytes as last measured; null before that. */
  readonly bytesFree: () => number | null;
}

export function createUploadRelay(
  { node, health, isDraining }: ReplicationDeps,
  ports: RelayPorts,
): { readonly open: OpenRelay; serve(): void } {
  const { self, mesh, peers, directory } = node;

  const stores = (peer: PeerId): boolean =>
    directory
      .configuration()
      .members.some(({ peerId, role }) => peerId === peer && isStoring(role));
  const mayKeep = (peer: PeerId): boolean =>
    peer !== self && stores(peer) && health.of(peer).state === 'alive' && !isDraining(peer);

  async function candidates(on: Rule): Promise<PeerId[]> {
    const allowed = (await ports.members()).filter((member) => matches(on, member));
    return allowed.map(({ peerId }) => peerId).filter(mayKeep);
  }

  const open = createRelay({
    candidates,
    findElsewhere: async (base, on) => {
      const held = await ports.holdersOf(base);
      if (held === null || held.peers.includes(self) || !stores(self)) return null;
      const holders = (await candidates(on)).filter((peer) => held.peers.includes(peer));
      return { holders, bytes: held.bytes ?? 0 };
    },
    hostsOf: ports.hostsOf,
    takeSendTurn: ports.takeSendTurn,
    nameOf: directory.nameOf,
    hasRoom: async (bytes) => {
      if ((ports.bytesFree() ?? 0) >= bytes) return true;
      // The add reports a store that is down.
      const usage = await ports.engine.usage().catch(() => null);
      return usage === null || usage.bytesFree >= bytes;
    },
    ask: async (to, request, timeoutMs) => {
      const body = await mesh.request(to, relayRequest, encode(request), { timeoutMs });
      return decodeNodeMessage('relay answer', relayAnswerSchema, body);
    },
  });

  function serve(): void {
    const receive = createReceiver(ports);
    peers.serve(relayRequest, 'member', async (from, body) => {
      if (!stores(from) || !stores(self))
        throw new AgentError('forbidden', 'only masters and workers pass uploads to each other');
      return encode(await receive(from, decodeNodeMessage('relay', relaySchema, body)));
    });
  }

  return { open, serve };
}
