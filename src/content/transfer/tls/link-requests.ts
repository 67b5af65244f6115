/** The single requests of one connection, in both directions. */
import { AgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import {
  requestBytesMax,
  requestMsMax,
  requestsMax,
  snapshotMark,
  type TransportDeps,
} from '../transport.ts';
import type { FrameWriter } from './frame-writer.ts';
import { decodeNumbered, encodeNumber, type Frame, frameTypes, protocolError } from './frames.ts';

export interface LinkRequests {
  ask(request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
  /** Takes a request, an answer or a cancel. Throws if it is malformed. */
  take(frame: Frame): void;
  close(): void;
}

export function createLinkRequests(
  writer: FrameWriter,
  handlers: Pick<TransportDeps, 'onRequest' | 'onSnapshot'>,
): LinkRequests {
  const asked = new Map<number, PromiseWithResolvers<Uint8Array>>();
  const answering = new Map<number, AbortController>();
  let lastNumber = 0;

  function write(type: number, number: number, ...parts: Uint8Array[]): void {
    writer.write(type, [encodeNumber(number), ...parts]);
  }

  async function ask(request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted();
    lastNumber = (lastNumber + 1) % 2 ** 32;
    const number = lastNumber;
    const answer = Promise.withResolvers<Uint8Array>();
    const cancel = (): void => {
      write(frameTypes.cancel, number);
      answer.reject(signal.reason);
    };
    asked.set(number, answer);
    signal.addEventListener('abort', cancel);
    write(frameTypes.request, number, request);
    return answer.promise.finally(() => {
      asked.delete(number);
      signal.removeEventListener('abort', cancel);
    });
  }

  /** An empty answer says that the request failed. */
  async function answer(number: number, request: Uint8Array): Promise<void> {
    const onRequest = request[0] === snapshotMark ? handlers.onSnapshot : handlers.onRequest;
    if (!onRequest || answering.size >= requestsMax || answering.has(number))
      return write(frameTypes.answer, number);
    const gone = new AbortController();
    answering.set(number, gone);
    const work = (signal: AbortSignal): Promise<Uint8Array> => onRequest(request, signal);
    const bytes = await withDeadline(requestMsMax, 'a request', work, gone.signal).catch(
      () => new Uint8Array(),
    );
    answering.delete(number);
    if (!gone.signal.aborted) write(frameTypes.answer, number, bytes);
  }

  return {
    ask,
    take: ({ type, body }) => {
      const { number, rest } = decodeNumbered(body);
      if (type === frameTypes.answer) asked.get(number)?.resolve(rest);
      else if (type === frameTypes.cancel) answering.get(number)?.abort();
      else if (rest.length > requestBytesMax) throw protocolError('a request is too long');
      else void answer(number, rest);
    },
    close: () => {
      const closed = new AgentError('unavailable', 'the connection was closed');
      for (const { reject } of asked.values()) reject(closed);
      for (const gone of answering.values()) gone.abort();
    },
  };
}
