/** Joins the three things that end a call early: its signal, its timeout, and `close`. */
import { errorText } from '../base/error.ts';
import { ClientError, invalid } from './error.ts';

/** Node's timers take no more. */
const timeoutMsMax = 2 ** 31 - 1;

export interface CallLimit {
  /** Aborted with a ClientError. */
  readonly signal: AbortSignal;
  end(): void;
}

export function limitCall(
  closed: AbortSignal,
  given: AbortSignal | undefined,
  timeoutMs: number | undefined,
): CallLimit {
  if (timeoutMs !== undefined && !(timeoutMs > 0 && timeoutMs <= timeoutMsMax))
    throw invalid(`timeoutMs: got ${timeoutMs}. It takes 1 to ${timeoutMsMax}`);
  const limit = new AbortController();
  const abort = (code: 'timeout' | 'stopped', message: string, cause?: unknown): void =>
    limit.abort(new ClientError(code, message, { reason: 'aborted', cause }));
  const onAbort = (): void => {
    const cause: unknown = closed.aborted ? closed.reason : given?.reason;
    const isTimeout = cause instanceof Error && cause.name === 'TimeoutError';
    abort(isTimeout ? 'timeout' : 'stopped', `the call was aborted: ${errorText(cause)}`, cause);
  };
  const onTimeout = (): void => abort('timeout', `the call took more than ${timeoutMs} ms`);
  const timer = timeoutMs === undefined ? undefined : setTimeout(onTimeout, timeoutMs).unref();
  const signals = given ? [closed, given] : [closed];
  for (const signal of signals) signal.addEventListener('abort', onAbort);
  if (signals.some(({ aborted }) => aborted)) onAbort();
  return {
    signal: limit.signal,
    end() {
      clearTimeout(timer);
      for (const signal of signals) signal.removeEventListener('abort', onAbort);
    },
  };
}
