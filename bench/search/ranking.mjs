// Retrieval quality of each index engine alone, in this process and with the queries embedded
// beforehand. Each document is a file with its own pin. `--only ENGINE` runs one engine.
// The embeddings are cached beside the model, so only the first run waits for them.
import { hash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { cacheFolder } from '#base/system/home.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { indexSchema } from '#cluster/config/search-schema.ts';
import { createEmbedder } from '#search/embed/embedder.ts';
import { extract } from '#search/extract/extract-text.ts';
import { findFiles } from '#search/find-files.ts';
import { catchUp, readPack, unreadPacks } from '#search/local/catch-up.ts';
import { openIndexDatabase } from '#search/local/database.ts';
import { createDerive } from '#search/local/derive.ts';
import { createFileLists } from '#search/local/file-lists.ts';
import { createPackFeed } from '#search/local/pack-feed.ts';
import { createVectorSpaces } from '#search/local/vector-spaces.ts';
import { loadUsearch } from '#search/native/load.ts';
import { createOpenSearchClient } from '#search/opensearch/client.ts';
import { createEngine } from '#search/opensearch/engine.ts';
import { decodePack } from '#search/packs/format.ts';
import { collectionOf, idOf, putRow } from '#search/plan/rows.ts';
import { bytesOfVector, floatsOf } from '#search/plan/vectors.ts';
import { createOpenSearch } from '../../test/opensearch/server.ts';
import { createMemoryPacks } from '../../test/search-conformance/fixture.ts';
import {
  cidOf,
  createLogWriter,
  pin,
  sessionA,
} from '../../test/unit/cluster/catalog/log-writer.ts';
import { row } from '../harness/figures.mjs';
import { measure, readCollection } from './collection.mjs';

export const indexes = true;

const hybridNdcgMin = { embedded: 0.43, opensearch: 0.4 };
const mediaType = 'text/plain';

/** The vectors of the texts, in base64. */
async function embedAll(embedder, texts) {
  const name = `bench-${hash('sha256', JSON.stringify([embedder.model, texts]))}.json`;
  const file = join(cacheFolder(process.env, tmpdir()), 'models', name);
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8'));
  const vectors = [];
  for (const text of texts)
    vectors.push(bytesOfVector((await embedder.embed([text]))[0]).toString('base64'));
  writeFileSync(file, JSON.stringify(vectors));
  return vectors;
}

/** For each document, the commands that its add and its indexing commit. */
async function commandsOf(embedder, documents) {
  const file = { path: '', mediaType };
  const groups = [];
  const chunks = [];
  for (const [at, { name, content }] of documents.entries()) {
    const cid = cidOf(at + 1);
    const { sections } = await extract(Buffer.from(content), mediaType);
    const group = [
      { ...pin(cid), name },
      putRow('file', idOf(cid, 0), { ...file, bytes: content.length }),
      ...sections.map((body, section) => putRow('text', idOf(cid, 0, section), { ...file, body })),
    ];
    groups.push(group);
    for (const [section, pieces] of (await embedder.chunk(sections)).entries())
      chunks.push(...pieces.map((piece, i) => ({ ...piece, group, id: idOf(cid, 0, section, i) })));
  }
  const vectors = await embedAll(
    embedder,
    chunks.map(({ text }) => text),
  );
  const collection = collectionOf(embedder.model);
  for (const [at, { group, id, start }] of chunks.entries())
    group.push(putRow('vector', id, { ...file, collection, start, vectorBase64: vectors[at] }));
  return groups;
}

/** Writes a catalog with one log entry for each group of commands. */
function catalogOf(dir, name, groups) {
  const catalogPath = join(dir, `${name}.sqlite`);
  using db = new DatabaseSync(catalogPath);
  db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  const catalog = openCatalog(db);
  const log = createLogWriter();
  catalog.apply([log.open(sessionA)]);
  for (const commands of groups) catalog.apply([log.command({ type: 'batch', commands })]);
  return { catalogPath, toIndex: catalog.appliedIndex() };
}

/** Each builds its index of the documents, and passes its search to `use`. */
const engines = {
  embedded: async ({ dir, groups }, use) => {
    const packs = createMemoryPacks();
    const { catalogPath, toIndex } = catalogOf(
      dir,
      'packs',
      await Promise.all(groups.map(packs.packed)),
    );
    const location = { dir: join(dir, 'search'), epoch: 'bench', hasFiles: true };
    using db = openIndexDatabase(location, catalogPath);
    const spaces = createVectorSpaces(db, await loadUsearch(), location.dir);
    const changes = { catalogPath, fromIndex: 0, toIndex, rows: null };
    const derive = createDerive(db, spaces, true);
    await catchUp(db, derive, changes, true);
    await createPackFeed({
      read: packs.read,
      unread: async (after) => unreadPacks(db, after),
      unpack: async (key, bytes) => readPack(db, derive, key, await decodePack(bytes)),
    }).feed();
    await use((...query) =>
      findFiles((...asked) => createFileLists(db, spaces, ...asked), ...query),
    );
  },
  opensearch: async ({ dir, groups }, use) => {
    const { catalogPath, toIndex } = catalogOf(dir, 'rows', groups);
    const server = await createOpenSearch();
    const { opensearch } = indexSchema.parse({ opensearch: { url: server.url, shards: 2 } });
    const client = createOpenSearchClient(opensearch);
    const { signal } = new AbortController();
    const engine = { ...createEngine(client, { ...opensearch, epoch: 'bench' }), signal };
    try {
      await server.start();
      await engine.sync(catalogPath, { fromIndex: toIndex, toIndex, cids: [] });
      await use((...query) => engine.files(catalogPath, ...query));
    } finally {
      await Promise.all([client.close(), server.remove()]);
    }
  },
};

export async function run({ corpus, only }) {
  if (only !== undefined && !Object.hasOwn(engines, only))
    throw new Error(`--only takes ${Object.keys(engines).join(' or ')}`);
  const { documents, queries } = readCollection(corpus);
  const embedder = createEmbedder(indexSchema.parse({}), tmpdir());
  const { model, similarityMin } = embedder;
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-ranking-'));
  try {
    const groups = await commandsOf(embedder, documents);
    const texts = queries.map(({ text }) => text);
    const vectors = await embedAll(embedder, texts);
    const meaningOf = (text) => {
      const vector = floatsOf(Buffer.from(vectors[texts.indexOf(text)], 'base64'));
      return { model, similarityMin, vector };
    };
    const rows = [];
    let ok = true;
    for (const name of only === undefined ? Object.keys(engines) : [only])
      await engines[name]({ dir, groups }, async (search) => {
        for (const mode of ['text', 'semantic', 'hybrid']) {
          const { ndcg, ms } = await measure(queries, mode, (words) =>
            search(
              { words, mode, limit: 10, labels: [] },
              mode === 'text' ? null : meaningOf(words),
            ),
          );
          ok &&= mode !== 'hybrid' || ndcg >= hybridNdcgMin[name];
          rows.push(
            row({ what: `${name}, ${mode}: nDCG@10`, unit: 'mean', ours: ndcg, digits: 3 }),
            row({ what: `${name}, ${mode}: a query`, unit: 'ms, median', ours: ms }),
          );
        }
      });
    const size = `${documents.length} documents, ${queries.length} queries`;
    return { rows, ok, profileText: `${size}. ${ok ? 'All' : 'Not all'} targets are met.` };
  } finally {
    await embedder.stop();
    rmSync(dir, { recursive: true });
  }
}
