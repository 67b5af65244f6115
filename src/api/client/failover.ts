/**
 * Takes a request round the addresses until one answers it or time runs out. A request that may
 * have arrived is sent again only if it is a read, or carries an idempotency key and has its body.
 */

import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { errorText } from '#base/error.ts';
import type { Address } from './address.ts';
import type { CallOptions, ClientOptions, Liveness } from './api.ts';
import { type AttemptOutcome, attemptRequest } from './attempt.ts';
import { ClientError, invalid } from './error.ts';
import {
  asUnknown,
  didNothing,
  isFinal,
  isUnclear,
  mayPass,
  settles,
  summaryOfFailures,
} from './failure-rules.ts';
import { operations } from './generated/operations.ts';
import type { Status } from './generated/types.ts';
import { isSentOnce, isStream, isStreamed, type Request, requestOf } from './request.ts';
import { hung, probe, type Watching } from './watchdog.ts';

const retryMsDefault = 30_000;
const pauseMs = { first: 100, max: 1000 };
/** Giving up early costs little only if the request can go elsewhere. */
const hasty: Liveness = { probeEveryMs: 1000, probeMs: 2000 };
const patient: Liveness = { probeEveryMs: 5000, probeMs: 10_000 };

export interface Failover {
  /** The address that answered last. */
  current(): Address;
  /** Also returns the address that gave the value. */
  call(request: Request, options: CallOptions): Promise<{ value: unknown; address: Address }>;
}

/** Node's timers take no more. */
const timeoutMsMax = 2 ** 31 - 1;

interface CallLimit {
  /** Aborted with a ClientError. */
  readonly signal: AbortSignal;
  end(): void;
}

/** Joins the three things that end a call early: its signal, its timeout, and `close`. */
function limitCall(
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

/** Whether a request that has arrived, and failed like this, must not be sent again. */
const isSpent = (request: Request, failure: ClientError): boolean =>
  isSentOnce(request) &&
  (isStream(request.body) || request.operation.effect === 'node' || !didNothing(failure));

/**
 * Checks an address before it gets a request that can be sent only once. Returns why the request
 * should go elsewhere, or null.
 */
async function preflight(
  address: Address,
  request: Request,
  watching: Watching,
  signal: AbortSignal,
): Promise<ClientError | null> {
  const { url } = address;
  const over = new AbortController();
  const aborted = once(signal, 'abort', { signal: over.signal }).then(() => null);
  const found = await Promise.race([probe(address, watching), aborted]).finally(() => over.abort());
  if (found !== null) return found === 'silent' ? hung(url, watching.probeMs) : found;
  if (signal.aborted || !isStream(request.body)) return null;
  // A leecher's refusal would come after the stream is used up.
  const status = requestOf(operations.getStatus, {}, {});
  const outcome = await attemptRequest(address, status, { watching, signal });
  if (!outcome.ok) return outcome.failure.code === 'unauthorized' ? outcome.failure : null;
  if ((outcome.value as Status | null)?.node?.role !== 'leecher') return null;
  const message = 'this node is a leecher: it is read-only';
  return new ClientError('forbidden', message, { reason: 'refused', url });
}

export function createFailover(
  addresses: readonly [Address, ...Address[]],
  settings: ClientOptions,
  closed: AbortSignal,
): Failover {
  let [current] = addresses;
  const isAlone = addresses.length === 1;

  async function tryAt(
    address: Address,
    request: Request,
    limit: CallLimit,
  ): Promise<AttemptOutcome> {
    const { signal } = limit;
    const isOnce = isSentOnce(request);
    const others = request.needsQuorum ? addresses.filter((one) => one !== address) : [];
    const quick = { ...(settings.liveness ?? hasty), silentMax: 1, others };
    const checks = isOnce && !isAlone && !signal.aborted;
    const unfit = checks ? await preflight(address, request, quick, signal) : null;
    const failure: ClientError | null = signal.aborted ? signal.reason : unfit;
    if (failure !== null) return { ok: false, failure, sent: false };
    const watching = {
      ...(settings.liveness ?? (isAlone || isOnce ? patient : hasty)),
      // Aborting a long stream is expensive, so it tolerates one unanswered probe.
      silentMax: isStreamed(request) ? 2 : 1,
      others: isOnce ? [] : others,
    };
    return attemptRequest(address, request, { watching, signal, onDownloadEnd: limit.end });
  }

  async function rounds(request: Request, options: CallOptions, limit: CallLimit) {
    const { effect } = request.operation;
    const endMs = performance.now() + (options.retryMs ?? settings.retryMs ?? retryMsDefault);
    // Addresses that have never worked are more likely mistyped than restarting.
    const isInTime = () => addresses.some((one) => one.wasReached()) && performance.now() < endMs;
    const shouldRetry = (options.retryMs === undefined && settings.shouldRetry) || isInTime;
    const failures = new Map<Address, ClientError>();
    /** Once a write's outcome is unknown, only an answer from the log changes that. */
    let unclear: ClientError | null = null;

    for (let round = 1; ; round++) {
      const start = addresses.indexOf(current);
      for (const address of [...addresses.slice(start), ...addresses.slice(0, start)]) {
        const outcome = await tryAt(address, request, limit);
        if (outcome.ok || settles(outcome.failure)) current = address;
        if (outcome.ok) return { value: outcome.value, address };
        const { failure, sent } = outcome;
        if (settles(failure)) throw failure;
        const isOpen = sent && effect !== 'none' && isUnclear(failure);
        const told = isOpen ? asUnknown(failure, request.idempotencyKey) : failure;
        if (isOpen) unclear ??= told;
        if (isFinal(failure) || (sent && isSpent(request, failure))) throw unclear ?? failure;
        failures.set(address, told);
      }
      const all = [...failures.values()];
      const summary = summaryOfFailures(all);
      if (!all.some(mayPass) || !shouldRetry(summary, round)) throw unclear ?? summary;
      const ms = Math.min(pauseMs.max, pauseMs.first * round) * (0.75 + Math.random() / 2);
      // After an abort, the next attempt reports it.
      await wait(ms, null, { signal: limit.signal }).catch(() => null);
    }
  }

  return {
    current: () => current,
    async call(request, options) {
      const { effect, method, path, answer } = request.operation;
      if (effect === 'node' && !isAlone && !settings.anyNode)
        throw invalid(`${method} ${path} acts on one node: choose it with client.at(url)`);
      const timeoutMs = options.timeoutMs ?? (isStreamed(request) ? undefined : settings.timeoutMs);
      const limit = limitCall(closed, options.signal, timeoutMs);
      try {
        const result = await rounds(request, options, limit);
        if (answer !== 'download') limit.end();
        return result;
      } catch (thrown) {
        limit.end();
        throw thrown;
      }
    },
  };
}
