/** Imports the blocks of a CAR stream into kubo without pinning them. */
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { type DaemonClient, type Endpoint, withClient } from '../daemon-client.ts';

const lineSchema = z.looseObject({
  Stats: z.looseObject({ BlockCount: z.int() }).nullish(),
  Root: z.looseObject({ PinErrorMsg: z.string().optional() }).nullish(),
});

async function* withProgress(
  car: AsyncIterable<Uint8Array>,
  onPart: () => void,
): AsyncGenerator<Uint8Array> {
  for await (const part of car) {
    onPart();
    yield part;
  }
}

/** Resolves to the number of imported blocks. `onPart` is called as kubo consumes the stream. */
export async function importWith(
  client: DaemonClient,
  car: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  onPart: () => void,
): Promise<number> {
  const lines = await client.lines(lineSchema, {
    method: 'POST',
    path: '/api/v0/dag/import',
    query: { 'pin-roots': false, stats: true, 'allow-big-block': true, 'fast-provide-root': false },
    upload: withProgress(car, onPart),
    signal,
  });
  const stats = lines.find((line) => line.Stats != null)?.Stats;
  if (stats == null) throw new AgentError('unavailable', 'kubo did not report what it imported');
  return stats.BlockCount;
}

/** The same on a connection of its own. */
export function importCar(
  kubo: Endpoint,
  car: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  onPart: () => void,
): Promise<number> {
  return withClient(kubo, (client) => importWith(client, car, signal, onPart));
}

/**
 * Whether kubo stores this block locally. Its garbage collection keeps a root only together with
 * the whole DAG.
 */
export async function hasBlock(kubo: Endpoint, cid: string, signal: AbortSignal): Promise<boolean> {
  const query = { arg: cid, offline: true };
  const ask = { method: 'POST', path: '/api/v0/block/stat', query, signal } as const;
  const status = await withClient(kubo, (client) => client.status(ask));
  // kubo answers 500 for every failed command. Any other error says nothing about the block.
  if (status === 200 || status === 500) return status === 200;
  const code = status === 401 || status === 403 ? 'unauthorized' : 'unavailable';
  throw new AgentError(code, `POST ${kubo.url}${ask.path}: HTTP ${status}`);
}
