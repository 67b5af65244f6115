/**
 * Calls the functions of a worker thread that runs `serveThread`. When the thread dies, all pending
 * and later calls are rejected at once.
 */
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { AgentError, errorText } from '../error.ts';
import type { Functions } from './call-protocol.ts';
import { type Caller, createCaller } from './caller.ts';
import { leaveDeletedFolder } from './working-folder.ts';

export interface ThreadOptions {
  /** For error messages. */
  readonly name: string;
  readonly file: URL;
  readonly pendingMax: number;
  readonly worker?: WorkerOptions;
}

export interface Thread<F extends Functions<F>> extends Omit<Caller<F>, 'receive' | 'fail'> {
  /** Terminates the thread; pending calls are rejected with `stopped`. */
  end(): Promise<void>;
}

export function startThread<F extends Functions<F>>(options: ThreadOptions): Thread<F> {
  const { name, pendingMax } = options;
  leaveDeletedFolder();
  const worker = new Worker(options.file, options.worker);
  const { receive, fail, ...calls } = createCaller<F>({
    name,
    pendingMax,
    batches: true,
    send: (requests, transfer) => worker.postMessage(requests, transfer),
  });
  worker.on('message', receive);
  worker.on('error', (cause: unknown) =>
    fail(new AgentError('internal', `${name} failed: ${errorText(cause)}`, { cause })),
  );
  worker.on('exit', (code) => fail(new AgentError('internal', `${name} ended with code ${code}`)));
  return {
    ...calls,
    end: async () => {
      fail(new AgentError('stopped', `${name} was stopped`));
      await worker.terminate();
    },
  };
}
