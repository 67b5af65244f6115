/** The blocks of some pins, for a backup. */
import type { CidText, Ms } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import type { ContentEngine } from '../content/api.ts';

export function exportBlocks(
  engine: ContentEngine,
  cids: readonly CidText[],
  timeoutMs: Ms,
): AsyncIterable<Uint8Array> {
  if (engine.exportCar !== undefined) return engine.exportCar(cids, { timeoutMs });
  throw new AgentError(
    'not-built',
    `the engine ${engine.name} keeps its blocks itself: back them up with its own tools`,
  );
}
