/**
 * Typed calls to the functions of another thread or process, over any message channel. Every call
 * settles: with its result, with the function's AgentError, or with the failure of the channel.
 */
import type { Transferable } from 'node:worker_threads';
import type { Ms } from '../brand.ts';
import { AgentError, asAgentError } from '../error.ts';
import {
  createOutbox,
  deserializeError,
  type Functions,
  type Reply,
  type Request,
  type Send,
} from './call-protocol.ts';

export interface CallOptions {
  /** Rejects the call at once with the signal's reason, and aborts the function's own signal. */
  readonly signal?: AbortSignal | undefined;
  /** Buffers and ports in the arguments that move to a thread instead of being copied. */
  readonly transfer?: readonly Transferable[];
}

/** Arguments may be cloned after the call returns, so they must not change until it settles. */
export interface Calls<F extends Functions<F>> {
  call<Name extends keyof F & string>(
    name: Name,
    ...args: Parameters<F[Name]>
  ): Promise<Awaited<ReturnType<F[Name]>>>;
  callWith<Name extends keyof F & string>(
    options: CallOptions,
    name: Name,
    ...args: Parameters<F[Name]>
  ): Promise<Awaited<ReturnType<F[Name]>>>;
}

export interface Caller<F extends Functions<F>> extends Calls<F> {
  /** Calls without a reply. A cancelled call counts until its function has returned. */
  pending(): number;
  /** Why the other side is gone, or null while it lives. */
  failure(): AgentError | null;
  receive(replies: readonly Reply[]): void;
  /** Rejects all pending and later calls. The first failure stays. */
  fail(error: AgentError): void;
}

export interface CallerOptions {
  /** For error messages. */
  readonly name: string;
  readonly send: Send<Request>;
  /** Whether the calls of one event-loop callback share a message. */
  readonly batches: boolean;
  /** Further calls are refused with `overloaded`. */
  readonly pendingMax: number;
  readonly deadline?: { readonly ms: Ms; readonly onMissed: () => void };
  /** Called when the last pending call has its reply. */
  readonly onIdle?: () => void;
}

interface Pending {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  readonly cleanUp: () => void;
}

export function createCaller<F extends Functions<F>>(options: CallerOptions): Caller<F> {
  const { name, pendingMax, deadline } = options;
  const pending = new Map<number, Pending>();
  const outbox = createOutbox(options.send, ({ id }, thrown) =>
    take(id)?.reject(asAgentError(thrown)),
  );
  let lastId = 0;
  let failure: AgentError | null = null;

  function take(id: number): Pending | undefined {
    const call = pending.get(id);
    if (call === undefined) return undefined;
    pending.delete(id);
    call.cleanUp();
    if (pending.size === 0 && failure === null) options.onIdle?.();
    return call;
  }

  function send(request: Request, transfer?: readonly Transferable[]): void {
    outbox.push(request, transfer);
    if (!options.batches) outbox.flush();
  }

  const callWith = ({ signal, transfer }: CallOptions, method: string, ...args: unknown[]) =>
    new Promise<unknown>((resolve, reject) => {
      signal?.throwIfAborted();
      if (failure !== null) throw failure;
      if (pending.size >= pendingMax)
        throw new AgentError('overloaded', `${pendingMax} requests wait for ${name}`);
      const id = ++lastId;
      const timer = deadline && setTimeout(deadline.onMissed, deadline.ms);
      const cancel = (): void => {
        reject(signal?.reason);
        send({ id, cancel: true });
      };
      const cleanUp = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', cancel);
      };
      signal?.addEventListener('abort', cancel);
      pending.set(id, { resolve, reject, cleanUp });
      send({ id, method, args }, transfer);
    });

  return {
    call: (method, ...args) => callWith({}, method, ...args) as Promise<never>,
    callWith: callWith as Calls<F>['callWith'],
    pending: () => pending.size,
    failure: () => failure,
    receive: (replies) => {
      for (const { id, value, error } of replies)
        if (error === undefined) take(id)?.resolve(value);
        else take(id)?.reject(deserializeError(error));
    },
    fail: (error) => {
      failure ??= error;
      for (const id of pending.keys()) take(id)?.reject(failure);
    },
  };
}
