/** The second stage of indexing a pin: embed the chunks of its committed text. */
import type { CidText } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { Embedder } from '../embed/embedder.ts';
import { listDerived, type PackReader } from '../packs/pack-reader.ts';
import { cut } from '../plan/chunks.ts';
import { keysIn } from '../plan/packs.ts';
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
import { bytesOfVector, unitVector } from '../plan/vectors.ts';
import { rowsBelow } from './file-rows.ts';
import type { JobLog } from './job-log.ts';
import { createPackingLog, type WritePack } from './packing-log.ts';
import { packRequest, packsOf, removePacks } from './pin-packs.ts';
import type { RowReader } from './row-reader.ts';

/** Only the start of a long file is embedded: about a million characters. */
const sectionsMax = 200;
const sectionsPerRequest = 8;
const sectionsPerPage = 200;

/** A text this short is not refused for its length. */
const divisibleCharactersMin = 300;

interface Chunk {
  readonly id: string;
  /** The id of its file. */
  readonly fileId: string;
  readonly file: Omit<Values['text'], 'body'>;
  readonly start: number;
  readonly text: string;
}

export interface VectorJobDeps {
  readonly reader: RowReader;
  readonly packs: PackReader;
  readonly embedder: Embedder;
  readonly writePack: WritePack;
}

/** The key of the last section that an earlier attempt has embedded into a pack, or null. */
async function lastPacked(reader: RowReader, cid: CidText): Promise<string | null> {
  const keys = (await packsOf(reader, cid)).flatMap((pack) => keysIn(pack, 'vector')?.last ?? []);
  const last = keys.sort().at(-1);
  return last === undefined ? null : keyOf('text', idOf(cid, ...numbersIn(last).slice(0, 2)));
}

/** A model may count more tokens than were estimated. Such a text gets the mean of its parts. */
async function vectorOf(embedder: Embedder, text: string): Promise<Float32Array> {
  try {
    return (await embedder.embed([text]))[0] as Float32Array;
  } catch (thrown) {
    if (asAgentError(thrown).code !== 'bad-request' || text.length < divisibleCharactersMin)
      throw thrown;
    let sum: number[] = [];
    for (const part of cut(text, Math.ceil(text.length * 0.6))) {
      const vector = await vectorOf(embedder, part.text);
      sum = Array.from(vector, (number, at) => (sum[at] ?? 0) + number * part.text.length);
    }
    const mean = unitVector(sum);
    if (typeof mean === 'string') throw thrown;
    return mean;
  }
}

export async function runVectorJob(deps: VectorJobDeps, jobLog: JobLog): Promise<void> {
  const { reader, embedder, writePack } = deps;
  const { cid } = jobLog;
  const model = embedder.model ?? '';
  const collection = collectionOf(model);
  const [marker] = await reader.rows('pin', [cid]);
  const isPacked = marker?.value.isPacked === true;
  const log = isPacked ? createPackingLog(jobLog, writePack) : jobLog;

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
      const kept = new Set(isPacked ? [] : chunks.map(({ id }) => keyOf('vector', id)));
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
      const vectors =
        chunks.length === 1
          ? [await vectorOf(embedder, first.text)]
          : await embedder.embed(chunks.map(({ text }) => text));
      for (const [at, { id, file, start }] of chunks.entries()) {
        const vectorBase64 = bytesOfVector(vectors[at] as Float32Array).toString('base64');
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

  await removePacks(reader, jobLog, ({ value }) => (value.collection ?? collection) !== collection);
  const start = log.resumeAfter ?? (await lastPacked(reader, cid));
  const read = (after: string | null) =>
    listDerived(deps, 'text', { below: `${cid}/`, after: after ?? start, limit: sectionsPerPage });
  for await (const { entries, next } of pagesOf(read))
    for (let at = 0; at < entries.length; at += sectionsPerRequest) {
      const sections = entries.slice(at, at + sectionsPerRequest);
      await embed(await missingChunks(sections));
      const last = sections.at(-1);
      if (last !== undefined && (next !== null || last !== entries.at(-1)))
        await log.reach(last.key);
    }
  const { indexer = 1, kept } = marker?.value ?? {};
  const done = { indexer, hasText: true, model, ...(kept !== undefined && { kept }) };
  await log.finish(
    putRow('pin', cid, { ...done, ...(isPacked && { isPacked }) }),
    ...(isPacked ? [] : await packRequest(reader, cid)),
  );
}
