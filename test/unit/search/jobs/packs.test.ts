/** The scheduler, an indexer and the upkeep of packs on a real catalog. */
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { type PackedKind, packedKinds } from '#base/wire/reserved-keys.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { createCounters } from '#cluster/catalog/storage/counters.ts';
import { createIndexer, type IndexerDeps } from '#search/jobs/indexer.ts';
import { createPackUpkeep, type KnownCopies } from '#search/jobs/pack-upkeep.ts';
import { createScheduler } from '#search/jobs/scheduler.ts';
import { createPackLoader, createPackReader, listDerived } from '#search/packs/pack-reader.ts';
import type { PackStore } from '#search/packs/pack-store.ts';
import { packNameOf } from '#search/plan/packs.ts';
import { begunMarker, indexerVersion, putRow, requestIndexing } from '#search/plan/rows.ts';
import { createCatalogFile, named } from '../../../search-conformance/fixture.ts';
import { allocate, cidOf, pin } from '../../cluster/catalog/log-writer.ts';

const cid = cidOf(1);
const self = '12D3KooWSelf';
const verified: KnownCopies = { verified: 1, copies: [] };

/** A pin of this many files, each with one section and one vector. */
function open(files: number) {
  const { db, catalog, apply, reader, propose, packs } = createCatalogFile();
  const state = {
    model: 'm',
    term: 1,
    wallMs: 0,
    embedded: 0,
    mediaType: 'text/csv',
    unread: null as string | null,
    /** Runs before each pack is stored, and before each request to the embedder. */
    onPack: (): void => undefined,
    onEmbed: (): void => undefined,
    copies: new Map<string, KnownCopies>(),
  };
  const packStore: PackStore = {
    read: packs.read,
    write: async (source, rows) => {
      const pack = await packs.store(rows);
      apply([pinPut(pack, { name: packNameOf(source.cid), min: source.min, max: source.max })]);
      state.onPack();
      return pack;
    },
  };
  const both = { reader, packs: createPackReader(reader, createPackLoader(packs.read)) };
  const common = { reader, propose, wallMs: () => state.wallMs, actingTerm: () => state.term };
  const listing = Array.from({ length: files }, (_, i) => ({
    path: `${i}`,
    type: 'file',
    bytes: 1,
  }));
  const indexer = createIndexer({
    ...common,
    ...both,
    self,
    packStore,
    mayLayer: true,
    content: { ls: async () => listing, held: async () => [cid] },
    extractor: {
      extract: async ({ name }: { name: string }) => ({
        mediaType: state.mediaType,
        unread: name === '0' ? state.unread : null,
        isPlain: true,
        sections: [`text of ${name}`],
        links: [],
        error: null,
        whyNoText: null,
      }),
    },
    embedder: {
      get model() {
        return state.model;
      },
      isUsable: () => true,
      chunk: async (texts: string[]) => texts.map((text) => [{ start: 0, text }]),
      embed: async (texts: string[]) => {
        state.onEmbed();
        state.embedded += texts.length;
        return texts.map(() => Float32Array.of(1, 0));
      },
    },
    room: { whyWaiting: async () => null, take: async () => 'granted' },
    isPaused: () => false,
    onChange: () => undefined,
  } as unknown as IndexerDeps);
  onTestFinished(indexer.stop);
  const newScheduler = () =>
    createScheduler({
      ...common,
      model: null,
      appliedIndex: catalog.appliedIndex,
      changedIndex: catalog.changedIndex,
      mustWait: async () => false,
      candidates: () => [self],
      ask: async () => ({
        model: state.model,
        indexer: indexerVersion,
      }),
    });
  const upkeep = createPackUpkeep({
    ...common,
    nowMs: () => 0,
    searchesLayers: true,
    copies: {
      gaps: async () => ({ pins: [...state.copies.keys()].map((cid) => ({ cid })), next: null }),
      pin: async (asked) => state.copies.get(asked) ?? verified,
    },
  });

  /** Runs a new leader until nothing is left to do. */
  async function settle(): Promise<void> {
    const schedule = newScheduler();
    const isBusy = async (): Promise<boolean> => {
      state.wallMs += 1e6;
      const hasMore = await schedule();
      await indexer.round();
      const { queue, embed, job } = await reader.counts();
      return hasMore || queue + embed + job > 0;
    };
    await expect.poll(isBusy, { interval: 2 }).toBe(false);
  }

  async function rowsOf(kind: PackedKind, limit = 700) {
    const rows: { key: string; value: object }[] = [];
    let after: string | null = null;
    do {
      const page: { entries: typeof rows; next: string | null } = await listDerived(both, kind, {
        below: '',
        after,
        limit,
      });
      rows.push(...page.entries.map(({ key, value }) => ({ key, value })));
      after = page.next;
    } while (after !== null);
    return rows;
  }

  async function inLog(): Promise<number> {
    const pages = await Promise.all(packedKinds.map((kind) => reader.keys(kind, { limit: 1000 })));
    return pages.flatMap(({ keys }) => keys).length;
  }

  /** Each row exists once and is counted once, and each pack has one pin. */
  async function expectWhole(): Promise<void> {
    const counts = await reader.counts();
    for (const kind of packedKinds)
      expect([kind, counts[kind], (await rowsOf(kind)).length]).toEqual([kind, files, files]);
    expect(counts.packPins).toBe(counts.pack);
    const recounted = createCounters(db);
    recounted.recount();
    expect([recounted.get('indexing.text'), recounted.get('pins_of_packs')]).toEqual([
      files,
      counts.pack,
    ]);
  }

  apply([pin(cid), allocate(cid, [self], 0), requestIndexing(cid)]);
  const packPins = async () => (await reader.query('pins.packs', {})).pins;
  const keepUp = async (): Promise<void> => {
    while (await upkeep());
  };
  return { state, apply, reader, settle, keepUp, rowsOf, inLog, expectWhole, packPins };
}

test('results go into packs, which no count of pins includes, and go with their pin', async () => {
  const { apply, reader, settle, inLog, expectWhole } = open(1000);
  await settle();
  await expectWhole();
  expect(await inLog()).toBe(0);
  const nodeStates = ['a', 'b'].map(
    (peer) =>
      ({ peer, name: peer, tags: {}, zone: '', copies: 'verified', takesCopies: true }) as const,
  );
  const { pack } = await reader.counts();
  expect(pack).toBeGreaterThan(4);
  expect(await reader.query('placements.survey', { nodeStates })).toMatchObject({
    pins: 1,
    short: 1,
    unsettled: 1 + pack,
  });
  const { groups } = await reader.query('pins.grouped', {});
  expect(groups.reduce((sum, { pins }) => sum + pins, 0)).toBe(1);
  apply([requestIndexing(cid, true)]);
  await settle();
  await expectWhole();
  apply([{ type: 'pin.rm', cid, expectedVersion: null }]);
  await settle();
  expect(Object.entries(await reader.counts()).filter(([, count]) => count !== 0)).toEqual([]);
});

test('a result that is smaller than the record of a pin stays in the log', async () => {
  const { settle, inLog, packPins } = open(1);
  await settle();
  expect([await inLog(), await packPins()]).toEqual([4, []]);
});

test('a pin of an earlier release gets its text in the log, which then moves into packs', async () => {
  const { state, apply, settle, inLog, expectWhole } = open(400);
  apply([putRow('pin', cid, { ...begunMarker, hasText: true, indexer: 1 })]);
  let mostInLog = 0;
  state.onPack = () => void inLog().then((rows) => (mostInLog = Math.max(mostInLog, rows)));
  await settle();
  await expectWhole();
  expect([mostInLog, await inLog(), state.embedded]).toEqual([1200, 0, 400]);
});

test.each([
  ['an election', 'not-leader'],
  ['a full disk', 'disk-full'],
] as const)('jobs that are cut off by %s repeat no row and leave no pin', async (_, code) => {
  const { state, settle, inLog, expectWhole } = open(1000);
  let stored = 0;
  state.onPack = () => {
    if ([2, 8].includes(++stored)) throw new AgentError(code, 'it failed');
  };
  await settle();
  await expectWhole();
  expect(await inLog()).toBe(0);
});

test.each([
  ['m', 1000 + 80],
  ['other', 1000 + 800],
])('after a failure, the model %s goes on from its own packs', async (model, embedded) => {
  const { state, settle, rowsOf, expectWhole } = open(1000);
  state.onEmbed = () => {
    if (state.embedded < 800) return;
    state.onEmbed = () => undefined;
    state.model = model;
    throw new AgentError('unavailable', 'the embedder ended');
  };
  await settle();
  await expectWhole();
  expect(state.embedded).toBeLessThanOrEqual(embedded);
  for (const { value } of await rowsOf('vector'))
    expect(value).toHaveProperty('collection', `$bw/${model}`);
});

test("the leader removes a pack without a row, and passes on the source's numbers of copies", async () => {
  const { apply, settle, keepUp, packPins } = open(20);
  await settle();
  const before = await packPins();
  apply([named(cidOf(2), packNameOf(cid)), pinPut(cid, { min: 4, max: 5 })]);
  await keepUp();
  expect(await packPins()).toMatchObject(before.map(({ cid }) => ({ cid, min: 4, max: 5 })));
});

test("a user's pin that only begins like a pack's name is never removed", async () => {
  const { apply, keepUp, packPins } = open(20);
  apply([named(cidOf(2), '$bw/pack/holiday photos')]);
  await keepUp();
  expect(await packPins()).toMatchObject([{ cid: cidOf(2) }]);
});

test('a pin is indexed again if a pack is lost or unpinned, once its own content is there', async () => {
  const { state, apply, reader, settle, keepUp, packPins, expectWhole } = open(20);
  await settle();
  const pack = (await packPins())[0]?.cid ?? '';
  const isQueued = async (): Promise<boolean> => {
    await keepUp();
    return (await reader.counts()).queue === 1;
  };
  const lacking = { state: 'incomplete', status: { state: 'unavailable' } };
  state.copies.set(pack, { verified: 0, copies: [lacking, { state: 'unknown', status: null }] });
  expect(await isQueued()).toBe(false);
  state.copies.set(pack, { verified: 0, copies: [lacking] });
  state.copies.set(cid, { verified: 0, copies: [lacking] });
  expect(await isQueued()).toBe(false);
  state.copies.delete(cid);
  expect(await isQueued()).toBe(true);
  state.copies.clear();
  await settle();
  apply([{ type: 'pin.rm', cid: pack, expectedVersion: null }]);
  state.term += 1;
  expect(await isQueued()).toBe(true);
  await settle();
  await expectWhole();
});

test.each([
  ['application/pdf', 40],
  ['text/csv', 20],
])(
  'a pin of %s that extractor 2 has read gets %i embeddings in all',
  async (mediaType, embedded) => {
    const { state, apply, reader, settle, expectWhole } = open(20);
    state.mediaType = mediaType;
    await settle();
    apply([putRow('pin', cid, { indexer: 2, hasText: true, model: 'm', isPacked: true })]);
    await settle();
    await expectWhole();
    expect(state.embedded).toBe(embedded);
    expect(await reader.rows('pin', [cid])).toMatchObject([
      { value: { indexer: indexerVersion, model: 'm' } },
    ]);
  },
);

test('a file that was partly read has a row with the reason, which goes with its pin', async () => {
  const { state, apply, reader, settle } = open(20);
  state.unread = 'page 2';
  await settle();
  const { entries } = await reader.list('partial', { limit: 10 });
  expect(entries).toMatchObject([{ value: { path: '0', reason: 'page 2' } }]);
  expect((await reader.counts()).partial).toBe(1);
  apply([{ type: 'pin.rm', cid, expectedVersion: null }]);
  await settle();
  expect((await reader.counts()).partial).toBe(0);
});
