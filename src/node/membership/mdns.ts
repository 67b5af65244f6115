/**
 * Members on one LAN find each other by multicast DNS, also where all of them have new addresses
 * and nothing that was kept or configured leads to anybody. Who knows no leader says where it is
 * and asks; who hears that says the same of itself with its next round. So a cluster that works is
 * silent. What is heard counts only of members, and only while there is no link to them, over which
 * they would say it themselves. The mesh dials whom it wants a link to, as often as it may.
 */
import { randomBytes } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import type { Ms } from '../../base/brand.ts';
import { addressesForOthers } from '../../base/network-cards.ts';
import type { Mesh } from '../../mesh/api.ts';
import { withoutPeer } from '../../mesh/dialer.ts';
import { createMulticast } from '../../mesh/multicast.ts';
import { pause } from '../../system/deadline.ts';
import { decodeMdns, encodeMdns, mdnsSaltBytes } from '../../wire/mdns.ts';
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

/** Listens and speaks until the signal ends it. Never rejects. */
export async function findByMdns(deps: MdnsDeps, open = createMulticast): Promise<void> {
  const { mesh, directory, leadership, networkKeys, signal, onFailure } = deps;
  let asked = false;

  function hear(packet: Buffer): void {
    const word = decodeMdns(packet, networkKeys.keys().accepted);
    if (word === null || word.from === mesh.peerId) return;
    const { from, asks, addresses } = word;
    if (!directory.isMember(from)) return;
    asked ||= asks;
    if (mesh.links().some(({ peerId, connected }) => connected && peerId === from)) return;
    const dialable = addressesForOthers(addresses, networkInterfaces());
    directory.foundAt(
      from,
      dialable.map((address) => `${address}/p2p/${from}`),
    );
  }

  function speak(asks: boolean): void {
    const told = addressesForOthers(mesh.addresses().map(withoutPeer), networkInterfaces());
    const word = { from: mesh.peerId, asks, addresses: told.slice(0, addressesMax) };
    // Who was away while the key was rotated has only the old one.
    for (const key of networkKeys.keys().accepted)
      lan.send(encodeMdns(word, key, randomBytes(mdnsSaltBytes)));
  }

  const orTell = (work: () => void): void => {
    try {
      work();
    } catch (error) {
      onFailure('members were not looked for by mDNS', error);
    }
  };
  const lan = open({ onPacket: (packet) => orTell(() => hear(packet)), onFailure });
  while (!signal.aborted) {
    orTell(() => {
      lan.look(networkInterfaces());
      const asks = leadership.view().leader === null;
      if (asks || asked) speak(asks);
      asked = false;
    });
    await pause(roundMs, signal);
  }
  lan.close();
}
