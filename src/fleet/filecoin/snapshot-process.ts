/** The child process that downloads and verifies a snapshot, which keeps a core busy for long. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { present } from '#base/assert.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import { serveParent } from '#base/system/child-server.ts';
import { createHttpClient, type HttpClient } from '#base/system/http-client.ts';
import { type SnapshotFacts, verifySnapshot } from '#content/ipld/chain-snapshot.ts';
import type { Opened } from './rules/fetch-steps.ts';
import {
  beginDownload,
  type Download,
  type DownloadRequest,
  finishDownload,
} from './snapshot-download.ts';

export interface Amount {
  bytes: number;
  bytesTotal: number | null;
}

let amount: Amount = { bytes: 0, bytesTotal: null };
let client: HttpClient | null = null;
let download: Download | null = null;

async function* counted(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of swept(source)) {
    amount.bytes += chunk.length;
    yield chunk;
  }
}

const functions = {
  amount: (): Amount => amount,
  open: async (request: DownloadRequest): Promise<Opened> => {
    // This also ends an answer whose body was not wanted.
    await client?.close();
    client = createHttpClient({ silenceMsMax: 60_000 });
    download = await beginDownload(client, request);
    amount = { bytes: download.opened.offset, bytesTotal: download.opened.bytesTotal };
    return download.opened;
  },
  /** Appends the body of the last `open` to the file. */
  download: (file: string): Promise<void> =>
    finishDownload(present(download, 'an open download'), file, (bytes) => {
      amount.bytes += bytes;
    }),
  verify: async (file: string): Promise<SnapshotFacts> => {
    amount = { bytes: 0, bytesTotal: null };
    amount.bytesTotal = (await stat(file)).size;
    return verifySnapshot(counted(createReadStream(file, { highWaterMark: 1 << 20 })));
  },
};
export type SnapshotFunctions = typeof functions;

serveParent(functions);
