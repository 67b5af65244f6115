/** The second stage of indexing a pin: embed the chunks of its committed text. */
import { asAgentError } from '../../base/error.ts';
import type { Embedder } from '../embed/embedder.ts';
import { chunkCharactersMax, cut } from '../plan/chunks.ts';
import { collectionOf, idOf, numbersIn, putRow, type Row } from '../plan/rows.ts';
import { bytesOf } from '../plan/vectors.ts';
import type { JobLog } from './job-log.ts';
import type { RowReader } from './row-reader.ts';

/** Only the start of a long file is embedded: about a million characters. */
const sectionsMax = 200;
const sectionsPerRequest = 8;

const chunksOf = ({ key, value: { body, ...file } }: Row<'text'>) => {
  const [number = 0, section = 0] = numbersIn(key);
  const pieces = section < sectionsMax ? cut(body, chunkCharactersMax) : [];
  return pieces.map((piece, at) => ({ ...piece, file, numbers: [number, section, at] }));
};

export async function runVectorJob(
  reader: RowReader,
  embedder: Embedder,
  log: JobLog,
): Promise<void> {
  const { cid } = log;
  const model = embedder.model ?? '';
  const collection = collectionOf(model);

  /** If the embedder refuses a request, its sections are tried one by one to find the cause. */
  async function embed(sections: readonly Row<'text'>[]): Promise<void> {
    const chunks = sections.flatMap(chunksOf);
    const [first] = chunks;
    if (first === undefined) return;
    try {
      const vectors = await embedder.embed(chunks.map(({ text }) => text));
      for (const [at, { file, start, numbers }] of chunks.entries()) {
        const vectorBase64 = bytesOf(vectors[at] as Float32Array).toString('base64');
        const value = { ...file, collection, start, vectorBase64 };
        await log.add(putRow('vector', idOf(cid, ...numbers), value));
      }
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code !== 'bad-request') throw thrown;
      const failure = { path: first.file.path, error: `it cannot be embedded: ${message}` };
      if (sections.length > 1) for (const section of sections) await embed([section]);
      else await log.add(putRow('failed', idOf(cid, ...first.numbers.slice(0, 1)), failure));
    }
  }

  let after = log.resumeAfter;
  do {
    const page = await reader.list('text', { below: `${cid}/`, after, limit: sectionsPerRequest });
    await embed(page.entries);
    after = page.next;
    if (after !== null) await log.reach(after);
  } while (after !== null);
  const [marker] = await reader.rows('pin', [cid]);
  await log.finish(
    putRow('pin', cid, { indexer: marker?.value.indexer ?? 1, hasText: true, model }),
  );
}
