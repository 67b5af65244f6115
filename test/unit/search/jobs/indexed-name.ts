/** A name whose versions are real trees, with the jobs, a real catalog and a search index. */

import { exporter } from 'ipfs-unixfs-exporter';
import { importer } from 'ipfs-unixfs-importer';
import type { CID } from 'multiformats/cid';
import { expect, onTestFinished } from 'vitest';
import { present } from '#base/assert.ts';
import { settingsDefault, writeName } from '#cluster/catalog/names/names.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { Listing } from '#content/api.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { sourceOf } from '#content/ipld/folder-entries.ts';
import { fileListing, listFolder } from '#content/ipld/list-tree.ts';
import { createReadMemory } from '#content/ipld/read-memory.ts';
import { loadEntry, resolvePath } from '#content/ipld/resolve-path.ts';
import type { SourceFile } from '#search/extract/extractor.ts';
import { createIndexer, type IndexerDeps } from '#search/jobs/indexer.ts';
import { createPackUpkeep, type KnownCopies } from '#search/jobs/pack-upkeep.ts';
import { createScheduler } from '#search/jobs/scheduler.ts';
import type { ContentSource } from '#search/jobs/version-trees.ts';
import { allDerived, createPackLoader, createPackReader } from '#search/packs/pack-reader.ts';
import type { PackStore } from '#search/packs/pack-store.ts';
import { packNameOf } from '#search/plan/packs.ts';
import { indexerVersion, requestIndexing } from '#search/plan/rows.ts';
import { named } from '../../../search-conformance/fixture.ts';
import { allocate } from '../../cluster/catalog/log-writer.ts';
import { setUp } from '../local/index-fixture.ts';

/** The text of each path. A word `>PATH` is a link, and `!` makes the file partly read. */
export type Files = Readonly<Record<string, string>>;

const self = '12D3KooWSelf';

function createMemoryContent() {
  const blocks = new Map<string, Uint8Array>();
  const load = async (cid: CID | string): Promise<Uint8Array> =>
    present(blocks.get(`${cid}`), 'a block');
  const entryAt = async (cid: string, path: string) =>
    loadEntry(await resolvePath(parseCid(cid, 'cid'), path.split('/').filter(Boolean), load), load);
  const content: ContentSource = {
    block: ({ cid }) => load(cid),
    async *cat(cid, path) {
      yield await load((await entryAt(cid, path)).cid as CID);
    },
    ls: async (cid, path) => {
      const entry = await entryAt(cid, path);
      if (entry.type !== 'directory') return [fileListing('', entry)];
      const all: Listing[] = [];
      const source = sourceOf(load);
      const how = {
        source,
        load: (child: CID) => exporter(child, source),
        pace: async () => undefined,
        memory: createReadMemory(),
      };
      const onPage = async (page: Listing[]) => void all.push(...page);
      await listFolder(entry, { ...how, store: { bytesOf: () => null }, onPage }, 10_000);
      return all;
    },
  };

  async function add(files: Files): Promise<string> {
    const entries = Object.entries(files).map(([path, text]) => ({
      path,
      content: Buffer.from(text),
    }));
    const put = (cid: CID, bytes: Uint8Array) => blocks.set(`${cid}`, bytes) && cid;
    let root = '';
    const options = { wrapWithDirectory: true, shardSplitThresholdBytes: 2000 };
    for await (const { cid } of importer(entries, { put } as never, options)) root = `${cid}`;
    return root;
  }

  return { content, add };
}

export function openName() {
  const index = setUp();
  const { reader, propose, apply, packs, catalog } = index;
  const { content, add } = createMemoryContent();
  const state = {
    mayLayer: true,
    embeds: true,
    wallMs: 0,
    /** The paths that were extracted, and the texts that were embedded. */
    read: [] as string[],
    embedded: [] as string[],
    lostPacks: [] as string[],
  };
  const packStore: PackStore = {
    read: packs.read,
    write: async ({ cid, min, max }, rows) => {
      const pack = await packs.store(rows);
      apply([pinPut(pack, { name: packNameOf(cid), min, max })]);
      return pack;
    },
  };
  const derived = { reader, packs: createPackReader(reader, createPackLoader(packs.read)) };
  const common = { reader, propose, wallMs: () => state.wallMs, actingTerm: () => 1 };

  async function extract({ name, read }: SourceFile) {
    state.read.push(name);
    let text = '';
    for await (const bytes of read()) text += Buffer.from(bytes).toString();
    const links = text.match(/(?<=>)\S+/g) ?? [];
    const unread = text.includes('!') ? 'a part' : null;
    return {
      mediaType: 'text/plain',
      isPlain: true,
      sections: [text],
      links,
      unread,
      error: null,
      whyNoText: null,
    };
  }

  const indexer = createIndexer({
    ...common,
    ...derived,
    self,
    packStore,
    get mayLayer() {
      return state.mayLayer;
    },
    content: { ...content, held: async (cids: string[]) => cids },
    extractor: { extract },
    embedder: {
      model: 'm',
      isUsable: () => state.embeds,
      chunk: async (texts: string[]) => texts.map((text) => [{ start: 0, text }]),
      embed: async (texts: string[]) => {
        state.embedded.push(...texts);
        return texts.map((text) =>
          text.includes('walrus') ? Float32Array.of(1, 0) : Float32Array.of(0, 1),
        );
      },
    },
    room: { whyWaiting: async () => null, take: async () => 'granted' },
    isPaused: () => false,
    onChange: () => undefined,
  } as unknown as IndexerDeps);
  onTestFinished(indexer.stop);
  const schedule = createScheduler({
    ...common,
    model: null,
    appliedIndex: catalog.appliedIndex,
    changedIndex: catalog.changedIndex,
    mustWait: async () => false,
    candidates: () => [self],
    ask: async () => ({ model: 'm', indexer: indexerVersion }),
  });

  /** Runs until nothing is left to do, or only embeddings while the embedder is off. */
  async function settle(): Promise<void> {
    const isBusy = async (): Promise<boolean> => {
      state.wallMs += 1e6;
      const hasMore = await schedule();
      await indexer.round();
      const { queue, embed } = await reader.counts();
      const { entries } = await reader.list('job', { limit: 1000 });
      const jobs = entries.filter(({ value }) => state.embeds || value.stage !== 'vectors');
      return hasMore || queue + jobs.length + (state.embeds ? embed : 0) > 0;
    };
    await expect.poll(isBusy, { interval: 1, timeout: 20_000 }).toBe(false);
    await index.write();
  }

  const lost: KnownCopies = { verified: 0, copies: [{ status: { state: 'unavailable' } }] };

  /** The leader's hourly walk. */
  async function keepUp(searchesLayers = true): Promise<void> {
    const copies = {
      gaps: async () => ({ pins: state.lostPacks.splice(0).map((cid) => ({ cid })), next: null }),
      pin: async (cid: string) => (packs.away.has(cid) ? lost : { verified: 1, copies: [] }),
    };
    const upkeep = createPackUpkeep({ ...common, nowMs: () => 0, searchesLayers, copies });
    while (await upkeep());
    await settle();
  }

  /** Makes the files the current version, and removes the pins beyond `keep`. */
  async function save(files: Files, keep = 10): Promise<string> {
    const cid = await add(files);
    const old = await reader.query('names.get', { name: 'notes' });
    const all = [{ cid }, ...(old?.versions.filter((version) => version.cid !== cid) ?? [])];
    const [pinned] = await reader.pins([cid]);
    apply([
      ...(pinned ? [] : [named(cid, 'notes'), allocate(cid, [self], 0)]),
      ...writeName('notes', old, { versions: all.slice(0, keep), settings: settingsDefault }),
      ...all
        .slice(keep)
        .map((version) => ({ type: 'pin.rm', cid: version.cid, expectedVersion: null }) as const),
      requestIndexing(cid),
    ]);
    return cid;
  }

  /** Every section that is stored for any version. */
  async function storedTexts(): Promise<string[]> {
    const texts: string[] = [];
    for await (const { value } of allDerived(derived, 'text', '')) texts.push(value.body);
    return texts;
  }

  return { ...index, state, save, settle, keepUp, storedTexts };
}
