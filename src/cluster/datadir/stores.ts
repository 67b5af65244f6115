/**
 * Opens this node's log and catalog. The catalog gets the opened log, so that it can refuse to be
 * ahead of the durable entries and can roll back a snapshot that the log never recorded.
 */
import { dirname } from 'node:path';
import { AgentError, errorText, systemCode } from '#base/error.ts';
import type { CatalogStore, LogStore } from '../log/api.ts';
import { openCatalogStore } from '../log/catalog-store.ts';
import { type LogStoreOptions, openLogStore } from '../log/log-store.ts';
import { repairOrRestore } from './remedies.ts';

export interface Stores {
  readonly log: LogStore;
  readonly catalog: CatalogStore;
  close(): Promise<void>;
}

interface StoresOptions {
  readonly catalogDir: string;
  readonly log: LogStoreOptions;
}

async function openBoth(options: StoresOptions): Promise<Stores> {
  const log = await openLogStore(options.log);
  try {
    const catalog = await openCatalogStore({ dir: options.catalogDir, log });
    return {
      log,
      catalog,
      close: async () => {
        try {
          await catalog.close();
        } finally {
          await log.close();
        }
      },
    };
  } catch (error) {
    await log.close();
    throw error;
  }
}

/** Reports damage together with the ways to recover. It never repairs by guessing. */
export async function openStores(options: StoresOptions): Promise<Stores> {
  try {
    return await openBoth(options);
  } catch (thrown) {
    if (systemCode(thrown) !== 'damaged') throw thrown;
    const remedy = repairOrRestore(dirname(options.catalogDir));
    throw new AgentError('damaged', `${errorText(thrown)}. ${remedy}`, { cause: thrown });
  }
}
