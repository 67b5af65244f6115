/** The client on libp2p's own streams, without a socket and without a session's deadlines. */
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { AbstractStream } from '@libp2p/utils';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { silentLogger } from '#cluster/mesh/pnet/silent-logger.ts';
import { createAddressPolicy } from '#content/transfer/network/addresses.ts';
import { startBitswapClient } from '#content/transfer/network/bitswap-client.ts';
import { createProviders } from '#content/transfer/network/providers.ts';
import { blockMessage } from './block-message.ts';

const block = Buffer.from('the block');
const cid = CID.createV1(0x55, await sha256.digest(block));
const { signal } = new AbortController();

/** It discards what is sent. */
class QuietStream extends AbstractStream {
  constructor() {
    super({ id: '', log: silentLogger.forComponent('') });
  }
  sendData = ({ byteLength }: { byteLength: number }) => ({
    sentBytes: byteLength,
    canSendMore: true,
  });
  sendReset = (): void => undefined;
  sendPause = (): void => undefined;
  sendResume = (): void => undefined;
  sendCloseWrite = async (): Promise<void> => undefined;
  sendCloseRead = async (): Promise<void> => undefined;
}

function setUp() {
  let onStream: (stream: Stream, connection: Connection) => Promise<void>;
  const libp2p = {
    peerStore: { merge: () => undefined },
    addEventListener: () => undefined,
    handle: (_: string, handler: typeof onStream) => {
      onStream = handler;
    },
  } as unknown as Libp2p;
  const aborts: unknown[] = [];
  const connection = {
    status: 'open',
    remotePeer: 'peer',
    newStream: async () => new QuietStream(),
    abort: (why: unknown) => aborts.push(why),
  } as unknown as Connection;

  /** Resolves with the stream's status once the client has read it. */
  async function send(blocks: Uint8Array[], endsEarly: boolean): Promise<string> {
    const stream = new QuietStream();
    const prefix = Uint8Array.of(1, 0x55, 0x12, 32);
    const reading = endsEarly ? null : onStream(stream, connection);
    for (const data of blocks) stream.onData(blockMessage({ prefix, data }));
    stream.onRemoteCloseWrite();
    await (reading ?? onStream(stream, connection));
    return stream.status;
  }
  return { libp2p, connection, aborts, send };
}

test.each([true, false])('a stream is read and closed; it ends early: %s', async (endsEarly) => {
  const { libp2p, connection, send } = setUp();
  const asking = (await startBitswapClient(libp2p))(connection, cid, signal);
  expect(await send([], endsEarly)).toBe('closed');
  expect(await send([Buffer.from('another block'), block], endsEarly)).toBe('closed');
  expect(Buffer.from((await asking) ?? [])).toEqual(block);
});

test('a peer that sends wrong blocks without end is cut off', async () => {
  const { libp2p, connection, aborts, send } = setUp();
  const asking = (await startBitswapClient(libp2p))(connection, cid, signal).catch(String);
  const megabyte = Buffer.alloc(2 ** 20);
  for (let at = 0; at < 64; at++) await send([megabyte], false);
  expect(aborts).toHaveLength(1);
  expect(await asking).toContain('sends what nobody has asked for');
});

test('a peer gets two URLs, and a key for each set of its addresses', async () => {
  const { forPeer } = await createProviders(
    { libp2p: setUp().libp2p } as never,
    {} as never,
    createAddressPolicy(true),
  );
  const [first = '', ...others] = [1, 2, 3].map((port) => `/ip4/127.0.0.1/tcp/${port}`);
  const origins = [first, first, ...others].map((one) => `${one}/http`);
  expect(forPeer('peer', origins).map(({ name }) => name.at(-1))).toEqual(['1', '2']);
  const sets = [[first], others, ['/ip4/127.0.0.1/udp/1/quic-v1']];
  const sources = sets.flatMap((addresses) => forPeer('peer', addresses));
  expect(new Set(sources.map(({ name, key }) => key ?? name)).size).toBe(3);
  expect(sources.map(({ undialableReason }) => undialableReason !== undefined)).toEqual([
    false,
    false,
    true,
  ]);
});
