/** The second stage of indexing a pin: embed the chunks of its committed text. */
import { asAgentError } from '../../base/error.ts';
import type { Embedder } from '../embed/embedder.ts';
import {
  collectionOf,
  idOf,
  keyOf,
  numbersIn,
  putRow,
  type Row,
  removeRow,
  type Values,
} from '../plan/rows.ts';
import { bytesOf } from '../plan/vectors.ts';
import { rowsBelow } from './file-rows.ts';
import type { JobLog } from './job-log.ts';
import type { RowReader } from './row-reader.ts';

/** Only the start of a long file is embedded: about a million characters. */
const sectionsMax = 200;
const sectionsPerRequest = 8;

interface Chunk {
  readonly id: string;
  /** The id of its file. */
  readonly fileId: string;
  readonly file: Omit<Values['text'], 'body'>;
  readonly start: number;
  readonly text: string;
}

export async function runVectorJob(
  reader: RowReader,
  embedder: Embedder,
  log: JobLog,
): Promise<void> {
  const { cid } = log;
  const model = embedder.model ?? '';
  const collection = collectionOf(model);

  /** The chunks that have no vector yet. It removes the vectors of a section that is cut anew. */
  async function missingChunks(all: readonly Row<'text'>[]): Promise<Chunk[]> {
    const sections = all.filter(({ key }) => (numbersIn(key)[1] ?? 0) < sectionsMax);
    if (sections.length === 0) return [];
    const pieces = await embedder.chunk(sections.map(({ value }) => value.body));
    const missing: Chunk[] = [];
    for (const [at, { key, value }] of sections.entries()) {
      const [number = 0, section = 0] = numbersIn(key);
      const file = { path: value.path, mediaType: value.mediaType };
      const fileId = idOf(cid, number);
      const chunks = (pieces[at] ?? []).map((piece, i) => ({
        ...piece,
        file,
        fileId,
        id: idOf(cid, number, section, i),
      }));
      const stored = await rowsBelow(reader, 'vector', `${idOf(cid, number, section)}/`);
      const isDone =
        stored.length === chunks.length &&
        stored.every(
          (row, i) => row.value.collection === collection && row.value.start === chunks[i]?.start,
        );
      if (isDone) continue;
      const kept = new Set(chunks.map(({ id }) => keyOf('vector', id)));
      for (const row of stored) if (!kept.has(row.key)) await log.add(removeRow('vector', row.key));
      missing.push(...chunks);
    }
    return missing;
  }

  /** A request that the embedder refuses is halved until the texts at fault are found. */
  async function embed(chunks: readonly Chunk[]): Promise<void> {
    const [first] = chunks;
    if (first === undefined) return;
    try {
      const vectors = await embedder.embed(chunks.map(({ text }) => text));
      for (const [at, { id, file, start }] of chunks.entries()) {
        const vectorBase64 = bytesOf(vectors[at] as Float32Array).toString('base64');
        await log.add(putRow('vector', id, { ...file, collection, start, vectorBase64 }));
      }
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code !== 'bad-request') throw thrown;
      const failure = { path: first.file.path, error: `it cannot be embedded: ${message}` };
      if (chunks.length === 1) return log.add(putRow('failed', first.fileId, failure));
      await embed(chunks.slice(0, chunks.length >> 1));
      await embed(chunks.slice(chunks.length >> 1));
    }
  }

  let after = log.resumeAfter;
  do {
    const page = await reader.list('text', { below: `${cid}/`, after, limit: sectionsPerRequest });
    await embed(await missingChunks(page.entries));
    after = page.next;
    if (after !== null) await log.reach(after);
  } while (after !== null);
  const [marker] = await reader.rows('pin', [cid]);
  await log.finish(
    putRow('pin', cid, { indexer: marker?.value.indexer ?? 1, hasText: true, model }),
  );
}
