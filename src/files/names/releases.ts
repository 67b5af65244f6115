/** The leader's round that releases the old versions of names, once a later one is verified. */

import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { keptAfter, unmarkedOf, withMarks } from '#cluster/catalog/names/name-undo.ts';
import {
  keptCount,
  type NameRecord,
  type NameVersion,
  unexpiredCount,
} from '#cluster/catalog/names/names.ts';
import { cutOff } from '#cluster/catalog/names/stranded-states.ts';
import { commit } from '#cluster/replica/commit.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { localRead, plainWrite } from '../pins/api.ts';
import { proposerOf } from '../pins/changes.ts';
import { pinNow, type ShownPin } from '../pins/listing.ts';
import { deletionWallMs, mayRelease } from '../pins/release-rounds.ts';
import { supersedes } from '../pins/rules.ts';
import type { NameDeps } from './api.ts';
import { planVersionRelease } from './changes.ts';
import { planCompaction, type VersionCopies, versionsInUse } from './edit/runs.ts';
import { versionsNeeded } from './rules.ts';
import { versionsHeldForSurvivors } from './survivors.ts';
import { fullPeersOf, removalsAmong, undoPointsWithRoom } from './undo-points.ts';

/** The longest time that an old version stays for the sake of search. */
const indexingMsMax: Ms = 5 * 60_000;

/**
 * The number of newest versions that search needs. It indexes the current version as a difference
 * from the newest one that it has indexed.
 */
async function countForSearch(deps: NameDeps, { versions }: NameRecord): Promise<number> {
  const cids = versions.map(({ cid }) => cid);
  const { value: states } = await deps.query('names.indexing', { cids }, localRead);
  const indexed = states.indexOf('done');
  const successor = versions[indexed - 1];
  if (successor === undefined || !states.slice(0, indexed).includes('waiting')) return 0;
  return deps.reachedWallMs() - successor.atMs < indexingMsMax ? indexed + 1 : 0;
}

/** The name's own settings ask for this, so the guard against mass removals ignores it. */
async function releaseSurplus(
  deps: NameDeps,
  record: NameRecord,
  current: ShownPin | null,
  full: ReadonlySet<PeerId>,
): Promise<void> {
  const { versions } = record;
  const wanted = Math.min(keptCount(record), unexpiredCount(record, deletionWallMs(deps)));
  const keep = Math.max(wanted, await countForSearch(deps, record));
  const surplus = await Promise.all(versions.slice(keep).map(({ cid }) => pinNow(deps, cid)));
  const unneeded = versions.slice(versionsNeeded(keep, current, surplus));
  const gone = new Set(unneeded.map(({ version }) => version));
  const points = await undoPointsWithRoom(deps, record, full);
  if (gone.isSubsetOf(points)) return;
  // The undo points are among those asked for, so that the move after a needed one stays too.
  for (const version of await versionsHeldForSurvivors(deps, record, gone)) gone.delete(version);
  if (gone.isSubsetOf(points)) return;
  const unmarked = unmarkedOf(record, deletionWallMs(deps));
  const removals = await removalsAmong(
    deps,
    unmarked.filter(({ version }) => gone.has(version.version)),
  );
  await changeVersions(deps, record, async (now) => {
    const { keep: count, keepForMs } = record.settings;
    if (now.settings.keep !== count || now.settings.keepForMs !== keepForMs) return [];
    const marked = withMarks(now.versions, removals);
    const saved = await undoPointsWithRoom(deps, { ...now, versions: marked }, full);
    const kept = keptAfter(marked, gone, saved);
    const { value: stranded } = await deps.query('names.stranded', { name: now.name }, localRead);
    const states = stranded.map(({ state }) => state);
    const released = marked.filter(({ version }) => gone.has(version) && !saved.has(version));
    const commands = await planVersionRelease(deps, now, { kept, confirmMany: true });
    return [...commands, ...cutOff(states, released)];
  });
}

async function versionCopiesOf(
  deps: NameDeps,
  { cid, version }: NameVersion,
): Promise<VersionCopies> {
  const copies = (await pinNow(deps, cid))?.copies ?? [];
  return { version, copies: copies.filter(({ status }) => status !== null) };
}

/** Releases the intermediate states of edits. The guard against mass removals ignores them. */
async function compact(
  deps: NameDeps,
  record: NameRecord,
  full: ReadonlySet<PeerId>,
): Promise<void> {
  const verifiedUpTo = record.versions[0].version;
  const inUse = versionsInUse(
    await Promise.all(record.versions.map((one) => versionCopiesOf(deps, one))),
  );
  await changeVersions(deps, record, async (now) => {
    const cids = now.versions.map(({ cid }) => cid);
    const { value: states } = await deps.query('names.indexing', { cids }, localRead);
    const points = await undoPointsWithRoom(deps, now, full);
    const plan = planCompaction(now.versions, (cid) => states[cids.indexOf(cid)] ?? 'none', points);
    const [newest, ...older] = now.versions;
    const left = older.filter(
      ({ version }) => version >= verifiedUpTo || inUse.has(version) || !plan.released.has(version),
    );
    if (left.length === older.length && !plan.indexesNewest) return [];
    const { awaitsIndexing: _, ...indexed } = newest;
    const kept = [plan.indexesNewest ? indexed : newest, ...left];
    const indexing = plan.indexesNewest ? [requestIndexing(newest.cid)] : [];
    return [...(await planVersionRelease(deps, now, { kept, confirmMany: true })), ...indexing];
  });
}

/**
 * Edits may go on meanwhile, since each state has its copies before it counts. After any other move
 * the name is checked again in the next round.
 */
async function changeVersions(
  deps: NameDeps,
  { name, versions: [checked] }: NameRecord,
  commandsOf: (record: NameRecord) => Promise<SimpleCommand[]>,
): Promise<void> {
  await commit(proposerOf(deps, plainWrite), async () => {
    const { value: record } = await deps.query('names.get', { name }, localRead);
    const newer = record?.versions.filter(({ version }) => version > checked.version) ?? [];
    const isCheckValid = record !== null && newer.every(({ edit }) => edit !== undefined);
    return { commands: isCheckValid ? await commandsOf(record) : [], result: () => undefined };
  }).catch((thrown: unknown) => {
    if (asAgentError(thrown).code !== 'overloaded') throw thrown;
  });
}

export async function releaseOldVersions(deps: NameDeps): Promise<void> {
  if (!deps.leader().acting) return;
  const wallMs = deletionWallMs(deps);
  const { due, withUndoPoints } = (await deps.query('names.due', { wallMs }, localRead)).value;
  const full = withUndoPoints.length > 0 ? await fullPeersOf(deps) : new Set<PeerId>();
  for (const name of new Set([...due, ...(full.size > 0 ? withUndoPoints : [])])) {
    if (!(await mayRelease(deps))) return;
    const { value: record } = await deps.query('names.get', { name }, localRead);
    if (record === null) continue;
    const current = await pinNow(deps, record.versions[0].cid);
    if (!supersedes(current)) continue;
    if (record.versions.some(({ edit }) => edit !== undefined)) await compact(deps, record, full);
    await releaseSurplus(deps, record, current, full);
  }
}
