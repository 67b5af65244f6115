/** Forwards all reads to an engine that may not exist yet, or not run yet. */
import type { ContentReads } from './api.ts';

/** The compiler refuses `forwardReads` if a read is in neither list. */
const callNames = [
  'block',
  'peek',
  'ls',
  'sortedPage',
  'findObject',
  'listObjects',
  'distinctBytes',
] as const;
const streamNames = ['cat', 'catEach', 'blockBatch', 'car', 'exportCar'] as const;

type Calls = Record<(typeof callNames)[number], (...args: never[]) => Promise<unknown>>;
type Streams = Record<
  (typeof streamNames)[number],
  (...args: never[]) => AsyncIterable<Uint8Array>
>;

/**
 * Each read waits for `ready`, a stream when its first piece is asked for. If `target` throws, a
 * call rejects, and a stream throws at once, before its caller has begun a response.
 */
export function forwardReads(
  target: () => ContentReads,
  ready?: () => Promise<void>,
): ContentReads {
  async function call(name: keyof Calls, args: never[]): Promise<unknown> {
    const calls: Calls = target();
    if (ready !== undefined) await ready();
    return calls[name](...args);
  }

  async function* whenReady(open: () => AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    await ready?.();
    yield* open();
  }

  function stream(name: keyof Streams, args: never[]): AsyncIterable<Uint8Array> {
    const streams: Streams = target();
    const open = (): AsyncIterable<Uint8Array> => streams[name](...args);
    return ready === undefined ? open() : whenReady(open);
  }

  return Object.fromEntries([
    ...callNames.map((name) => [name, (...args: never[]) => call(name, args)]),
    ...streamNames.map((name) => [name, (...args: never[]) => stream(name, args)]),
  ]) as Pick<ContentReads, keyof Calls | keyof Streams>;
}
