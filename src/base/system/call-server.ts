/** Runs the calls of a caller (caller.ts) in their order of arrival, and sends the replies. */
import { parentPort } from 'node:worker_threads';
import { present } from '../assert.ts';
import { AgentError } from '../error.ts';
import {
  createOutbox,
  type Functions,
  type Reply,
  type Request,
  type Send,
  type SerializedError,
  serializeError,
} from './call-protocol.ts';

/** The `this` of a served function. */
export class CallContext {
  /** Add the result's buffers that should move to the calling thread instead of being copied. */
  readonly transfer: ArrayBuffer[] = [];
  #controller: AbortController | null = null;

  /** Aborts when the caller cancels. It is made on demand, since most functions never use it. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  cancel(): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(new AgentError('stopped', 'the call was cancelled'));
  }
}

export interface ServerOptions {
  readonly send: Send<Reply>;
  /** Whether promises that settle in one event-loop callback share a message. */
  readonly batches: boolean;
  readonly errorOf?: ((thrown: unknown) => SerializedError) | undefined;
}

/** Returns the listener for the caller's messages. */
export function createCallServer<F extends Functions<F>>(
  functions: F,
  { send, batches, errorOf = serializeError }: ServerOptions,
): (requests: readonly Request[]) => void {
  const running = new Map<number, CallContext>();
  const outbox = createOutbox(send, ({ id }, thrown) => send([{ id, error: errorOf(thrown) }], []));

  function replyLater(id: number, context: CallContext, result: Promise<unknown>): void {
    running.set(id, context);
    const settle = (reply: Reply, transfer?: ArrayBuffer[]): void => {
      running.delete(id);
      outbox.push(reply, transfer);
      if (!batches) outbox.flush();
    };
    result.then(
      (value) => settle({ id, value }, context.transfer),
      (thrown) => settle({ id, error: errorOf(thrown) }),
    );
  }

  function run(id: number, method: string, args: readonly unknown[]): void {
    const context = new CallContext();
    try {
      if (!Object.hasOwn(functions, method))
        throw new AgentError('internal', `no function '${method}' is served`);
      const value = functions[method as keyof F].apply(context, args as never[]);
      if (value instanceof Promise) replyLater(id, context, value);
      else outbox.push({ id, value }, context.transfer);
    } catch (thrown) {
      outbox.push({ id, error: errorOf(thrown) });
    }
    // The next function may block on a disk, and must not hold this reply back.
    outbox.flush();
  }

  return (requests) => {
    for (const request of requests)
      if ('cancel' in request) running.get(request.id)?.cancel();
      else run(request.id, request.method, request.args);
  };
}

/** Serves the thread that started this one with `startThread`. */
export function serveThread<F extends Functions<F>>(
  functions: F,
  errorOf?: ServerOptions['errorOf'],
): void {
  const port = present(parentPort, 'the port to the parent thread');
  const send: Send<Reply> = (replies, transfer) => port.postMessage(replies, transfer);
  port.on('message', createCallServer(functions, { send, batches: true, errorOf }));
}
