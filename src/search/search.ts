/**
 * Wires up search on one node: the leader's scheduler, this node's indexer, its search index and
 * its embedder. None of them starts a process or a reader thread before there is work.
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ms, PeerId, Term } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { asAgentError } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import {
  type IndexerAnswer,
  indexerAnswerSchema,
  indexerRequest,
} from '#base/wire/search/indexer-message.ts';
import { searchRequest } from '#base/wire/search/search-message.ts';
import type { IndexConfig } from '#cluster/config/search-schema.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import type { Node } from '#cluster/node/node.ts';
import type { SearchApi } from './api.ts';
import { createEmbedder } from './embed/embedder.ts';
import { createExtractor } from './extract/extractor.ts';
import { createFileCount, indexedIn } from './file-count.ts';
import { createDiskRoom, largestDatabaseIn, type MemberDisk } from './jobs/disk-room.ts';
import { createIndexer, type IndexerDeps, passingCodes } from './jobs/indexer.ts';
import { createPackUpkeep, type PackUpkeepDeps } from './jobs/pack-upkeep.ts';
import { createRowReader } from './jobs/row-reader.ts';
import { createScheduler } from './jobs/scheduler.ts';
import { createStallWatch } from './jobs/stall-watch.ts';
import { createLocalIndex } from './local/local-index.ts';
import { createRemoteIndex } from './opensearch/remote-index.ts';
import { createPackLoader, createPackReader } from './packs/pack-reader.ts';
import { createPackStore, type PackContent } from './packs/pack-store.ts';
import { answerPassed, createPassedQueries } from './passed-queries.ts';
import { indexerVersion } from './plan/rows.ts';
import { readProblems } from './problems.ts';
import { createQueries } from './queries.ts';

export interface SearchDeps {
  readonly node: Node;
  readonly config: IndexConfig;
  readonly dataDir: string;
  readonly catalogDir: string;
  /** This node's `content.reserveBytes`. It stands in for a member's that is not known yet. */
  readonly reserveBytes: number;
  readonly clock: Clock;
  readonly health: Pick<HealthWatch, 'of'>;
  readonly content: IndexerDeps['content'] & PackContent & PackUpkeepDeps['copies'];
  readonly isPaused: () => boolean;
  readonly isDraining: (peer: PeerId) => boolean;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Search extends SearchApi {
  /** Entries were applied here. */
  onApplied(): void;
  /** On the leader: why indexing has stood still for minutes, if it has. */
  findings(): Finding[];
  stop(): Promise<void>;
}

const askTimeoutMs: Ms = 2000;
const proposeTimeoutMs: Ms = 10_000;
const upkeepEveryMs: Ms = 5000;

/** With OpenSearch, a node's own index has only the users' vectors and the graph. */
const folders = { embedded: 'search', opensearch: 'search-rows' } as const;

const indexes = (role: Role): boolean => role === 'master' || role === 'worker';

export function startSearch(deps: SearchDeps): Search {
  const { node, config, clock } = deps;
  const { self, replica, stores } = node;
  const reader = createRowReader(stores.catalog);
  const embedder = createEmbedder(config, deps.dataDir);
  const extractor = createExtractor(config.fileBytesMax);
  const wallMs = (): Ms => clock.wallMs();
  const propose = (command: Command) =>
    replica.proposer.propose(command, { idempotency: null, timeoutMs: proposeTimeoutMs });
  const whyOff = (): string | null => {
    if (!config.enabled) return 'index.enabled is false';
    if (node.certificate().role === 'witness') return 'a witness keeps no search index';
    return config.serve ? null : 'index.serve is false';
  };
  const stopping = new AbortController();
  const packStore = createPackStore(deps.content, stopping.signal);
  const packs = createPackReader(reader, createPackLoader(packStore.read));
  const { epoch } = node.member;
  const hasFiles = config.engine === 'embedded';
  for (const [engine, folder] of Object.entries(folders))
    if (engine !== config.engine || !config.serve)
      rm(join(deps.dataDir, folder), { recursive: true, force: true }).catch((error: unknown) =>
        deps.onFailure('a search index that is not used any more was not deleted', error),
      );
  const local = createLocalIndex({
    location: { dir: join(deps.dataDir, folders[config.engine]), epoch, hasFiles },
    catalog: stores.catalog,
    readPack: packStore.read,
    isKept: () => whyOff() === null,
    onFailure: (error) => deps.onFailure('the search index did not catch up', error),
  });
  const remote = hasFiles
    ? null
    : createRemoteIndex({
        settings: { ...config.opensearch, epoch },
        catalog: stores.catalog,
        actingTerm: () => replica.mayAct()?.term ?? null,
        readPack: packStore.read,
        searches: () => whyOff() === null,
        onFailure: (error) => deps.onFailure('indexing waits for OpenSearch', error),
      });

  const ownAnswer = (): IndexerAnswer => ({
    model: embedder.isUsable() ? embedder.model : null,
    indexer: indexerVersion,
    packs: true,
  });
  if (config.enabled)
    node.peers.serve(indexerRequest, 'member', async () => encodeNodeMessage(ownAnswer()));

  const isUp = (peer: PeerId): boolean => !['failed', 'left'].includes(deps.health.of(peer).state);
  const members = () => node.directory.configuration().members;
  const room = createDiskRoom({
    disks: async () => {
      // Measured now, because a job starts right after its content has been stored here.
      const ownBytes = await freeBytesOf(deps.dataDir).catch(() => null);
      return members().flatMap(({ name, peerId }): MemberDisk[] => {
        const { record, recordAgeMs } = deps.health.of(peerId);
        const freeBytes = peerId === self ? ownBytes : (record?.resources?.diskFreeBytes ?? null);
        if (freeBytes === null || !isUp(peerId)) return [];
        const reserveBytes = record?.figures?.reserve_bytes ?? deps.reserveBytes;
        return [{ name, freeBytes, reserveBytes, ageMs: recordAgeMs ?? 0 }];
      });
    },
    writers: () => members().filter(({ role }) => indexes(role)).length,
    catalogBytes: () => largestDatabaseIn(deps.catalogDir),
    nowMs: () => performance.now(),
  });
  const whyWaiting = async (): Promise<string | null> => remote?.problem() ?? room.whyWaiting();
  const actingTerm = (): Term | null => (deps.isPaused() ? null : (replica.mayAct()?.term ?? null));
  const schedule = createScheduler({
    reader,
    model: embedder.model,
    actingTerm,
    appliedIndex: stores.catalog.appliedIndex,
    changedIndex: stores.catalog.changedIndex,
    mustWait: async () => (await whyWaiting()) !== null,
    wallMs,
    candidates: () =>
      members()
        .filter(({ role, peerId }) => indexes(role) && !deps.isDraining(peerId))
        .map(({ peerId }) => peerId)
        .filter((peer) => (peer === self ? config.enabled : isUp(peer))),
    ask: async (peer) => {
      if (peer === self) return ownAnswer();
      const options = { timeoutMs: askTimeoutMs };
      const answer = await node.mesh.request(peer, indexerRequest, new Uint8Array(), options);
      return decodeNodeMessage('indexer answer', indexerAnswerSchema, answer);
    },
    propose,
  });
  const indexer = createIndexer({
    self,
    reader,
    extractor,
    embedder,
    wallMs,
    propose,
    room,
    packs,
    packStore,
    mayLayer: hasFiles,
    content: deps.content,
    isPaused: deps.isPaused,
    onChange: () => working.trigger(),
    onGaveUp: (cid, detail) => deps.event('indexing-failed', { cid, detail }),
  });

  const loopOf = (
    name: string,
    what: string,
    round: () => Promise<unknown>,
    periodMs: Ms = 1000,
  ): ReconcileLoop =>
    createReconcileLoop({
      name,
      periodMs,
      gatherMs: 20,
      apartMs: 150,
      run: () => round().then(() => 0),
      onFailure: (error) =>
        passingCodes.has(asAgentError(error).code) || deps.onFailure(what, error),
    });
  const scheduling: ReconcileLoop = loopOf(
    'assign-indexing-jobs',
    'indexing jobs were not assigned',
    async () => {
      if (await schedule()) scheduling.trigger();
    },
  );
  const working = loopOf('start-indexing-jobs', 'indexing jobs were not started', async () => {
    if (indexes(node.certificate().role)) await indexer.round();
  });
  const nowMs = (): Ms => performance.now();
  const keepPacks = createPackUpkeep({
    reader,
    copies: deps.content,
    searchesLayers: hasFiles,
    actingTerm,
    nowMs,
    propose,
  });
  const stall = createStallWatch(nowMs, async () => {
    if (actingTerm() === null) return null;
    const { queue, embed, job } = await reader.counts();
    if (queue + embed + job === 0) return remote?.problem() ?? null;
    const { state, detail } = embedder.status();
    return (await whyWaiting()) ?? (embed > 0 && state === 'unavailable' ? detail : null);
  });
  const upkeep: ReconcileLoop = loopOf(
    'keep-up-index',
    'the stored results were not checked',
    async () => {
      await stall.check();
      if (await keepPacks()) upkeep.trigger();
    },
    upkeepEveryMs,
  );
  const fileCount = createFileCount(reader, local.countFiles, nowMs);
  const counting = loopOf(
    'count-indexed-files',
    'the indexed files were not counted',
    fileCount.refresh,
    upkeepEveryMs,
  );
  const trigger = (): void => {
    scheduling.trigger();
    working.trigger();
  };
  let nonEditIndex = -1;
  /** An edit that wants indexing changes a row of it. */
  const onApplied = (): void => {
    if (nonEditIndex !== stores.catalog.nonEditIndex()) trigger();
    nonEditIndex = stores.catalog.nonEditIndex();
  };
  stores.catalog.onRowsChanged((rows) => {
    local.onRowsChanged(rows);
    remote?.onRowsChanged(rows);
    if (rows?.length !== 0) trigger();
  });
  // A leader schedules even with indexing off, since other members may have it on.
  scheduling.start();
  upkeep.start();
  if (config.enabled) for (const loop of [working, counting]) loop.start();

  const own = createQueries({ replica, reader, local, remote, embedder, whyOff });
  node.peers.serve(searchRequest, 'member', (_, body) => answerPassed(own, body));
  const passed = createPassedQueries({
    candidates: () =>
      members().filter(({ peerId, role }) => peerId !== self && role !== 'witness' && isUp(peerId)),
    request: (peer, body, timeoutMs) => node.mesh.request(peer, searchRequest, body, { timeoutMs }),
  });

  return {
    ...own,
    ...(config.enabled && !config.serve && passed),
    withPacked: async (page, range) => {
      if (whyOff() !== null || (await reader.counts()).pack === 0) return page;
      const { entries, next } = await packs.complete(page, range);
      return { entries: entries.map(({ pack: _, ...row }) => row), next };
    },
    isEnabled: config.enabled,
    status: async () => {
      const counts = await reader.counts();
      const { queue, embed, job, pin, failed, textless, partial } = counts;
      const pending = Math.max(queue + embed + job, remote?.pending(pin) ?? 0);
      const waiting = pending > 0 ? await whyWaiting() : null;
      return {
        pending,
        indexed: indexedIn(counts),
        files: fileCount.of(counts),
        failed,
        withoutText: textless,
        partlyRead: Math.max(0, partial),
        waiting,
        embedder: embedder.status(),
      };
    },
    problems: (limit) => readProblems(reader, remote?.refused() ?? [], limit),
    findings: stall.findings,
    onApplied,
    stop: async () => {
      stopping.abort();
      const loops = [scheduling, upkeep, working, counting];
      const parts = [...loops, indexer, extractor, embedder, local, remote];
      await Promise.all(parts.map((part) => part?.stop()));
    },
  };
}
