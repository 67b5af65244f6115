/**
 * Decides what `prune` deletes: expired snapshots, and the generations that nothing relies on any
 * more. Whatever their age, the snapshots and blocks from which an existing name or pin would be
 * restored stay. Before a generation is deleted, the remaining ones are verified.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { wantedCid } from '#content/ipld/cid-text.ts';
import { lostPartsOf, noteSnapshotFaults } from './damage.ts';
import { type History, readManifest, unreadNewer } from './history.ts';
import { currentOf, type Generation } from './layout.ts';
import { nullIfLost } from './repository.ts';
import { ageOfAbandoned, agesOf } from './retention.ts';
import { covers, namesOf, rangeOfAll, type SnapshotRange } from './saved-states.ts';
import { shortfallsOf } from './shortfalls.ts';
import { readList, readWholeList, type SnapshotRef } from './snapshot-files.ts';
import { isFull, type Listed, liveAmong, type Snapshot } from './snapshots.ts';
import { type Contents, withContents } from './stored-dags.ts';
import { readBack, readPacksBack, type VerifyOptions } from './verify-target.ts';

/**
 * A new generation is worthwhile once the current one is this many times as large as the new would
 * be.
 */
const growthMax = 1.25;

export interface PruneOptions extends VerifyOptions {
  /** With null, no snapshot expires, and an unfinished generation goes. */
  readonly keepForMs: Ms | null;
  readonly nowMs: Ms;
}

export interface PrunePlan {
  readonly snapshots: readonly Snapshot[];
  readonly generations: readonly Generation[];
  /** The rest of the snapshots that an interrupted `prune` was deleting. */
  readonly leftovers: readonly SnapshotRef[];
  /** A sentence for each expired snapshot that stays. */
  readonly kept: readonly string[];
  /** The removed names that only those snapshots have. */
  readonly namesLost: readonly string[];
  /** Set if a new generation of this size should follow this one. */
  readonly renewal: { readonly generation: Generation; readonly bytes: number } | null;
  readonly hasClockJump: boolean;
}

type Deletions = Omit<PrunePlan, 'hasClockJump' | 'leftovers'>;

/** Why a snapshot stays, whatever its age. */
type Reasons = Map<Snapshot | undefined, string>;

async function neededFor(contents: Contents, scope: SnapshotRange): Promise<Reasons> {
  const { snapshots } = scope;
  const reasons: Reasons = new Map();
  for (const { name } of await namesOf(readWholeList(contents, snapshots[0])))
    reasons.set(
      snapshots.find((one) => covers(one, name)),
      `it is the last of @${name}`,
    );
  for (const { what, found, lastWhole, losses } of await shortfallsOf(contents, scope))
    for (const state of [found?.state, lastWhole, ...losses.map(({ older }) => older)])
      reasons.set(state?.snapshot, `the later ones lack parts of ${what}`);
  reasons.set(
    contents.snapshots.find(isFull),
    'there is no complete snapshot of the whole cluster after it',
  );
  return reasons;
}

async function rootsIn(lists: readonly AsyncIterable<Listed>[]): Promise<CID[]> {
  const cids = new Set<string>();
  async function addAll(list: AsyncIterable<Listed>): Promise<void> {
    for await (const { cid } of list) cids.add(cid);
  }
  for (const list of lists) await addAll(list).catch(nullIfLost);
  return [...cids].flatMap((cid) => wantedCid(cid) ?? []);
}

async function namesIn(contents: Contents, snapshots: readonly Snapshot[]): Promise<Set<string>> {
  const names = new Set<string>();
  for (const snapshot of snapshots)
    for (const { name } of (await namesOf(readList(contents, snapshot)).catch(nullIfLost)) ?? [])
      names.add(name);
  return names;
}

async function renewalOf(
  contents: Contents,
  generation: Generation,
): Promise<PrunePlan['renewal']> {
  const { dags } = contents;
  const own = contents.snapshots.filter((one) => one.generation === generation);
  const lastOfEachJob = new Map(own.toReversed().map((one) => [`${one.manifest.only}`, one]));
  const lists = [...lastOfEachJob.values()].map((one) => readList(contents, one));
  const selection = await dags.select(await rootsIn(lists));
  const bytes = selection.bytes + selection.nodeBytes;
  return dags.blockBytesIn(generation) > growthMax * bytes ? { generation, bytes } : null;
}

interface Expiry {
  readonly scope: SnapshotRange;
  readonly current: Generation;
  readonly expired: readonly Snapshot[];
  /** The generations that may be deleted once they have no snapshot. */
  readonly old: readonly Generation[];
}

async function planWith(
  contents: Contents,
  { scope, current, expired, old }: Expiry,
): Promise<Deletions> {
  const reasons = await neededFor(contents, scope);
  const isPruned = (one: Snapshot): boolean => expired.includes(one) && !reasons.has(one);
  const retained = (): Snapshot[] => contents.snapshots.filter((one) => !isPruned(one));
  const emptied = (): Generation[] =>
    old.filter((one) => !retained().some(({ generation }) => generation === one));
  const referenced = new Set<Generation>();
  if (emptied().length > 0) {
    const lists = retained().map((one) => readList(contents, one));
    const roots = await rootsIn([readWholeList(contents, scope.snapshots[0]), ...lists]);
    for (const one of (await contents.dags.select(roots)).generations) referenced.add(one);
  }
  // A generation without a snapshot is not read.
  for (const one of emptied().filter((one) => referenced.has(one)))
    reasons.set(
      expired.find(({ generation }) => generation === one),
      'its generation has content that is damaged or missing in the later ones',
    );
  const snapshots = expired.filter(isPruned);
  const namesLost = await namesIn(contents, snapshots);
  for (const one of retained())
    if (namesLost.size > 0)
      for (const name of await namesIn(contents, [one])) namesLost.delete(name);
  const isAged = expired.some(({ generation }) => generation === current);
  return {
    snapshots,
    generations: emptied().filter((one) => !referenced.has(one)),
    kept: expired
      .filter((one) => !isPruned(one))
      .map((one) => `snapshot ${one.manifest.id} stays, because ${reasons.get(one)}`),
    namesLost: [...namesLost].sort(),
    renewal: isAged ? await renewalOf(contents, current) : null,
  };
}

/** Throws if the newest snapshot is damaged, since the whole plan depends on its catalog. */
async function checkNewest(history: History, newest: Snapshot): Promise<void> {
  await noteSnapshotFaults(history.repository, newest, 'all');
  // A run that filled the target may have left no manifest.
  if (lostPartsOf(newest).every((part) => part === 'manifest') && unreadNewer(history).length === 0)
    return;
  throw new AgentError(
    'conflict',
    'the newest snapshot is damaged, so nothing was deleted; make a backup first',
  );
}

/**
 * Reads the packs with what replaced the expired states: those written after the oldest expired
 * snapshot, up to the first whole one that stays. A nightly job thus reads each night's packs once.
 */
async function readReplacements(
  history: History,
  { current, expired }: Expiry,
  options: PruneOptions,
): Promise<void> {
  const own = liveAmong(history.snapshots).filter(({ generation }) => generation === current);
  const oldest = own.findLast((one) => expired.includes(one));
  if (oldest === undefined) return;
  const next = own.findLast((one) => !expired.includes(one) && isFull(one));
  const shared = new Set((await readManifest(history, oldest))?.packs);
  const packs = (next && (await readManifest(history, next))?.packs) ?? history.packsOf(current);
  const added = [...packs].filter((id) => !shared.has(id));
  await readPacksBack(history, current, added, options);
}

async function checkedPlan(
  history: History,
  expiry: Expiry,
  options: PruneOptions,
): Promise<Deletions> {
  const read = new Set<Generation>();
  await readReplacements(history, expiry, options);
  for (;;) {
    await checkNewest(history, expiry.scope.snapshots[0]);
    const plan = await withContents(history, options.workspace, (contents) =>
      planWith(contents, expiry),
    );
    const unread = history.repository.generations.filter(
      (one) => !plan.generations.includes(one) && !read.has(one),
    );
    if (plan.generations.length === 0 || unread.length === 0) return plan;
    for (const generation of unread) {
      await readBack(history, generation, options);
      read.add(generation);
    }
  }
}

const nothing = { snapshots: [], generations: [], kept: [], namesLost: [], renewal: null };

export async function planPrune(history: History, options: PruneOptions): Promise<PrunePlan> {
  const { repository, snapshots, unread } = history;
  const { keepForMs, nowMs } = options;
  const scope = rangeOfAll(history);
  const current = currentOf(repository.generations);
  const leftovers = repository.generations.flatMap((generation) =>
    generation.halfPruned.map((id) => ({ generation, manifest: { id } })),
  );
  if (!scope || !current) return { ...nothing, leftovers, hasClockJump: false };
  const dateOf = ({ manifest }: Snapshot): Ms => Date.parse(manifest.createdAt);
  const datesMs = scope.snapshots.map(dateOf);
  const { agesMs, hasJump } = agesOf(datesMs, nowMs);
  // The live snapshots come first.
  const ageOf = (one: Snapshot, at: number): Ms =>
    agesMs[at] ?? ageOfAbandoned(dateOf(one), datesMs, agesMs);
  const isByAge = keepForMs !== null;
  const expired = snapshots.filter((one, at) => isByAge && ageOf(one, at) > keepForMs);
  // An unread snapshot has no known age, but is older than those of the later generations.
  const mayBeYoung = (one: Generation): boolean =>
    unread.some(({ generation }) => generation === one) &&
    !expired.some(({ generation }) => generation.number > one.number);
  const old = repository.generations.filter(
    (one) => one.number < current.number && !mayBeYoung(one),
  );
  const unfinished = isByAge
    ? []
    : repository.generations.filter((one) => one.number > current.number);
  const plan =
    expired.length + old.length === 0
      ? nothing
      : await checkedPlan(history, { scope, current, expired, old }, options);
  return {
    ...plan,
    generations: [...plan.generations, ...unfinished],
    leftovers,
    hasClockJump: isByAge && hasJump,
  };
}
