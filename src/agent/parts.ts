/** The parts of an agent, and how they start in order and stop in reverse. */
import { assert } from '#base/assert.ts';

export interface Part {
  readonly start?: () => unknown;
  /** Also called if `start` failed or was never called, and must then free only what exists. */
  readonly stop?: () => unknown;
  /**
   * The parts before this one stop without waiting for it. Needed where a job can only end once
   * they have stopped. The list as a whole still waits.
   */
  readonly stopsInBackground?: boolean;
}

/** A part whose start makes a value that other parts use. */
export interface Service<Value> extends Part {
  /** null before the start has succeeded. The value stays after the stop. */
  current(): Value | null;
}

/** The value of a service that is listed before the caller's part. */
export function started<Value>(service: Service<Value>): Value {
  const value = service.current();
  assert(value !== null, 'a service is listed after those that it needs');
  return value;
}

export function createService<Value>(
  start: () => Value | Promise<Value>,
  stop?: (value: Value) => unknown,
): Service<Value> {
  let current: Value | null = null;
  const keep = (value: Value): void => {
    current = value;
  };
  return {
    current: () => current,
    start: () => {
      const made = start();
      return made instanceof Promise ? made.then(keep) : keep(made);
    },
    stop: () => (current === null ? undefined : stop?.(current)),
  };
}

/**
 * Starts the parts one after another, and stops them in reverse. Synchronous starts follow each
 * other without yielding, so no request sees only some of them. A stop that fails does not keep the
 * other parts from stopping; the first failure is thrown at the end.
 */
export function inOrder(parts: readonly Part[]): Record<'start' | 'stop', () => Promise<void>> {
  return {
    async start() {
      for (const part of parts) {
        const starting = part.start?.();
        if (starting instanceof Promise) await starting;
      }
    },
    async stop() {
      const failures: unknown[] = [];
      const stops: Promise<unknown>[] = [];
      for (const part of parts.toReversed()) {
        const stopping = stopOf(part).catch((error: unknown) => failures.push(error));
        stops.push(stopping);
        if (part.stopsInBackground !== true) await stopping;
      }
      await Promise.all(stops);
      if (failures.length > 0) throw failures[0];
    },
  };
}

/** Starts the parts at the same time, and stops them at the same time. */
export function together(parts: readonly Part[]): Part {
  return {
    start: () => Promise.all(parts.map((part) => part.start?.())),
    stop: inOrder(parts.map((part) => ({ ...part, stopsInBackground: true }))).stop,
  };
}

const stopOf = async (part: Part): Promise<unknown> => part.stop?.();
