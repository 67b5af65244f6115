/**
 * Takes a request round the addresses until one answers it or time runs out. A request that may
 * have arrived is sent again only if it is a read, or carries an idempotency key and has its body.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Address } from './address.ts';
import type { CallOptions, ClientOptions, Liveness } from './api.ts';
import { attempt, type Outcome } from './attempt.ts';
import { type CallLimit, limitCall } from './call-limit.ts';
import { type ClientError, invalid } from './error.ts';
import {
  asUnknown,
  didNothing,
  isFinal,
  isUnclear,
  mayPass,
  settles,
  summaryOf,
} from './failure-rules.ts';
import { isStream, type Request } from './request.ts';
import { hung } from './watchdog.ts';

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

export function createFailover(
  addresses: readonly [Address, ...Address[]],
  settings: ClientOptions,
  closed: AbortSignal,
): Failover {
  let [current] = addresses;
  let hasAnswered = false;
  const isAlone = addresses.length === 1;

  async function tryAt(address: Address, request: Request, limit: CallLimit) {
    const { effect, upload, answer } = request.operation;
    const isStreamed = upload !== undefined || answer === 'download';
    const isOnce = isSentOnce(request);
    const { probeMs } = settings.liveness ?? hasty;
    if (isOnce && !isAlone && (await address.probe('/livez', probeMs)) === 'silent')
      return { ok: false, failure: hung(address.url, probeMs), sent: false } satisfies Outcome;
    if (limit.signal.aborted)
      return { ok: false, failure: limit.signal.reason as ClientError, sent: false } as const;
    const watching = {
      ...(settings.liveness ?? (isAlone || isOnce ? patient : hasty)),
      // Much is lost with a long stream, so it tolerates one silent probe.
      silentMax: isStreamed ? 2 : 1,
      others: request.needsQuorum && !isOnce ? addresses.filter((one) => one !== address) : [],
    };
    const fresh = isOnce || (effect !== 'none' && upload !== undefined);
    const { signal, end: onDownloadEnd } = limit;
    return attempt(address, request, { fresh, watching, signal, onDownloadEnd });
  }

  async function rounds(request: Request, options: CallOptions, limit: CallLimit) {
    const { operation, idempotencyKey, body } = request;
    const endMs = performance.now() + (options.retryMs ?? settings.retryMs ?? retryMsDefault);
    const shouldRetry = options.retryMs === undefined ? settings.shouldRetry : undefined;
    const failures = new Map<Address, ClientError>();
    /** Once a write's outcome is unknown, only an answer from the log changes that. */
    let unclear: ClientError | null = null;

    for (let round = 1; ; round++) {
      const start = addresses.indexOf(current);
      for (const address of [...addresses.slice(start), ...addresses.slice(0, start)]) {
        const outcome = await tryAt(address, request, limit);
        if (outcome.ok || (outcome.failure.reason === 'refused' && isFinal(outcome.failure)))
          current = address;
        hasAnswered ||= outcome.ok || outcome.sent;
        if (outcome.ok) return { value: outcome.value, address };
        const { failure, sent } = outcome;
        if (settles(failure)) throw failure;
        const isOpen = sent && operation.effect !== 'none' && isUnclear(failure);
        const told = isOpen ? asUnknown(failure, idempotencyKey) : failure;
        if (isOpen) unclear ??= told;
        const isSpent = isStream(body) || operation.effect === 'node' || !didNothing(failure);
        if (isFinal(failure) || (sent && isSentOnce(request) && isSpent)) {
          // The caller's own repeat should begin elsewhere.
          if (!isFinal(failure) && operation.effect !== 'node') current = after(address);
          throw unclear ?? failure;
        }
        failures.set(address, told);
      }
      const all = [...failures.values()];
      const summary = summaryOf(all.at(-1) as ClientError, all);
      // An address that has never worked is more likely mistyped than restarting.
      const isWorthIt = hasAnswered && performance.now() < endMs;
      if (!all.some(mayPass) || !(shouldRetry?.(summary, round) ?? isWorthIt))
        throw unclear ?? summary;
      const ms = Math.min(pauseMs.max, pauseMs.first * round) * (0.75 + Math.random() / 2);
      // After an abort, the next attempt reports it.
      await wait(ms, null, { signal: limit.signal }).catch(() => null);
    }
  }

  const after = (address: Address): Address =>
    addresses[addresses.indexOf(address) + 1] ?? addresses[0];

  return {
    current: () => current,
    async call(request, options) {
      const { effect, method, path, upload, answer } = request.operation;
      if (effect === 'node' && !isAlone && !settings.anyNode)
        throw invalid(`${method} ${path} acts on one node: choose it with client.at(url)`);
      const isStreamed = upload !== undefined || answer === 'download';
      const timeoutMs = options.timeoutMs ?? (isStreamed ? undefined : settings.timeoutMs);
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

const isSentOnce = ({ operation, idempotencyKey, body }: Request): boolean =>
  isStream(body) || (operation.effect !== 'none' && idempotencyKey === null);
