/** Sends a request to one address and reads the answer, under the watchdog. */
import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Address } from './address.ts';
import type { Download } from './api.ts';
import { brokenConnection, connectionFailure, unreachableAgent } from './connection-failure.ts';
import { ClientError, errorOfResponse, invalid, notAnAgent } from './error.ts';
import type { Request } from './request.ts';
import { startWatchdog, type Watching } from './watchdog.ts';

const refusalBytesMax = 4 * 1024 * 1024;

export type AttemptOutcome =
  | { readonly ok: true; readonly value: unknown }
  /** `sent`: the agent may have received the request. */
  | { readonly ok: false; readonly failure: ClientError; readonly sent: boolean };

interface Attempt {
  readonly watching: Watching;
  /** Aborted with a ClientError. */
  readonly signal: AbortSignal;
  /** Called when a download that was returned has been read or dropped. */
  readonly onDownloadEnd?: () => void;
}

function parsed(url: string, status: number, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw notAnAgent(url, status, text);
  }
}

function downloadOf(url: string, message: IncomingMessage, signal: AbortSignal): Download {
  const { statusCode: status = 0, headers, socket } = message;
  let isRead = false;
  // A download that nobody reads must not keep the process alive.
  socket.unref();
  async function* chunks(): AsyncGenerator<Uint8Array> {
    if (isRead) throw invalid('the body of this answer has been read already');
    isRead = true;
    socket.ref();
    try {
      yield* message;
    } catch (thrown) {
      throw signal.aborted ? signal.reason : brokenConnection(url, thrown);
    }
  }
  const text = async (): Promise<string> => (await buffer(chunks())).toString();
  return {
    status,
    headers,
    body: { [Symbol.asyncIterator]: chunks },
    bytes: () => buffer(chunks()),
    text,
    json: async () => parsed(url, status, await text()),
    cancel: () => void message.destroy(),
  };
}

/** Reads only the start of the body, because another server may send an endless error page. */
async function startOf({ body }: Download): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > refusalBytesMax) break;
  }
  return Buffer.concat(chunks).toString();
}

async function readAnswer(url: string, { operation, path }: Request, answer: Download) {
  const { status, headers } = answer;
  const isJson = String(headers['content-type']).startsWith('application/json');
  const isAnswer =
    status < 300 ||
    (status < 400 && operation.answer === 'download') ||
    (status === operation.alsoStatus && isJson);
  if (!isAnswer) throw errorOfResponse(url, path, status, await startOf(answer));
  if (operation.answer === 'download') return answer;
  if (operation.answer === undefined) return answer.json();
  const text = await answer.text();
  return operation.answer === 'text' ? text : undefined;
}

/** Throws only what the caller's own upload stream throws. */
export async function attemptRequest(
  address: Address,
  request: Request,
  how: Attempt,
): Promise<AttemptOutcome> {
  const { url } = address;
  const ended = new AbortController();
  const { signal } = ended;
  const abort = (): void => ended.abort(how.signal.reason);
  how.signal.addEventListener('abort', abort);
  const exchange = address.send(request, signal);
  const unwatch = startWatchdog(address, how.watching, (failure) =>
    ended.abort(exchange.stage() === 'connecting' ? unreachableAgent(url, 'ETIMEDOUT') : failure),
  );
  const end = (): void => {
    unwatch();
    how.signal.removeEventListener('abort', abort);
  };
  try {
    const message = await exchange.response;
    message.once('close', end);
    const value = await readAnswer(url, request, downloadOf(url, message, signal));
    if (request.operation.answer === 'download') message.once('close', () => how.onDownloadEnd?.());
    return { ok: true, value };
  } catch (thrown) {
    end();
    const upload = exchange.uploadFailure();
    if (upload !== null) throw upload.thrown;
    const stage = exchange.stage();
    const failure =
      thrown instanceof ClientError ? thrown : await connectionFailure(url, stage, thrown);
    return { ok: false, failure, sent: stage === 'connected' && failure.reason !== 'protocol' };
  }
}
