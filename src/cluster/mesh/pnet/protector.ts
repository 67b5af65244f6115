/**
 * The private network's connection protector, with support for several keys. On the wire it equals
 * @libp2p/pnet and kubo: each side sends a nonce, then each direction is encrypted with the key and
 * its nonce.
 *
 * The dialler uses the current sending key. The listener finds the key among those it accepts by
 * decrypting the first bytes, and replies with it, so a node with an older key can still connect.
 * Open connections keep the key that they began with.
 */

import type { AbortOptions, ConnectionProtector, MultiaddrConnection } from '@libp2p/interface';
import { byteStream } from '@libp2p/utils';
import { LRUCache } from 'lru-cache';
import xsalsa20 from 'xsalsa20';
import { AgentError } from '#base/error.ts';
import type { HandshakeWatch } from '#base/wire/cluster/handshake-watch.ts';
import type { NetworkKeys } from '#base/wire/trust/network-key.ts';
import { cipherInline, type SocketStream, socketStreamOf } from './inline-cipher.ts';

const nonceBytes = 24;
const dialsKeptMax = 256;
/** What every dialler sends first: the multistream-select header. */
const firstBytes = Buffer.from('\x13/multistream/1.0.0\n', 'latin1');
/** The timeout of a whole exchange, unless the caller sets its own. */
const exchangeMsMax = 10_000;

/** Bytes on the wire, all connections of a host together, since it was made. */
export interface Traffic {
  sent: number;
  received: number;
}

export interface Watched {
  /** Counted up. */
  readonly traffic?: Traffic | undefined;
  readonly watch?: HandshakeWatch | undefined;
}

type Bytes = ReturnType<typeof byteStream<SocketStream>>;

const cipherOf = (nonce: Uint8Array, key: string) => xsalsa20(nonce, Buffer.from(key, 'hex'));

export function createProtector(
  keys: () => NetworkKeys,
  { traffic, watch }: Watched = {},
): () => ConnectionProtector {
  /** The nonces of the last dials. A peer's loopback or bridge address may lead back here. */
  const dialled = new LRUCache<string, true>({ max: dialsKeptMax });

  async function protect(
    connection: MultiaddrConnection,
    options: AbortOptions = { signal: AbortSignal.timeout(exchangeMsMax) },
  ): Promise<MultiaddrConnection> {
    const stream = socketStreamOf(connection);
    if (traffic !== undefined) count(stream, traffic);
    const bytes = byteStream(stream);
    const local = crypto.getRandomValues(new Uint8Array(nonceBytes));
    if (connection.direction === 'outbound') dialled.set(Buffer.from(local).toString('hex'), true);
    const [remote] = await Promise.all([
      read(bytes, nonceBytes, options),
      bytes.write(local, options),
    ]);
    if (!dialled.has(Buffer.from(remote).toString('hex'))) watch?.began(connection);
    if (connection.direction === 'outbound') {
      const { sending } = keys();
      const ciphers = { inbound: cipherOf(remote, sending), outbound: cipherOf(local, sending) };
      cipherInline(bytes.unwrap(), ciphers);
      return stream;
    }
    const words = await read(bytes, firstBytes.length, options);
    const { accepted } = keys();
    const used = accepted.find((key) => isOpenedBy(key, remote, words));
    if (used === undefined)
      throw new AgentError(
        'network-key-mismatch',
        `${connection.remoteAddr} used none of the ${accepted.length} network keys accepted here`,
      );
    // The next reader needs these bytes too.
    bytes.unwrap().unshift(words);
    cipherInline(stream, { inbound: cipherOf(remote, used), outbound: cipherOf(local, used) });
    return stream;
  }
  return () => ({ protect }) as ConnectionProtector;
}

async function read(bytes: Bytes, length: number, options: AbortOptions): Promise<Uint8Array> {
  return (await bytes.read({ bytes: length, ...options })).subarray();
}

/** The cipher state is released at once, so a failed attempt leaves nothing behind. */
function isOpenedBy(key: string, nonce: Uint8Array, words: Uint8Array): boolean {
  const cipher = cipherOf(nonce, key);
  const opened = firstBytes.equals(cipher.update(words));
  cipher.finalize();
  return opened;
}

/**
 * Counts below the cipher, so handshakes are included. An event listener would be taken for a
 * reader.
 */
function count(stream: SocketStream, traffic: Traffic): void {
  const write = stream.sendData.bind(stream);
  const take = stream.onData.bind(stream);
  traffic.received += stream.readBufferLength;
  stream.sendData = (data) => {
    const result = write(data);
    traffic.sent += result.sentBytes;
    return result;
  };
  stream.onData = (data) => {
    traffic.received += data.byteLength;
    take(data);
  };
}
