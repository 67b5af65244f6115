/** What the OpenSearch process does. Each call names the catalog's file, which may be replaced. */
import type { CallContext } from '../../system/call-server.ts';
import type { FileQuery, VectorQuery } from '../api.ts';
import { findFiles, type Meaning } from '../find-files.ts';
import { openStoredResults, type StoredResults } from '../stored-results.ts';
import type { Client } from './client.ts';
import { createFileLists } from './file-lists.ts';
import { createIndexApi, type IndexApi, type IndexSettings } from './index-api.ts';
import { audit, sync } from './sync.ts';
import { readText } from './text-query.ts';
import { collectionsIn, findVectors } from './vector-query.ts';

export function createEngine(client: Client, settings: IndexSettings) {
  const served = <Args extends unknown[], T>(
    work: (index: IndexApi, results: StoredResults, ...args: Args) => Promise<T>,
  ) =>
    async function (
      this: Pick<CallContext, 'signal'>,
      catalogPath: string,
      ...args: Args
    ): Promise<T> {
      const results = openStoredResults(catalogPath);
      try {
        return await work(createIndexApi(client, settings, this.signal), results, ...args);
      } finally {
        results.close();
      }
    };

  return {
    sync: served(sync),
    audit: served(audit),
    files: served((index, results, query: FileQuery, meaning: Meaning | null) =>
      findFiles((...asked) => createFileLists(index, results, ...asked), query, meaning),
    ),
    text: served(readText),
    vectors: served((index, _, query: VectorQuery) => findVectors(index, query)),
    collections: served((index) => collectionsIn(index)),
  };
}
export type EngineFunctions = ReturnType<typeof createEngine>;
