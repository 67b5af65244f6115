/**
 * A guarded connection by itself, without a host around it: all that is sent arrives in order past
 * slow readers, and both ends hear of its end.
 */
import { once } from 'node:events';
import type { Logger, MultiaddrConnection, StreamCloseEvent, Upgrader } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import { afterEach, expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { createProtector } from '#cluster/mesh/pnet/protector.ts';

const key = 'a1'.repeat(32);
const firstBytes = Buffer.from('\x13/multistream/1.0.0\n', 'latin1');
const silent: Logger = Object.assign(() => undefined, {
  error: () => undefined,
  trace: () => undefined,
  enabled: false,
  newScope: () => silent,
});
const ends: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

interface Pair {
  readonly dialler: MultiaddrConnection;
  readonly listener: MultiaddrConnection;
}

/** Both ends of one connection; the listener has read what every dialler begins with. */
async function connect(): Promise<Pair> {
  const guard = createProtector(() => ({ sending: key, accepted: [key] }))();
  const protect = async (connection: MultiaddrConnection): Promise<MultiaddrConnection> => {
    ends.push(() => connection.abort(new Error('the test is over')));
    // No second stream on top of it.
    expect(await guard.protect(connection)).toBe(connection);
    return connection;
  };
  const arrived = Promise.withResolvers<MultiaddrConnection>();
  const upgrader = {
    upgradeInbound: async (connection: MultiaddrConnection) =>
      arrived.resolve(await protect(connection)),
    upgradeOutbound: protect,
  } as unknown as Upgrader;
  const transport = tcp()({ logger: { forComponent: () => silent } });
  const tcpListener = transport.createListener({ upgrader });
  await tcpListener.listen(multiaddr('/ip4/127.0.0.1/tcp/0'));
  ends.push(() => tcpListener.close());
  const [address] = tcpListener.getAddrs();
  if (address === undefined) throw new Error('it listens nowhere');
  const signal = AbortSignal.timeout(60_000);
  const dialled: unknown = await transport.dial(address, { upgrader, signal });
  const dialler = dialled as MultiaddrConnection;
  dialler.send(firstBytes);
  const listener = await arrived.promise;
  expect((await drink(listener, firstBytes.length)).equals(firstBytes)).toBe(true);
  return { dialler, listener };
}

/** So many bytes, taken slowly: after each piece nothing is read for a turn. */
function drink(from: MultiaddrConnection, length: number): Promise<Buffer> {
  return new Promise((resolve) => {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    const take = ({ data }: { data: { subarray(): Uint8Array; byteLength: number } }): void => {
      parts.push(data.subarray());
      bytes += data.byteLength;
      if (bytes >= length) {
        from.removeEventListener('message', take);
        resolve(Buffer.concat(parts));
        return;
      }
      from.pause();
      setImmediate(() => from.resume());
    };
    from.addEventListener('message', take);
  });
}

/** Sends as fast as it may; answers how often it had to wait. */
async function pour(to: MultiaddrConnection, bytes: Buffer): Promise<number> {
  // No multiple of anything that a layer below counts in.
  const piece = 300_007;
  let waits = 0;
  for (let at = 0; at < bytes.length; at += piece) {
    if (to.send(bytes.subarray(at, at + piece))) continue;
    waits += 1;
    await to.onDrain();
  }
  return waits;
}

function noise(seed: number, megabytes: number): Buffer {
  const prng = createPrng(seed);
  const block = Buffer.from(Array.from({ length: 65_537 }, () => prng.int(256)));
  return Buffer.alloc(megabytes * 1024 * 1024, block);
}

test('many megabytes both ways at once, past slow readers', async () => {
  const { dialler, listener } = await connect();
  const [there, back] = [noise(1, 24), noise(2, 24)];
  const [gotThere, gotBack, ...waits] = await Promise.all([
    drink(listener, there.length),
    drink(dialler, back.length),
    pour(dialler, there),
    pour(listener, back),
  ]);
  expect([gotThere.equals(there), gotBack.equals(back)]).toEqual([true, true]);
  expect(Math.min(...waits)).toBeGreaterThan(1);
});

test('what was sent before the close arrives, and the other end closes without an error', async () => {
  const { dialler, listener } = await connect();
  const sent = noise(3, 8);
  const closed = once(listener, 'close') as Promise<[StreamCloseEvent]>;
  const got = drink(listener, sent.length);
  dialler.send(sent);
  await dialler.close();
  expect((await got).equals(sent)).toBe(true);
  const [{ error }] = await closed;
  expect(error).toBeUndefined();
  expect([dialler.status, listener.status]).toEqual(['closed', 'closed']);
});

test('an abort ends both sides at once, whatever waits', async () => {
  const { dialler, listener } = await connect();
  const closed = once(listener, 'close') as Promise<[StreamCloseEvent]>;
  listener.pause();
  expect(dialler.send(noise(4, 24))).toBe(false);
  listener.resume();
  dialler.abort(new Error('enough'));
  const [{ error }] = await closed;
  expect(error).toBeInstanceOf(Error);
  expect([dialler.writeBufferLength, dialler.status, listener.status]).toEqual([
    0,
    'aborted',
    'aborted',
  ]);
  expect(() => dialler.send(firstBytes)).toThrow();
});
