/**
 * What the leader finds out about undo points (cluster/catalog/names/name-undo.ts) before it
 * releases one.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { type Replaced, undoPointsOf } from '#cluster/catalog/names/name-undo.ts';
import type { NameSettings, NameVersion } from '#cluster/catalog/names/names.ts';
import { localRead } from '../pins/api.ts';
import { deletionWallMs } from '../pins/release-rounds.ts';
import type { NameDeps } from './api.ts';
import { treesOf } from './history.ts';

/** The comparisons of one name in one round end after this time. */
const comparingMs: Ms = 10_000;

async function removesPath(
  deps: NameDeps,
  { from, to }: { readonly from: CidText; readonly to: CidText },
  signal: AbortSignal,
): Promise<boolean> {
  const { differences } = await import('#content/ipld/tree-diff.ts');
  const treeOf = treesOf(deps, signal);
  const how = { removesReplacedFolders: true };
  for await (const { change } of differences(treeOf(from), treeOf(to), how))
    if (change === 'removed') return true;
  return false;
}

/** Those whose successor lacks one of their paths. One that can't be compared counts among them. */
export async function removalsAmong(
  deps: NameDeps,
  candidates: readonly Replaced[],
): Promise<Replaced[]> {
  const harmless = new Set<Replaced>();
  async function compareAll(signal: AbortSignal): Promise<void> {
    for (const one of candidates) {
      const cids = { from: one.version.cid, to: one.by.cid };
      if (!(await removesPath(deps, cids, signal).catch(() => true))) harmless.add(one);
    }
  }
  await Promise.allSettled([withDeadline(comparingMs, 'comparing versions', compareAll)]);
  return candidates.filter((one) => !harmless.has(one));
}

/** The members that have the incident `store-full`. */
export async function fullPeersOf(deps: NameDeps): Promise<Set<PeerId>> {
  const { incidents, members } = await deps.status();
  const full = incidents.flatMap(({ code, nodes }) => (code === 'store-full' ? nodes : []));
  return new Set(members.filter(({ name }) => full.includes(name)).map(({ peerId }) => peerId));
}

/** The undo points that stay: a full store gives up those that it has a copy of. */
export async function undoPointsWithRoom(
  deps: NameDeps,
  {
    versions,
    settings,
  }: { readonly versions: readonly NameVersion[]; readonly settings: NameSettings },
  full: ReadonlySet<PeerId>,
): Promise<Set<LogIndex>> {
  const points = undoPointsOf(versions, settings, deletionWallMs(deps));
  if (full.size === 0 || points.size === 0) return points;
  const cids = versions.map(({ cid }) => cid);
  const { value } = await deps.query('pins.getMany', { cids }, localRead);
  for (const [at, { version }] of versions.entries())
    if (value.pins[at]?.allocation.peers.some((peer) => full.has(peer))) points.delete(version);
  return points;
}
