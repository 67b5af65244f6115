/**
 * Lets members on one LAN find each other by multicast DNS, even when every saved and configured
 * address is stale. A node that knows no leader announces its addresses and asks for the others'.
 * They answer in their next round, so a working cluster is silent. Announcements count only from
 * members, and only while there is no link over which the member would report its addresses itself.
 * The mesh still decides whom to dial, and how often.
 */
import { randomBytes } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { addressesForOthers } from '#base/network-cards.ts';
import { pause } from '#base/system/deadline.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';
import { decodeMdns, encodeMdns, mdnsSaltBytes } from '#base/wire/cluster/mdns.ts';
import type { Mesh } from '../mesh/api.ts';
import { withoutPeer } from '../mesh/dialer.ts';
import { createMulticast } from '../mesh/multicast.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { Directory } from '../replica/peer-directory.ts';
import type { KeyRing } from '../trust/network-key-ring.ts';

const roundMs: Ms = 5000;
const addressesMax = 16;

export interface MdnsDeps {
  readonly mesh: Pick<Mesh, 'peerId' | 'addresses' | 'links'>;
  readonly directory: Pick<Directory, 'isMember' | 'foundAt'>;
  readonly leadership: Pick<Leadership, 'view'>;
  readonly networkKeys: Pick<KeyRing, 'keys'>;
  readonly signal: AbortSignal;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** Listens and announces until the signal aborts. Never rejects. */
export async function findByMdns(deps: MdnsDeps, open = createMulticast): Promise<void> {
  const { mesh, directory, leadership, networkKeys, signal, onFailure } = deps;
  let asked = false;

  function receive(packet: Buffer): void {
    const message = decodeMdns(packet, networkKeys.keys().accepted);
    if (message === null || message.from === mesh.peerId) return;
    const { from, asks, addresses } = message;
    if (!directory.isMember(from)) return;
    asked ||= asks;
    if (mesh.links().some(({ peerId, connected }) => connected && peerId === from)) return;
    const dialable = addressesForOthers(addresses, networkInterfaces());
    directory.foundAt(
      from,
      dialable.map((address) => `${address}/p2p/${from}`),
    );
  }

  function announce(asks: boolean): void {
    const reachable = addressesForOthers(mesh.addresses().map(withoutPeer), networkInterfaces());
    const message = { from: mesh.peerId, asks, addresses: reachable.slice(0, addressesMax) };
    // A member that missed a key rotation has only the old key.
    for (const key of networkKeys.keys().accepted)
      lan.send(encodeMdns(message, key, randomBytes(mdnsSaltBytes)));
  }

  const orReport = (work: () => void): void => {
    try {
      work();
    } catch (error) {
      onFailure('the mDNS search for members failed', error);
    }
  };
  const lan = open({ onPacket: (packet) => orReport(() => receive(packet)), onFailure });
  while (!signal.aborted) {
    orReport(() => {
      lan.look(networkInterfaces());
      const asks = leadership.view().leader === null;
      if (asks || asked) announce(asks);
      asked = false;
    });
    await pause(roundMs, signal);
  }
  lan.close();
}
