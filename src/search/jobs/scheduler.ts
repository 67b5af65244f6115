/**
 * One round of the leader: read what waits, ask the members who can take it, and commit the plan.
 * Its only memory is how far it has read, so a new leader continues from the catalog alone.
 */
import type { CidText, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import type { IndexerAnswer } from '#base/wire/search/indexer-message.ts';
import { type IndexingNode, jobsMax, type PinState, planJobs } from '../plan/assign.ts';
import {
  cidIn,
  type IndexingStage,
  indexerVersion,
  type Row,
  requestIndexing,
} from '../plan/rows.ts';
import { createOutdatedPins, type OutdatedPins, queuedMax } from './outdated-pins.ts';
import type { RowReader } from './row-reader.ts';

export interface SchedulerDeps {
  readonly reader: RowReader;
  readonly model: string | null;
  /** null unless this node leads, may act and is not paused. */
  readonly actingTerm: () => Term | null;
  readonly appliedIndex: () => LogIndex;
  /** The last applied entry that may have removed a pin. */
  readonly changedIndex: () => LogIndex;
  /** Whether a member is near its disk reserve, or the engine takes no results. */
  readonly mustWait: () => Promise<boolean>;
  readonly wallMs: () => Ms;
  /** The masters and workers that are alive and not draining. */
  readonly candidates: () => readonly PeerId[];
  /** Throws if the node takes no jobs. */
  readonly ask: (peer: PeerId) => Promise<IndexerAnswer>;
  readonly propose: (command: Command) => Promise<CommandResult>;
}

const answerLastsMs: Ms = 2000;
const groupsPerBatch = 200;

const isCurrent = ({ indexer }: IndexerAnswer): boolean => indexer >= indexerVersion;

interface RemovedPins {
  /** Passes the next ones to `handle`, again if it throws. Returns whether there may be more. */
  next(handle: (cids: CidText[]) => Promise<void>): Promise<boolean>;
}

const removedPerPage = 400;

/**
 * Finds removed pins that still have derived rows. A leader follows the tombstones from the start
 * of its term. For earlier removals it walks the indexed pins once, a page in each round.
 */
function createRemovedPins(reader: RowReader, above: LogIndex): RemovedPins {
  let walk: { after: string | null } | null = { after: null };
  let after: string | null = null;

  async function walkOn(from: string | null) {
    const { keys, next } = await reader.keys('pin', { after: from, limit: removedPerPage });
    const pins = await reader.pins(keys.map(cidIn));
    const cids = keys.map(cidIn).filter((_, at) => pins[at] === null);
    return { cids, walk: next === null ? null : { after: next } };
  }

  return {
    next: async (handle) => {
      const args = { above, after, limit: removedPerPage };
      const { tombstones } = await reader.query('tombstones.list', args);
      const removed = tombstones.map(({ cid }) => cid);
      const markers = await reader.rows('pin', removed);
      const walked = walk === null ? { cids: [], walk: null } : await walkOn(walk.after);
      await handle([...removed.filter((_, at) => markers[at] !== null), ...walked.cids]);
      const last = tombstones.at(-1);
      if (last !== undefined) after = `${last.removedIndex} ${last.cid}`;
      walk = walked.walk;
      return walk !== null || tombstones.length === removedPerPage;
    },
  };
}

/** Returns the round. It resolves with true if another one should follow soon. */
export function createScheduler(deps: SchedulerDeps): () => Promise<boolean> {
  const { reader } = deps;
  let leading: { term: Term; removed: RemovedPins; sweptIndex: LogIndex | null } | null = null;
  let answers: { atMs: Ms; indexers: (IndexingNode & IndexerAnswer)[] } | null = null;
  let outdated: { term: Term; pins: OutdatedPins } | null = null;
  /** Reading resumes here, so that pins that cannot be assigned never hide the others. */
  const cursors: Record<'queue' | 'embed', string | null> = { queue: null, embed: null };

  async function indexers(): Promise<(IndexingNode & IndexerAnswer)[]> {
    if (answers === null || performance.now() - answers.atMs > answerLastsMs) {
      const ask = async (peer: PeerId) => ({ ...(await deps.ask(peer)), peer });
      const asked = await Promise.allSettled(deps.candidates().map(ask));
      const found = asked.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
      answers = { atMs: performance.now(), indexers: found };
      // The work of an outdated node has to be done again after its upgrade.
      if (!found.every(isCurrent)) outdated = null;
    }
    return answers.indexers;
  }

  async function waiting<Kind extends 'queue' | 'embed'>(
    kind: Kind,
    limit: number,
  ): Promise<Row<Kind>[]> {
    if (limit <= 0) return [];
    const page = await reader.list(kind, { after: cursors[kind], limit });
    cursors[kind] = page.next;
    return page.entries;
  }

  async function statesOf(cids: readonly CidText[]): Promise<(cid: CidText) => PinState> {
    const pins = await reader.pins(cids, { ofUsers: true });
    const markers = await reader.rows('pin', cids);
    const embeds = await reader.rows('embed', cids);
    const places = new Map(cids.map((cid, at) => [cid, at]));
    return (cid) => {
      const at = places.get(cid) ?? -1;
      const holders = pins[at]?.allocation.peers ?? null;
      return { holders, marker: markers[at] ?? null, embed: embeds[at] ?? null };
    };
  }

  /** A conflict means that the state has moved on, and the next round plans again. */
  async function commit(term: Term, groups: readonly SimpleCommand[][]): Promise<void> {
    for (let at = 0; at < groups.length; at += groupsPerBatch) {
      if (deps.actingTerm() !== term)
        throw new AgentError('not-leader', 'this node stopped acting');
      await deps.propose({ type: 'batch', commands: groups.slice(at, at + groupsPerBatch).flat() });
    }
  }

  async function sweep(term: Term): Promise<boolean> {
    if (leading?.term !== term)
      leading = { term, removed: createRemovedPins(reader, deps.appliedIndex()), sweptIndex: null };
    const state = leading;
    const index = deps.changedIndex();
    if (state.sweptIndex === index) return false;
    const request = (cid: CidText): SimpleCommand[] => [requestIndexing(cid)];
    const hasMore = await state.removed.next((cids) => commit(term, cids.map(request)));
    if (!hasMore) state.sweptIndex = index;
    return hasMore;
  }

  /** Queues some of the pins that an earlier release indexed, once no node would do the same. */
  async function refresh(term: Term): Promise<boolean> {
    if (outdated?.term === term && outdated.pins.isDone()) return false;
    const able = await indexers();
    if (able.length === 0 || !able.every(isCurrent) || (await deps.mustWait())) return false;
    if (outdated?.term !== term) outdated = { term, pins: createOutdatedPins(reader) };
    if (outdated.pins.isDone()) return false;
    await outdated.pins.next(
      async (commands) =>
        deps.actingTerm() === term && (await deps.propose({ type: 'batch', commands })).ok,
    );
    return true;
  }

  return async () => {
    const term = deps.actingTerm();
    if (term === null) return false;
    const counts = await reader.counts();
    const isQuiet =
      counts.pin + counts.textless + counts.partial > 0 && counts.queue + counts.job < queuedMax;
    const refreshes = isQuiet && (await refresh(term));
    const sweeps = (counts.pin > 0 && (await sweep(term))) || refreshes;
    if (counts.queue + counts.embed + counts.job === 0) return sweeps;
    const { entries: jobs } = await reader.list('job', { limit: 1000 });
    const load = (stage: IndexingStage): number =>
      jobs.filter(({ value }) => value.stage === stage).length;
    const able = await indexers();
    const embeds = able.some(({ model }) => model !== null);
    const onlyRemovals = await deps.mustWait();
    const queue = await waiting('queue', onlyRemovals ? jobsMax.text : jobsMax.text - load('text'));
    const embed = await waiting('embed', embeds ? jobsMax.vectors - load('vectors') : 0);
    const pinOf = await statesOf([...jobs, ...queue, ...embed].map(({ key }) => cidIn(key)));
    const input = { term, nowMs: deps.wallMs(), model: deps.model, indexers: able, onlyRemovals };
    const groups = planJobs({ ...input, jobs, queue, embed, pinOf });
    await commit(term, groups);
    const hasMore = !onlyRemovals && queue.length > 0 && cursors.queue !== null;
    return sweeps || groups.length > 0 || hasMore;
  };
}
