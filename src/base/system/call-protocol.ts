/** The messages between a caller (caller.ts) and the thread or process that serves it. */
import type { Transferable } from 'node:worker_threads';
import { AgentError, asAgentError, type ErrorCode, systemCode } from '../error.ts';
import { PathError, type RefusedPath } from '../path-error.ts';

export type Functions<F> = { [Name in keyof F]: (...args: never[]) => unknown };

/** The functions as their caller sees them: each returns a promise. */
export type Remote<F extends Functions<F>> = {
  [Name in keyof F]: (...args: Parameters<F[Name]>) => Promise<Awaited<ReturnType<F[Name]>>>;
};

export type Request =
  | { readonly id: number; readonly method: string; readonly args: readonly unknown[] }
  | { readonly id: number; readonly cancel: true };

/** Structured cloning drops an error's class and properties, so errors cross in this form. */
export interface SerializedError {
  readonly code: ErrorCode;
  readonly message: string;
  /** The operating system's code, or an empty string. */
  readonly system: string;
  readonly refused?: RefusedPath;
}

export interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: SerializedError;
}

/** Posts one message. Throws if the message cannot be cloned. */
export type Send<Item> = (items: readonly Item[], transfer: Transferable[]) => void;

export function serializeError(thrown: unknown): SerializedError {
  const { code, message, cause } = asAgentError(thrown);
  const fields = thrown instanceof PathError && { refused: thrown.refused };
  return { code, message, system: systemCode(cause), ...fields };
}

export function deserializeError({ code, message, system, refused }: SerializedError): AgentError {
  if (refused !== undefined) return new PathError(refused);
  return new AgentError(code, message, system === '' ? undefined : { cause: { code: system } });
}

/** A view that owns its whole buffer can be transferred instead of copied. */
export function transferOf(bytes: Uint8Array): ArrayBuffer[] {
  const whole = bytes.byteLength > 0 && bytes.byteLength === bytes.buffer.byteLength;
  return whole && bytes.buffer instanceof ArrayBuffer ? [bytes.buffer] : [];
}

export interface Outbox<Item> {
  /** Queues an item until the current callback and its promise reactions have run. */
  push(item: Item, transfer?: readonly Transferable[]): void;
  flush(): void;
}

/** Sends queued items as one message, in order. An item that cannot be cloned fails alone. */
export function createOutbox<Item>(
  send: Send<Item>,
  onUnsent: (item: Item, thrown: unknown) => void,
): Outbox<Item> {
  let queued: { item: Item; transfer: readonly Transferable[] }[] = [];

  function post(batch: typeof queued): void {
    try {
      send(
        batch.map(({ item }) => item),
        batch.flatMap(({ transfer }) => transfer),
      );
    } catch (thrown) {
      for (const one of batch)
        if (batch.length === 1) onUnsent(one.item, thrown);
        else post([one]);
    }
  }

  function flush(): void {
    const batch = queued;
    queued = [];
    if (batch.length > 0) post(batch);
  }

  return {
    push: (item, transfer = []) => {
      if (queued.push({ item, transfer }) === 1) process.nextTick(flush);
    },
    flush,
  };
}
