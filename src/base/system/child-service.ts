/**
 * Calls the functions of a child process that runs `serveParent`. The child starts with the first
 * call, runs at low priority and ends when it has been idle. If it dies, its pending calls fail and
 * the next call starts another.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import type { Ms } from '../brand.ts';
import { AgentError } from '../error.ts';
import type { Functions } from './call-protocol.ts';
import { type Caller, type CallOptions, type Calls, createCaller } from './caller.ts';
import { lowerPriority, sharesCpuBySession } from './child-priority.ts';

export interface ChildOptions {
  /** For error messages. */
  readonly name: string;
  readonly file: URL;
  /** Passed to the child as JSON. */
  readonly input?: unknown;
  readonly env?: Readonly<Record<string, string>>;
  readonly nodeFlags?: readonly string[];
  readonly idleMs: Ms;
  /** The child is killed if a call takes longer. */
  readonly callMsMax: Ms;
  /** The child is killed if it uses more memory. */
  readonly megabytesMax?: number;
  /** Set if the child also works between calls. Its memory is then checked all the time. */
  readonly worksUnasked?: boolean;
}

export interface ChildService<F extends Functions<F>> extends Calls<F> {
  isRunning(): boolean;
  /** Ends the child for good. */
  stop(): Promise<void>;
  /** The same without a wait for its calls. */
  kill(): void;
}

interface Running<F extends Functions<F>> {
  readonly child: ChildProcess;
  readonly caller: Caller<F>;
  readonly exited: Promise<void>;
  kill(why: AgentError): void;
}

const pendingMax = 256;
const exitMsMax: Ms = 5000;
const memoryCheckMs: Ms = 100;
const stderrCharactersMax = 2000;

/** Resident memory; 0 where the system has no /proc. */
async function megabytesOf(pid: number | undefined): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'latin1').catch(() => '');
  return Number(/^VmRSS:\s*(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
}

function launch<F extends Functions<F>>(options: ChildOptions, onIdle: () => void): Running<F> {
  const { name, file, input = null, env, nodeFlags = [], megabytesMax, callMsMax } = options;
  const heapLimit = megabytesMax === undefined ? [] : [`--max-old-space-size=${megabytesMax}`];
  const detached = sharesCpuBySession();
  const child = fork(file, [JSON.stringify(input)], {
    detached,
    env: { ...process.env, ...env },
    execArgv: [...heapLimit, ...nodeFlags],
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  const { promise: exited, resolve: onExited } = Promise.withResolvers<void>();
  const tooLarge = new AgentError('too-large', `${name} needed over ${megabytesMax} MB of memory`);
  let cause: AgentError | null = null;
  let stderr = '';
  const kill = (why: AgentError): void => {
    cause ??= why;
    child.kill('SIGKILL');
  };
  const late = (): void =>
    kill(new AgentError('timeout', `${name} took longer than ${callMsMax / 1000} s`));
  const caller = createCaller<F>({
    name,
    pendingMax,
    onIdle,
    deadline: { ms: callMsMax, onMissed: late },
    // One call may crash the child, which must have answered the earlier ones by then.
    batches: false,
    // A failed send means that the child has died, and its exit fails the call.
    send: (requests) => child.send?.(requests, () => undefined),
  });
  const checkMemory = async (): Promise<void> => {
    const isWorking = options.worksUnasked || caller.pending() > 0;
    if (isWorking && (await megabytesOf(child.pid)) > (megabytesMax ?? 0)) kill(tooLarge);
  };
  const watch = megabytesMax === undefined ? undefined : setInterval(checkMemory, memoryCheckMs);
  const end = (how: string): void => {
    clearInterval(watch);
    if (stderr.includes('out of memory') && megabytesMax !== undefined) cause ??= tooLarge;
    const lastError = /^\w*Error\b.*/m.exec(stderr)?.[0];
    cause ??= new AgentError('unavailable', `${name} ended: ${lastError ?? how}`);
    caller.fail(cause);
    onExited();
  };
  child.stderr?.on('data', (text) => {
    stderr = `${stderr}${text}`.slice(-stderrCharactersMax);
  });
  child.on('message', caller.receive);
  child.on('error', (error) => {
    if (child.pid === undefined) end(error.message);
  });
  child.on('exit', (code, signal) => end(signal ?? `exit code ${code}`));
  if (child.pid !== undefined) lowerPriority(child.pid, detached);
  return { child, caller, exited, kill };
}

export function createChildService<F extends Functions<F>>(options: ChildOptions): ChildService<F> {
  const { name, idleMs } = options;
  let running: Running<F> | null = null;
  /** Two children must not use the same files, so the next one waits for this. */
  let ending: Promise<void> | null = null;
  let idle: NodeJS.Timeout | undefined;
  let isStopped = false;

  async function end(): Promise<void> {
    clearTimeout(idle);
    if (running === null) return ending ?? undefined;
    const { child, exited, kill } = running;
    running = null;
    ending = exited;
    const slow = setTimeout(kill, exitMsMax, new AgentError('stopped', `${name} was stopped`));
    if (child.connected) child.disconnect();
    await exited;
    clearTimeout(slow);
  }

  function start(): Running<F> {
    const started = launch<F>(options, () => {
      if (running === started) idle = setTimeout(end, idleMs).unref();
    });
    void started.exited.then(() => {
      if (running === started) running = null;
    });
    return started;
  }

  async function callWith<Name extends keyof F & string>(
    how: CallOptions,
    method: Name,
    ...args: Parameters<F[Name]>
  ): Promise<Awaited<ReturnType<F[Name]>>> {
    await ending;
    how.signal?.throwIfAborted();
    if (isStopped) throw new AgentError('stopped', `${name} was stopped`);
    running ??= start();
    clearTimeout(idle);
    return running.caller.callWith(how, method, ...args);
  }

  return {
    call: (method, ...args) => callWith({}, method, ...args),
    callWith,
    isRunning: () => running !== null,
    stop: () => {
      isStopped = true;
      return end();
    },
    kill: () => {
      isStopped = true;
      running?.kill(new AgentError('stopped', `${name} was stopped`));
    },
  };
}
