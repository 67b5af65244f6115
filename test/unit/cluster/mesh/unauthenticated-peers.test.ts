/** Whoever has the network key and is no member can't keep members out. */
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Connection, PeerId } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { multiaddr } from '@multiformats/multiaddr';
import { expect, test } from 'vitest';
import type { Host } from '#cluster/mesh/host.ts';
import {
  createLinks,
  expired,
  type UnauthenticatedPeer,
  unauthenticatedMax,
} from '#cluster/mesh/links.ts';

const visitor = (host: string, open: number, port = 4001): UnauthenticatedPeer => ({
  remoteAddr: multiaddr(`/ip4/${host}/tcp/${port}`),
  timeline: { open },
});

test('a peer that shows no certificate for 40 s is disconnected, unless it is joining', () => {
  const [old, young] = [visitor('10.0.0.1', 0), visitor('10.0.0.2', 10_000)];
  expect(expired([old, young], 40_000)).toEqual([]);
  expect(expired([old, young], 40_001)).toEqual([old]);
});

test('surplus peers from one address displace only each other, the oldest first', () => {
  const single = visitor('10.0.0.2', 0);
  const crowd = Array.from({ length: unauthenticatedMax + 2 }, (_, i) =>
    visitor('10.0.0.1', 1 + i, 2000 + i),
  );
  expect(expired([single, ...crowd], 1000)).toEqual(crowd.slice(0, 3));
});

test('where every stranger has an address of its own the oldest goes', () => {
  const all = Array.from({ length: unauthenticatedMax + 1 }, (_, i) =>
    visitor(`10.0.0.${i}`, 100 - i),
  );
  expect(expired(all, 1000)).toEqual([all.at(-1)]);
});

/** Links over a host of which only the connections are there. */
function listenerOf(members: readonly string[]) {
  const forgotten: string[] = [];
  const peerStore = { delete: async (peer: PeerId) => forgotten.push(peer.toString()) };
  const host = Object.assign(new EventTarget(), { peerStore });
  const turnedAway: string[] = [];
  const links = createLinks({
    host: host as unknown as Host,
    monoMs: () => 0,
    handlers: {
      knows: (peer) => members.includes(peer),
      onTurnedAway: (peer) => turnedAway.push(peer),
    },
    onChange: () => undefined,
    onConnection: () => undefined,
    onSurplus: () => undefined,
  });
  links.start();
  let count = 0;
  function come(peer: string, direction: Connection['direction'] = 'inbound'): () => void {
    count += 1;
    const connection = {
      ...visitor('10.0.0.1', Date.now(), count),
      id: `${count}`,
      remotePeer: peer,
      direction,
      status: 'open',
      abort: () => host.dispatchEvent(new CustomEvent('connection:close', { detail: connection })),
    };
    host.dispatchEvent(new CustomEvent('connection:open', { detail: connection }));
    return connection.abort;
  }
  return { links, turnedAway, forgotten, come };
}

test("peers without a certificate can't fill the node, and members still connect", () => {
  const { links, turnedAway, come } = listenerOf(['m1', 'm2']);
  for (let i = 0; i < 600; i++) come(`stranger${i}`);
  expect(links.all()).toHaveLength(unauthenticatedMax);
  expect(turnedAway).toHaveLength(600 - unauthenticatedMax);
  come('m1');
  for (let i = 0; i < 600; i++) come('m2');
  expect(links.connected('m1')).toBe(true);
  expect(links.state('m2')?.connections.length).toBeLessThanOrEqual(unauthenticatedMax + 8);
  expect(links.all().length).toBeLessThanOrEqual(unauthenticatedMax + 8 + 1);
});

test('however many come and go, few are remembered, here and by libp2p', async () => {
  const { links, forgotten, come } = listenerOf([]);
  const peers: string[] = [];
  for (let i = 0; i < 1030; i++)
    peers.push(peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toString());
  for (const peer of peers) come(peer)();
  expect(forgotten).toEqual(peers.slice(0, 6));
  expect(peers.filter((peer) => links.state(peer) !== null)).toHaveLength(1024);
});

test('a peer that this node has dialled is never disconnected for lack of a certificate', () => {
  const { links, come } = listenerOf([]);
  for (let i = 0; i < 2 * unauthenticatedMax; i++) come(`seed${i}`, 'outbound');
  expect(links.all()).toHaveLength(2 * unauthenticatedMax);
});
