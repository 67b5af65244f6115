/**
 * Ends kubo's wait for blocks that it has by now. `dag import` tells no running pin of its blocks,
 * so a pin that began before would wait for a peer until it times out. `block put` does tell it.
 */
import { Readable } from 'node:stream';
import { CID } from 'multiformats/cid';
import { z } from 'zod';
import { type Endpoint, withClient } from '../daemon-client.ts';
import { rpc, wantedBlocks } from './kubo-rpc.ts';

const blockBytesMax = 4 * 1024 * 1024;
const askedMax = 1000;
/** A pin waits for a CID, so the block must be put under its codec. Others are left to time out. */
const codecs = new Map([
  [0x55, 'raw'],
  [0x70, 'dag-pb'],
  [0x71, 'dag-cbor'],
  [0x0129, 'dag-json'],
]);
const sha256Code = 0x12;

export const wakeWaiters = (kubo: Endpoint, signal: AbortSignal): Promise<void> =>
  withClient(kubo, async (client) => {
    for (const arg of (await wantedBlocks(client, signal)).slice(0, askedMax)) {
      const { version, code, multihash } = CID.parse(arg);
      if (!codecs.has(code) || multihash.code !== sha256Code) continue;
      const stored = { query: { arg, offline: true }, bytesMax: blockBytesMax };
      if ((await client.status({ ...rpc('block/stat', signal), ...stored })) !== 200) continue;
      const upload = Readable.from([
        await client.bytes({ ...rpc('block/get', signal), ...stored }),
      ]);
      const form = version === 0 ? { format: 'v0' } : { 'cid-codec': codecs.get(code) };
      const query = { ...form, mhtype: 'sha2-256', 'allow-big-block': true };
      await client.lines(z.unknown(), { ...rpc('block/put', signal), query, upload });
    }
  });
