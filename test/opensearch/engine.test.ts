/** The conformance suite on a real OpenSearch with two shards, and how its index is kept in step. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { indexSchema } from '#cluster/config/search-schema.ts';
import { createOpenSearchClient } from '#search/opensearch/client.ts';
import type { Document } from '#search/opensearch/documents.ts';
import { createEngine } from '#search/opensearch/engine.ts';
import { createIndexApi, indexNameOf } from '#search/opensearch/index-api.ts';
import { createBacklog } from '#search/opensearch/remote-index.ts';
import { putRow, removeRow } from '#search/plan/rows.ts';
import {
  chunk,
  createCatalogFile,
  file,
  inPacks,
  named,
  withDefaults,
} from '../search-conformance/fixture.ts';
import { testQueries } from '../search-conformance/queries.ts';
import { testRealFiles } from '../search-conformance/real-files.ts';
import { cidOf } from '../unit/cluster/catalog/log-writer.ts';
import { createOpenSearch } from './server.ts';

const server = await createOpenSearch();
beforeAll(server.start);
afterAll(server.remove);

function setUp() {
  const { catalogPath, catalog, apply, packs } = createCatalogFile();
  const { opensearch } = indexSchema.parse({ opensearch: { url: server.url, replicas: 0 } });
  const settings = { ...opensearch, epoch: randomBytes(16).toString('hex') };
  const name = indexNameOf(settings);
  const client = createOpenSearchClient(settings);
  const { signal } = new AbortController();
  const engine = { ...createEngine(client, settings, packs.read), signal };
  let backlog = createBacklog(0);
  const deleteIndex = () => server.call('DELETE', `/${name}-data`);
  onTestFinished(async () => {
    await client.close();
    await deleteIndex();
  });

  async function sync(): Promise<void> {
    const toIndex = catalog.appliedIndex();
    backlog.note(catalog.changedRows(), toIndex);
    await engine.sync(catalogPath, backlog.changes(toIndex));
    backlog.trim(toIndex);
  }

  return {
    name,
    packs,
    compare: (cid: string) => engine.compare(catalogPath, [cid], catalog.appliedIndex()),
    apply,
    sync,
    deleteIndex,
    index: createIndexApi(client, settings, signal),
    appliedIndex: catalog.appliedIndex,
    write: async (...commands: SimpleCommand[]) => {
      apply(commands);
      await sync();
    },
    /** As a leader that has just started, and has not seen which rows changed. */
    restart: () => {
      catalog.changedRows();
      backlog = createBacklog(catalog.appliedIndex());
    },
    audit: async () => {
      let after: string | null = null;
      do after = (await engine.audit(catalogPath, after, catalog.appliedIndex())).value;
      while (after !== null);
    },
    /** The sequence number of each document's last write. */
    written: async (): Promise<Record<string, number>> => {
      const body = {
        size: 10_000,
        seq_no_primary_term: true,
        _source: false,
        query: { exists: { field: 'cid' } },
      };
      type Answer = { hits: { hits: { _id: string; _seq_no: number }[] } };
      const { hits } = await server.call<Answer>('POST', `/${name}/_search`, body);
      return Object.fromEntries(hits.hits.map(({ _id, _seq_no }) => [_id, _seq_no]));
    },
    ...withDefaults({
      files: (query, meaning) => engine.files(catalogPath, query, meaning),
      text: (query) => engine.text(catalogPath, query),
      vectors: (query) => engine.vectors(catalogPath, query),
    }),
  };
}

describe('conformance', () => {
  testQueries(setUp);
  testRealFiles(setUp);
});

describe('conformance with results in packs', () => testQueries(inPacks(setUp)));

const c1 = cidOf(1);
const c2 = cidOf(2);
const done = (cid: string) => putRow('pin', cid, { indexer: 2, hasText: true, model: null });
const removal = (cid: string) => ({ type: 'pin.rm', cid, expectedVersion: null }) as const;
const pinned = (cid: string, body: string): SimpleCommand[] => [
  named(cid, 'notes'),
  ...file(cid, 0, 'a.txt', 'text/plain', body),
  chunk(cid, 0, 'a.txt', 'm', [1, 0]),
  done(cid),
];

test('a new leader writes what changed while none did, and nothing twice', async () => {
  const { write, apply, restart, sync, audit, written, files } = setUp();
  await write(...pinned(c1, 'walrus'), ...pinned(c2, 'narwhal'));
  const before = Object.entries(await written()).filter(([id]) => id.startsWith(c1));
  expect(before).toHaveLength(4);
  apply([...file(c1, 1, 'b.txt', 'text/plain', 'beluga'), done(c1), removal(c2)]);
  restart();
  await sync();
  const after = await written();
  expect(after).toEqual({
    ...Object.fromEntries(before),
    [`${c1}/file/000001`]: expect.any(Number),
    [`${c1}/text/000001/000000`]: expect.any(Number),
  });
  expect((await files('beluga')).hits).toMatchObject([{ path: 'b.txt' }]);
  await audit();
  expect(await written()).toEqual(after);
});

test("a former leader's late writes change nothing, and bring no removed pin back", async () => {
  const { write, index, appliedIndex, written } = setUp();
  await write(...pinned(c1, 'walrus'), ...pinned(c2, 'narwhal'));
  const former = appliedIndex();
  await write(named(c1, 'renamed'), removal(c2));
  const before = await written();
  await index.write(
    [
      [`${c1}/pin`, null],
      [`${c2}/pin`, { cid: c2 } as Document],
    ],
    former,
  );
  await index.setProgress(former);
  await index.refresh();
  expect([await written(), await index.progress()]).toEqual([before, appliedIndex()]);
});

test('a deleted index takes no writes, and is built again from the stored results', async () => {
  const { write, deleteIndex, index, sync, written, nearest } = setUp();
  await write(...pinned(c1, 'walrus'));
  const ids = Object.keys(await written()).sort();
  await deleteIndex();
  await expect(index.setProgress(1)).rejects.toThrow('index_not_found_exception');
  expect(await index.progress()).toBeNull();
  await sync();
  expect(Object.keys(await written()).sort()).toEqual(ids);
  expect(await nearest([1, 0], { collection: '$bw/m' })).toHaveLength(1);
});

test('an index whose creation was interrupted is completed', async () => {
  const { write, name, sync, files } = setUp();
  await write(...pinned(c1, 'walrus'));
  await server.call('DELETE', `/${name}-data/_alias/${name}`);
  await sync();
  expect((await files('walrus')).hits).toHaveLength(1);
});

test('an audit restores lost documents and deletes stray ones, over several pages', async () => {
  const { write, index, appliedIndex, audit, written } = setUp();
  const cids = Array.from({ length: 600 }, (_, at) => cidOf(at + 1));
  await write(...cids.flatMap((cid) => pinned(cid, 'walrus')));
  const ids = Object.keys(await written()).sort();
  expect(ids).toHaveLength(2400);
  const strays = ['a', cidOf(9999), c1, 'z'].map(
    (cid) => ({ cid, id: `${cid}/text/9`, stamp: '' }) as Document,
  );
  const lost = ids.filter((_, at) => at % 400 === 399);
  await index.write(
    [
      ...strays.map((stray) => [stray.id, stray] as const),
      ...lost.map((id) => [id, null] as const),
    ],
    appliedIndex(),
  );
  await audit();
  expect(Object.keys(await written()).sort()).toEqual(ids);
});

test('a refused write is reported with its cause, and is made once it is allowed', async () => {
  const { write, name, index, appliedIndex, sync, files } = setUp();
  await write(named(c1, 'notes'));
  const reached = appliedIndex();
  await server.call('PUT', `/${name}/_settings`, { 'index.blocks.write': true });
  await expect(write(...pinned(c1, 'walrus'))).rejects.toThrow(
    /OpenSearch at .*cluster_block_exception/,
  );
  expect(await index.progress()).toBe(reached);
  await server.call('PUT', `/${name}/_settings`, { 'index.blocks.write': false });
  await sync();
  expect((await files('walrus')).hits).toHaveLength(1);
});

test('a pack is read once, and one that cannot be read holds up nothing else', async () => {
  const { write, packs, audit, compare, written, files } = setUp();
  const rows = file(c1, 0, 'a.txt', 'text/plain', 'walrus');
  await write(named(c1, 'notes'), ...rows);
  const moved = await packs.packed(rows);
  const [pack = ''] = packs.stored.keys();
  packs.away.add(pack);
  const removals = [
    removeRow('file', `$bw/file/${c1}/000000`),
    removeRow('text', `$bw/text/${c1}/000000/000000`),
  ];
  await write(...moved, ...removals, ...(await packs.packed(pinned(c2, 'narwhal'))));
  expect((await files('walrus narwhal')).hits).toHaveLength(2);
  expect((await compare(c1)).unread).toEqual([[c1, `no node has ${pack}`]]);
  packs.away.clear();
  expect((await compare(c1)).unread).toEqual([]);
  const before = await written();
  expect(Object.keys(before)).toHaveLength(7);
  packs.reads.length = 0;
  await audit();
  expect([packs.reads, await written()]).toEqual([[], before]);
  await write(removeRow('pack', `$bw/pack/${c1}/${pack}`));
  expect((await files('walrus')).hits).toEqual([]);
});
