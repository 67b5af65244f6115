/** Starts one of the catalog's threads (catalog-worker.ts). */

import { startThread, type Thread } from '#base/system/thread.ts';
import { workerFile } from '#base/worker-file.ts';
import type { CatalogFunctions, WorkerInput } from './catalog-protocol.ts';

/** Bounds of a thread's heap; what SQLite holds is outside of it. */
const resourceLimits = {
  maxOldGenerationSizeMb: 256,
  maxYoungGenerationSizeMb: 12,
  stackSizeMb: 4,
};

export type CatalogThread = Thread<CatalogFunctions>;

/** The thread has no database until `open` is called. */
export const startCatalogThread = (input: WorkerInput): CatalogThread =>
  startThread({
    name: `the catalog's ${input.role} thread`,
    file: workerFile('catalog-worker', import.meta.url),
    pendingMax: 256,
    worker: { workerData: input, resourceLimits, name: `catalog-${input.role}` },
  });
