/**
 * Brief questions to the thread that writes the catalog. After every entry in the log each node
 * looks into its catalog, and a reader thread for that would cost more than all the answers.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../base/brand.ts';
import type { Request } from './catalog-protocol.ts';
import type { CatalogThread } from './catalog-thread.ts';

/** With more of them at once readers are worth their price. */
const atOnceMax = 4;
/** Most batches are applied sooner than this; a writer whose disk hangs is not waited for. */
const patienceMs: Ms = 50;
const lookMs: Ms = 5;

export interface InlineQueries {
  /** The writer's answer; null where it has other things to do, and a reader is to be asked. */
  ask(request: Request): Promise<unknown>;
}

export function createInlineQueries(
  writer: Pick<CatalogThread, 'ask' | 'pending'>,
  /** Somebody else can answer at once. */
  hasReader: () => boolean,
): InlineQueries {
  let asked = 0;

  return {
    ask: async (request) => {
      for (let waitedMs = 0; writer.pending() > asked || asked >= atOnceMax; waitedMs += lookMs) {
        if (waitedMs >= patienceMs || hasReader()) return null;
        await wait(lookMs);
      }
      asked += 1;
      try {
        return await writer.ask(request);
      } finally {
        asked -= 1;
      }
    },
  };
}
