/** One span for each attempt to fetch a pin. The first attempt includes its wait in the queue. */
import { LRUCache } from 'lru-cache';
import type { CidText, Ms } from '#base/brand.ts';
import { isTracing, startSpan } from '#cluster/telemetry/tracing.ts';
import type { ContentEngine } from '#content/api.ts';

/** A pin that is removed meanwhile reports no end, so the oldest attempts are forgotten. */
const openMax = 10_000;

/** Returns the engine itself while tracing is off. */
export function withFetchSpans(engine: ContentEngine): ContentEngine {
  if (!isTracing()) return engine;
  const begun = new LRUCache<CidText, Ms>({ max: openMax });
  const begin = (cid: CidText, wallMs: Ms): void => void begun.set(cid, begun.get(cid) ?? wallMs);
  engine.onPinChange(({ cid, state, sinceMs, attempts, bytesDone, blocks, lastError }) => {
    if (state === 'queued' || state === 'fetching') return begin(cid, sinceMs);
    const startMs = begun.get(cid);
    if (startMs === undefined) return;
    begun.delete(cid);
    const attributes = {
      'bellwether.cid': cid,
      'bellwether.attempts': attempts,
      'bellwether.bytes': bytesDone,
      'bellwether.blocks': blocks,
    };
    const error = state === 'pinned' ? null : (lastError ?? state);
    startSpan('pin fetch', { attributes, startMs })?.end({ error });
  });
  return {
    ...engine,
    // The engine merges changes, so a quick fetch reports only its end.
    pin: (cid) => {
      engine.pin(cid);
      begin(cid, Date.now());
    },
  };
}
