/**
 * Secures a connection between content hosts, and proves who is at its other end.
 *
 * TLS 1.3 runs with a pre-shared key derived from the network key, and with an ephemeral key
 * exchange. The dialler names its key by the fingerprint, so keys rotate as in the mesh. Each side
 * then sends a hello: flags (1 byte), its Ed25519 public key (32) and a signature (64). It signs
 * the session's exported secret (RFC 8446, section 7.5), its role and the pre-shared key, so a
 * hello is worthless in any other session or direction.
 */
import { createHmac } from 'node:crypto';
import type { Socket } from 'node:net';
import { type ConnectionOptions, connect, createServer, type TLSSocket } from 'node:tls';
import { publicKeyFromRaw } from '@libp2p/crypto/keys';
import { peerIdFromPublicKey } from '@libp2p/peer-id';
import { AgentError } from '#base/error.ts';
import { networkKeyFingerprint } from '#base/wire/trust/network-key.ts';
import type { TransportDeps } from '../transport.ts';
import { encodeFrame, frameTypes, protocolError } from './frames.ts';

const label = 'bellwether content 1';
const tlsOptions = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
const offsets = { flags: 5, publicKey: 6, signature: 38, end: 102 };

/** `isLeg`: the connection is dialled for a circuit, and a token follows (circuits.ts). */
/** A member of release 0.7 makes circuits only with hosts that say `knowsCircuits`. */
const helloFlags = { answersRequests: 1, takesPushes: 2, knowsCircuits: 4, isLeg: 8 } as const;

export const hasFlag = (of: Pick<Secured, 'flags'>, flag: keyof typeof helloFlags): boolean =>
  (of.flags & helloFlags[flag]) !== 0;

type Role = 'dialler' | 'listener';
export type HandshakeDeps = Pick<
  TransportDeps,
  'privateKey' | 'networkKeys' | 'onRequest' | 'onPush'
>;

/** A connection whose peer has proved its key. Its next byte begins a frame. */
export interface Secured {
  readonly socket: TLSSocket;
  readonly peer: string;
  readonly flags: number;
}

const pskOf = (networkKey: string): Buffer =>
  createHmac('sha256', Buffer.from(networkKey, 'hex')).update(label).digest();

function statementOf(socket: TLSSocket, psk: Buffer, role: Role): Buffer {
  const secret = socket.exportKeyingMaterial(32, `EXPORTER ${label}`, Buffer.from(role));
  return createHmac('sha256', psk).update(secret).digest();
}

const closedEarly = (): AgentError =>
  new AgentError('unavailable', 'the connection was closed during the handshake');

/** Reads the next bytes, and leaves the rest in the socket. */
export function readExactly(socket: TLSSocket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const read = (): void => {
      const bytes: Buffer | null = socket.read(count);
      if (bytes === null) return;
      socket.off('readable', read);
      if (bytes.length === count) resolve(bytes);
      else reject(closedEarly());
    };
    if (socket.destroyed) return reject(closedEarly());
    socket.on('readable', read);
    socket.once('close', () => reject(closedEarly()));
  });
}

async function exchangeHellos(
  { privateKey, onRequest, onPush }: HandshakeDeps,
  { socket, psk, role, isLeg }: { socket: TLSSocket; psk: Buffer; role: Role; isLeg: boolean },
): Promise<Secured> {
  const theirs = statementOf(socket, psk, role === 'dialler' ? 'listener' : 'dialler');
  const signature = await privateKey.sign(statementOf(socket, psk, role));
  const flags = Uint8Array.of(
    (onRequest === null ? 0 : helloFlags.answersRequests) |
      (onPush === null ? 0 : helloFlags.takesPushes) |
      helloFlags.knowsCircuits |
      (isLeg ? helloFlags.isLeg : 0),
  );
  const parts = [flags, privateKey.publicKey.raw, signature];
  socket.write(Buffer.concat(encodeFrame(frameTypes.hello, parts)));
  const hello = await readExactly(socket, offsets.end);
  if (hello[0] !== frameTypes.hello) throw protocolError('it sent no hello');
  const publicKey = publicKeyFromRaw(hello.subarray(offsets.publicKey, offsets.signature));
  if (!(await publicKey.verify(theirs, hello.subarray(offsets.signature))))
    throw protocolError('its signature is wrong');
  return {
    socket,
    peer: peerIdFromPublicKey(publicKey).toString(),
    flags: hello.readUInt8(offsets.flags),
  };
}

/** Rejects if the handshake fails or `raw` is destroyed. The caller then destroys `raw`. */
export async function secureOutbound(
  deps: HandshakeDeps,
  raw: Socket,
  isLeg = false,
): Promise<Secured> {
  const { sending } = deps.networkKeys();
  const psk = pskOf(sending);
  const socket = connect({
    ...tlsOptions,
    socket: raw,
    pskCallback: () => ({ psk, identity: networkKeyFingerprint(sending) }),
    // There is no certificate. The hello proves the peer.
    checkServerIdentity: () => undefined,
  } satisfies ConnectionOptions);
  await new Promise((resolve, reject) => {
    socket.once('secureConnect', resolve);
    socket.on('error', reject);
    socket.once('close', () => reject(closedEarly()));
  });
  return exchangeHellos(deps, { socket, psk, role: 'dialler', isLeg });
}

/** Rejects if the handshake fails or `raw` is destroyed. The caller then destroys `raw`. */
export async function secureInbound(deps: HandshakeDeps, raw: Socket): Promise<Secured> {
  let psk: Buffer | undefined;
  // Without a certificate, this server completes a handshake only with a key that it knows.
  const server = createServer({
    ...tlsOptions,
    pskCallback: (_, identity) => {
      const key = deps.networkKeys().accepted.find((it) => networkKeyFingerprint(it) === identity);
      psk = key === undefined ? undefined : pskOf(key);
      return psk ?? null;
    },
  });
  const socket = await new Promise<TLSSocket>((resolve, reject) => {
    server.once('secureConnection', resolve);
    server.on('tlsClientError', reject);
    raw.once('close', () => reject(closedEarly()));
    server.emit('connection', raw);
  });
  // An error closes the socket, and its user notices that.
  socket.on('error', () => undefined);
  if (psk === undefined) throw protocolError('it used no network key');
  return exchangeHellos(deps, { socket, psk, role: 'listener', isLeg: false });
}
