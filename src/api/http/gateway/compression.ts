/**
 * Compresses a site's text files once, in the thread pool, and keeps the results. Only one job runs
 * at a time, because the log's syncs use that pool too. Beyond a limit, files go out as they are.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { promisify } from 'node:util';
import { brotliCompress, constants, gzip } from 'node:zlib';
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import { collectBytes } from '#base/system/byte-streams.ts';
import { createSemaphore } from '#base/system/semaphore.ts';

const mebibyte = 1024 * 1024;
const fileBytesMin = 256;
const fileBytesMax = 8 * mebibyte;
const entryOverheadBytes = 300;
const defaultLimits = { cacheBytes: 32 * mebibyte, waitingBytes: 16 * mebibyte };
/** The higher levels take ten times as long and more, for a few percent. */
const brotliOptions = { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } };

const encoders = {
  br: (bytes: Buffer): Promise<Buffer> => promisify(brotliCompress)(bytes, brotliOptions),
  gzip: (bytes: Buffer): Promise<Buffer> => promisify(gzip)(bytes),
};
export type Encoding = keyof typeof encoders;

const textTypes =
  /^(text\/|font\/[ot]tf|application\/(json|javascript|xml|wasm|toml|yaml)\b|[^;]*\+(json|xml))/i;

/** The encoding in which this request gets such a file, or null. A range is never compressed. */
export function encodingFor(
  headers: IncomingHttpHeaders,
  type: string,
  size: number,
): Encoding | null {
  if (headers.range !== undefined || size < fileBytesMin || size > fileBytesMax) return null;
  if (!textTypes.test(type)) return null;
  const weights = new Map<string, number>();
  for (const item of `${headers['accept-encoding'] ?? ''}`.toLowerCase().split(',')) {
    const [coding = '', weight = '1'] = item.split(/; ?q=/);
    weights.set(coding.trim(), Number(weight) || 0);
  }
  const weightOf = (coding: Encoding): number => weights.get(coding) ?? weights.get('*') ?? 0;
  const best = weightOf('gzip') > weightOf('br') ? 'gzip' : 'br';
  return weightOf(best) > 0 ? best : null;
}

interface Source {
  readonly cid: CID;
  readonly size: number;
  readonly read: () => AsyncIterable<Uint8Array>;
}

/** Resolves with null if the file is to be sent as it is. */
export type Compressor = (file: Source, encoding: Encoding) => Promise<Buffer | null>;

export function createCompressor({ cacheBytes, waitingBytes } = defaultLimits): Compressor {
  const results = new LRUCache<string, Buffer>({
    maxSize: cacheBytes,
    sizeCalculation: ({ length }) => length + entryOverheadBytes,
  });
  const running = new Map<string, Promise<Buffer | null>>();
  const turns = createSemaphore(1);
  let usedBytes = 0;

  async function compress(key: string, file: Source, encoding: Encoding): Promise<Buffer | null> {
    usedBytes += file.size;
    try {
      const plain = await collectBytes(file.read());
      const view = await turns.run(() => encoders[encoding](plain));
      // A view would keep zlib's whole buffer alive.
      const result = Buffer.from(new Uint8Array(view).buffer);
      results.set(key, result);
      return result;
    } finally {
      usedBytes -= file.size;
    }
  }

  return async (file, encoding) => {
    const key = `${file.cid} ${encoding}`;
    const known = results.get(key) ?? running.get(key);
    if (known !== undefined) return known;
    if (usedBytes + file.size > waitingBytes) return null;
    const job = compress(key, file, encoding).finally(() => running.delete(key));
    // If this visitor leaves, the others who wait for the job read the file themselves.
    running.set(
      key,
      job.catch(() => null),
    );
    return job;
  };
}
