/**
 * The leader's plan: which node works on which pin. Every command is a compare-and-set, and a node
 * commits results only together with its job's row. So a change of that row fences the node that
 * had the job, and a plan made from an outdated state is refused.
 */
import type { CidText, Ms, PeerId, Term } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import {
  begunMarker,
  cidIn,
  type IndexingStage,
  indexerVersion,
  putRow,
  type Row,
  removeRow,
} from './rows.ts';

/** A node that answered that it takes jobs. */
export interface IndexingNode {
  readonly peer: PeerId;
  /** The model that it can embed with now, or null. */
  readonly model: string | null;
}

/** What the catalog has about a pin that waits. */
export interface PinState {
  /** The nodes that it is allocated to; null if the pin has been removed. */
  readonly holders: readonly PeerId[] | null;
  readonly marker: Row<'pin'> | null;
  readonly embed: Row<'embed'> | null;
}

export interface PlanInput {
  readonly term: Term;
  readonly nowMs: Ms;
  /** The leader's model. Only nodes with the same one embed, so that all vectors compare. */
  readonly model: string | null;
  /** While indexing waits, only the jobs of removed pins start. @default false */
  readonly onlyRemovals?: boolean;
  readonly indexers: readonly IndexingNode[];
  readonly jobs: readonly Row<'job'>[];
  readonly queue: readonly Row<'queue'>[];
  readonly embed: readonly Row<'embed'>[];
  readonly pinOf: (cid: CidText) => PinState;
}

/** Assigned jobs in the cluster. All others wait in rows that nobody has to read yet. */
export const jobsMax: Readonly<Record<IndexingStage, number>> = {
  text: 200,
  vectors: 50,
  pack: 20,
};

/** Returns groups of commands. The commands of one group must be committed together. */
export function planJobs(input: PlanInput): SimpleCommand[][] {
  const { term, nowMs, indexers, pinOf } = input;
  const groups: SimpleCommand[][] = [];
  const jobs = new Map(input.jobs.map((job) => [cidIn(job.key), job]));
  const planned = new Set<CidText>();
  const assigned = input.jobs.map(({ value: { stage, node } }) => ({ stage, node }));
  const embeds = ({ model }: IndexingNode): boolean =>
    model !== null && model === (input.model ?? model);
  const able = {
    text: indexers,
    vectors: indexers.filter(embeds),
    pack: indexers,
  };
  const load = (stage: IndexingStage, peer?: PeerId): number =>
    assigned.filter((job) => job.stage === stage && job.node === (peer ?? job.node)).length;

  /** The least loaded holder. If no holder can do the job, another node reads from them. */
  function choose(stage: IndexingStage, cid: CidText): PeerId | null {
    const all = able[stage].map(({ peer }) => peer);
    const holding = all.filter((peer) => pinOf(cid).holders?.includes(peer));
    const [node = null] = (holding.length > 0 ? holding : all).sort(
      (a, b) => load(stage, a) - load(stage, b),
    );
    if (node !== null) assigned.push({ stage, node });
    return node;
  }

  function start(stage: IndexingStage, cid: CidText, attempts = 0): SimpleCommand | null {
    if (input.onlyRemovals && (stage !== 'text' || pinOf(cid).holders !== null)) return null;
    // The jobs that wait for disk space may fill all the usual places.
    const places = jobsMax[stage] * (input.onlyRemovals ? 2 : 1);
    const node = load(stage) < places ? choose(stage, cid) : null;
    if (node === null) return null;
    planned.add(cid);
    const job = { stage, node, term, attempts, cursor: null };
    return putRow('job', cid, job, jobs.get(cid)?.version ?? 0);
  }

  for (const { key, value, version } of input.queue) {
    const cid = cidIn(key);
    const { holders, marker, embed } = pinOf(cid);
    const taken = removeRow('queue', key, version);
    // The rows that were kept of a removed pin may lack some files.
    const startsOver = value.rebuild === true || marker?.value.kept !== undefined;
    const keepsRows = marker?.value.hasText === true && (holders === null || !startsOver);
    const isIndexed = holders !== null && keepsRows && marker.value.indexer >= indexerVersion;
    const isDone = isIndexed && (marker.value.isPacked === true || able.pack.length === 0);
    if (isDone || (holders === null && marker === null)) {
      groups.push([taken]);
      continue;
    }
    if (holders?.length === 0 || (value.notBeforeMs ?? 0) > nowMs) continue;
    if (isIndexed) {
      const job = jobs.has(cid) ? null : start('pack', cid, value.attempts);
      if (job !== null) groups.push([taken, job]);
      continue;
    }
    // The job of a removed pin deletes its rows.
    const job = start('text', cid, value.attempts);
    if (job === null) continue;
    const isWhole = value.rebuild === true || marker?.value.isWhole === true;
    const begun = putRow('pin', cid, { ...begunMarker, ...(isWhole && { isWhole }) });
    const outdated = embed === null ? [] : [removeRow('embed', embed.key, embed.version)];
    // A job whose pin is still marked as indexed replaces only the rows that differ.
    groups.push([taken, job, ...(keepsRows ? [] : [begun]), ...outdated]);
  }

  for (const [cid, { value, version }] of jobs) {
    if (planned.has(cid) || able[value.stage].some(({ peer }) => peer === value.node)) continue;
    const node = choose(value.stage, cid);
    if (node !== null) groups.push([putRow('job', cid, { ...value, node, term }, version)]);
  }

  for (const { key, value, version } of input.embed) {
    const cid = cidIn(key);
    if (planned.has(cid) || jobs.has(cid) || (value.notBeforeMs ?? 0) > nowMs) continue;
    const job = start('vectors', cid, value.attempts);
    if (job !== null) groups.push([removeRow('embed', key, version), job]);
  }
  return groups;
}
