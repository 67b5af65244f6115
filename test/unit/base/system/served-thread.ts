/** The functions that thread.test.ts calls on a worker thread. */
import { once } from 'node:events';
import { AgentError } from '#base/error.ts';
import { transferOf } from '#base/system/call-protocol.ts';
import { type CallContext, serveThread } from '#base/system/call-server.ts';

let cancelled = 0;
let reversed: Uint8Array = new Uint8Array();

const functions = {
  echo: (value: unknown) => value,
  refuse: async () => {
    throw new AgentError('disk-full', 'no room', { cause: { code: 'ENOSPC' } });
  },
  uncloneable: async () => () => undefined,
  reverse(this: CallContext, bytes: Uint8Array) {
    this.transfer.push(...transferOf(bytes));
    reversed = bytes.reverse();
    return reversed;
  },
  bytesKept: () => reversed.length,
  async untilCancelled(this: CallContext) {
    await once(this.signal, 'abort');
    cancelled += 1;
  },
  cancelled: () => cancelled,
  exit: () => process.exit(3),
  crash: () =>
    new Promise(() =>
      setImmediate(() => {
        throw new Error('a bug');
      }),
    ),
  block: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0),
};
export type Served = typeof functions;

serveThread(functions);
