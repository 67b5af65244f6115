import { once } from 'node:events';
import { connect } from 'node:net';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { encodeFrame } from '#content/transfer/tls/frames.ts';
import { secureOutbound } from '#content/transfer/tls/handshake.ts';
import type { Open } from '../../engine-fixture.ts';

export const frame = (type: number, ...parts: Uint8Array[]) =>
  Buffer.concat(encodeFrame(type, parts));

/** A peer whose frames the test writes. Nobody can dial it. */
export async function scriptedPeer(networkKey = 'ef'.repeat(32)) {
  const privateKey = await generateKeyPair('Ed25519');
  const provider = { peerId: `${peerIdFromPrivateKey(privateKey)}`, addresses: [], tls: true };
  async function dial({ engine }: Open, signer = privateKey) {
    const raw = connect(Number(engine.provider().addresses[0]?.split('/')[4]), '127.0.0.1');
    await once(raw, 'connect');
    const claimed = { publicKey: privateKey.publicKey, sign: (it: Buffer) => signer.sign(it) };
    const networkKeys = () => onlyNetworkKey(networkKey);
    const offers = { onRequest: null, onPush: async () => undefined };
    const deps = { privateKey: claimed as typeof privateKey, networkKeys, ...offers };
    const { socket } = await secureOutbound(deps, raw);
    return { socket, closed: new Promise((resolve) => socket.once('close', resolve)) };
  }
  return { provider, dial };
}
