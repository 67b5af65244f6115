/** Noise without its exceptions: the same bytes arrive, in frames of any size. */

import { yamux } from '@chainsafe/libp2p-yamux';
import type { Stream } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { createLibp2p, type Libp2p } from 'libp2p';
import { afterEach, expect, test, vi } from 'vitest';
import { quietNoise } from '#cluster/mesh/pnet/noise.ts';

const hosts: Libp2p[] = [];
afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.all(hosts.splice(0).map((host) => host.stop()));
});

async function makeHost(): Promise<Libp2p> {
  const host = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [quietNoise()],
    streamMuxers: [yamux()],
    connectionMonitor: { enabled: false },
  });
  hosts.push(host);
  return host;
}

/** What comes back once all that was sent is there. */
function echoOf(stream: Stream, sent: Buffer): Promise<Buffer> {
  return new Promise((resolve) => {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    const take = ({ data }: { data: { subarray(): Uint8Array; byteLength: number } }): void => {
      parts.push(data.subarray());
      bytes += data.byteLength;
      if (bytes < sent.length) return;
      stream.removeEventListener('message', take);
      resolve(Buffer.concat(parts));
    };
    stream.addEventListener('message', take);
    stream.send(sent);
  });
}

test('reading pieces of any size throws no exception internally', async () => {
  const [a, b] = await Promise.all([makeHost(), makeHost()]);
  await b.handle('/echo/1', (stream) =>
    stream.addEventListener('message', ({ data }) => void stream.send(data.subarray())),
  );
  const stream = await a.dialProtocol(b.getMultiaddrs(), '/echo/1');
  await echoOf(stream, Buffer.from('the protocol is agreed on'));
  const thrown = vi.spyOn(globalThis, 'RangeError');
  for (const bytes of [1, 500, 65_535, 200_000]) {
    const sent = Buffer.alloc(bytes, `${bytes} `);
    expect((await echoOf(stream, sent)).equals(sent)).toBe(true);
  }
  expect(thrown).not.toHaveBeenCalled();
}, 60_000);
