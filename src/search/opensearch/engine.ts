/** What the OpenSearch process does. Each call names the catalog's file, which may be replaced. */
import type { CidText } from '#base/brand.ts';
import type { CallContext } from '#base/system/call-server.ts';
import type { FileQuery, TextPart, TextQuery, VectorQuery } from '../api.ts';
import { findFiles, type Meaning } from '../find-files.ts';
import { textPartOf } from '../plan/text-part.ts';
import { openStoredResults, type StoredResults } from '../stored-results.ts';
import type { Client } from './client.ts';
import { fileOf } from './documents.ts';
import { createRemoteFileLists } from './file-lists.ts';
import { createIndexApi, type IndexApi, type IndexSettings } from './index-api.ts';
import { audit, compare, sync } from './sync.ts';
import { collectionsIn, findRemoteVectors } from './vector-query.ts';

type Work<Args extends unknown[], T> = (
  index: IndexApi,
  results: StoredResults,
  ...args: Args
) => Promise<T>;

/** Also returns the pins with a pack that could not be read, and the refused documents. */
const withUnread =
  <Args extends unknown[], T>(work: Work<Args, T>) =>
  async (index: IndexApi, results: StoredResults, ...args: Args) => ({
    value: await work(index, results, ...args),
    unread: [...results.unread],
    refused: index.refused,
  });

/** Reads a part of the text that was extracted from a file. */
async function readText(
  index: IndexApi,
  results: Pick<StoredResults, 'pin'>,
  query: TextQuery,
): Promise<TextPart> {
  const filter = [
    { term: { file: fileOf(query.cid, query.path) } },
    { terms: { kind: ['file', 'text'] } },
  ];
  const hits = index.scan(['kind', 'body', 'mediaType', 'isPlain'], { bool: { filter } });
  const sections: string[] = [];
  let file: Parameters<typeof textPartOf>[1];
  if (results.pin(query.cid) !== null)
    for await (const { _source } of hits) {
      if (_source.kind === 'text') sections.push(_source.body ?? '');
      else file = { mediaType: _source.mediaType ?? '', isPlain: _source.isPlain };
    }
  return textPartOf(query, file, sections);
}

export function createEngine(
  client: Client,
  settings: IndexSettings,
  readPack: (cid: CidText, signal: AbortSignal) => Promise<Uint8Array>,
) {
  const served = <Args extends unknown[], T>(work: Work<Args, T>) =>
    async function (
      this: Pick<CallContext, 'signal'>,
      catalogPath: string,
      ...args: Args
    ): Promise<T> {
      const results = openStoredResults(catalogPath, (cid) => readPack(cid, this.signal));
      try {
        return await work(createIndexApi(client, settings, this.signal), results, ...args);
      } finally {
        results.close();
      }
    };

  return {
    sync: served(withUnread(sync)),
    audit: served(withUnread(audit)),
    compare: served(withUnread(compare)),
    files: served((index, results, query: FileQuery, meaning: Meaning | null) =>
      findFiles((...asked) => createRemoteFileLists(index, results, ...asked), query, meaning),
    ),
    text: served(readText),
    vectors: served((index, _, query: VectorQuery) => findRemoteVectors(index, query)),
    collections: served((index) => collectionsIn(index)),
  };
}
export type EngineFunctions = ReturnType<typeof createEngine>;
