/** The child process that downloads and verifies a snapshot, which keeps a core busy for long. */
import { createReadStream, createWriteStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { AgentError, errorText } from '../../base/error.ts';
import { type SnapshotFacts, verifySnapshot } from '../../content/formats/chain-snapshot.ts';
import { swept } from '../../system/buffer-sweeper.ts';
import { serveParent } from '../../system/child-server.ts';
import { type HttpClient, withHttpClient } from '../../system/http-client.ts';

export interface Amount {
  bytes: number;
  bytesTotal: number | null;
}

let amount: Amount = { bytes: 0, bytesTotal: null };

async function* counted(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of swept(source)) {
    amount.bytes += chunk.length;
    yield chunk;
  }
}

async function download(client: HttpClient, url: URL, file: string): Promise<void> {
  const login = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`));
  const { statusCode, headers, body } = await client.request(url, {
    method: 'GET',
    headers: url.username === '' ? {} : { authorization: `Basic ${login.toString('base64')}` },
    // The parent ends this process to cancel.
    signal: new AbortController().signal,
  });
  if (statusCode !== 200) throw new Error(`the server answered with status ${statusCode}`);
  amount = { bytes: 0, bytesTotal: Number(headers['content-length']) || null };
  await pipeline(counted(body), createWriteStream(file, { mode: 0o600, flush: true }));
}

const functions = {
  amount: (): Amount => amount,
  download: (url: string, file: string): Promise<void> =>
    withHttpClient({ redirectsMax: 10, silenceMsMax: 120_000 }, (client) =>
      download(client, new URL(url), file),
    ).catch((thrown: unknown) => {
      throw new AgentError('unavailable', `the download failed: ${errorText(thrown)}`);
    }),
  verify: async (file: string): Promise<SnapshotFacts> => {
    amount = { bytes: 0, bytesTotal: (await stat(file)).size };
    return verifySnapshot(counted(createReadStream(file, { highWaterMark: 1 << 20 })));
  },
};
export type SnapshotFunctions = typeof functions;

serveParent(functions);
