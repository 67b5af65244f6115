/**
 * Streams a snapshot out of a running Lotus. `lotus chain export` would buffer without limit for a
 * slow reader, so this calls `ChainExport` over a WebSocket, and reads only as fast as it is read.
 */

import { createWebSocketStream, WebSocket } from 'ws';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { clipped } from '#base/words.ts';
import type { Endpoint } from '../daemon-client.ts';

/** As in the public snapshots. Validating a block needs the state of 900 epochs before it. */
const stateEpochs = 2000;
/** Lotus sends 1 MiB at a time, in base64. */
const messageBytesMax = 4 * 1024 * 1024;
/** Lotus pings every 5 s, also while it walks a state tree and sends nothing else. */
const silenceMsMax: Ms = 60_000;

const messageSchema = z.object({
  error: z.object({ message: z.string() }).nullish(),
  method: z.string().optional(),
  params: z.tuple([z.number(), z.string().nullish()]).optional(),
});

const failure = (why: string): AgentError => new AgentError('unavailable', why);

/** The next bytes, which are empty at the regular end. null for a message without any. */
export function decodeExportMessage(text: string): Buffer | null {
  let message: z.infer<typeof messageSchema>;
  try {
    message = messageSchema.parse(JSON.parse(text));
  } catch {
    throw failure('Lotus sent something else than an export');
  }
  const { error, method, params } = message;
  if (error) throw failure(`Lotus refused the export: ${clipped(error.message, 200)}`);
  if (method === 'xrpc.ch.close') throw failure('Lotus gave up the export; its log says why');
  return method === 'xrpc.ch.val' ? Buffer.from(params?.[1] ?? '', 'base64') : null;
}

export async function* exportChain(
  { url, authorization, tls }: Endpoint,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  signal.throwIfAborted();
  const socket = new WebSocket(`${url}/rpc/v1`, {
    maxPayload: messageBytesMax,
    perMessageDeflate: false,
    ...(authorization && { headers: { authorization } }),
    ...(tls?.ca && { ca: tls.ca }),
    ...(tls?.serverName && { servername: tls.serverName }),
  });
  const stream = createWebSocketStream(socket, { readableObjectMode: true, highWaterMark: 2 });
  const onAbort = (): void => void stream.destroy();
  signal.addEventListener('abort', onAbort);
  const silence = setInterval(() => {
    if (!socket.isPaused) stream.destroy(failure('Lotus has stopped answering'));
  }, silenceMsMax);
  socket.on('ping', () => silence.refresh());
  const call = { method: 'Filecoin.ChainExport', params: [stateEpochs, true, []] };
  stream.write(JSON.stringify({ jsonrpc: '2.0', id: 1, ...call }));
  try {
    for await (const message of stream) {
      silence.refresh();
      const bytes = decodeExportMessage(String(message));
      if (bytes?.length === 0) return;
      if (bytes !== null) yield bytes;
    }
    throw failure('Lotus closed the connection before the end of the export');
  } finally {
    clearInterval(silence);
    signal.removeEventListener('abort', onAbort);
  }
}
