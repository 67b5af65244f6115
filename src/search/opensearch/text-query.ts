/** Reads a part of the text that was extracted from a file. */
import type { TextPart, TextQuery } from '../api.ts';
import { textPartOf } from '../plan/text-part.ts';
import type { StoredResults } from '../stored-results.ts';
import { fileOf } from './documents.ts';
import type { IndexApi } from './index-api.ts';

export async function readText(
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
