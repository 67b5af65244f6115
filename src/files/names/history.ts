/** Reads the versions that a name keeps, and what differs between two of them. */
import type { CidText, LogIndex } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { isSameRule } from '#base/wire/files/pin-rule.ts';
import { versionOf } from '#cluster/catalog/names/name-versions.ts';
import {
  type NameRecord,
  type NameSettings,
  type NameVersion,
  shownVersions,
} from '#cluster/catalog/names/names.ts';
import { belongsToHolders, type Holds } from '#cluster/catalog/pins/holds.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { createPace } from '#content/ipld/pace.ts';
import type { Difference, Tree } from '#content/ipld/tree-diff.ts';
import { localRead } from '../pins/api.ts';
import { blockLoader, cidOfVersion } from '../pins/references.ts';
import type { NameDeps } from './api.ts';
import type { PathState } from './path-history.ts';

export interface KeptVersion extends NameVersion {
  /** The owner of the pin. */
  readonly pin: 'name' | 'user' | 'missing';
  readonly atPath?: PathState;
}

function ownerOf(holds: Holds | undefined): KeptVersion['pin'] {
  if (!holds?.pin) return 'missing';
  return belongsToHolders(holds) ? 'name' : 'user';
}

export async function historyOf(deps: NameDeps, record: NameRecord): Promise<KeptVersion[]> {
  const versions = shownVersions(record.versions);
  const cids = versions.map(({ cid }) => cid);
  const { value: holds } = await deps.query('holds.get', { cids }, localRead);
  return versions.map((version, at) => ({ ...version, pin: ownerOf(holds[at]) }));
}

/** The kept versions in which a path changed. Throws `not-found` if none has it. */
export async function historyAt(
  deps: NameDeps,
  record: NameRecord,
  path: string,
  signal: AbortSignal,
): Promise<KeptVersion[]> {
  const { pathHistoryOf } = await import('./path-history.ts');
  const versions = await pathHistoryOf(deps, await historyOf(deps, record), path, signal);
  if (versions.length > 0) return versions;
  throw new AgentError('not-found', `no version that @${record.name} keeps has ${path}`);
}

/** Opens versions for one comparison, which shares its thread and ends with the signal. */
export function treesOf(deps: NameDeps, signal: AbortSignal): (cid: CidText) => Tree {
  const pace = createPace(signal);
  return (text) => {
    const root = parseCid(text, 'cid');
    const load = blockLoader(deps, root);
    return { root, load: (cid) => pace().then(() => load(cid)) };
  };
}

export interface DiffRange {
  /** By default the version before `to`. */
  readonly from?: LogIndex | undefined;
  /** By default the current version. */
  readonly to?: LogIndex | undefined;
  readonly limit: number;
}

/** The last version before `to` that has other content. */
function versionBefore({ name, versions }: NameRecord, to: LogIndex): LogIndex {
  const at = versions.findIndex(({ version }) => version === to);
  if (at >= 0) return versionOf({ name, versions: versions.slice(at) }).version;
  throw new AgentError('bad-request', `${to} is a stranded state: name a version to compare with`);
}

/**
 * The first `limit` differences between two versions or stranded states, whose blocks may be on
 * other nodes.
 */
export async function diffOf(
  deps: NameDeps,
  record: NameRecord,
  range: DiffRange,
  signal: AbortSignal,
): Promise<{ from: LogIndex; to: LogIndex; changes: Difference[]; truncated: boolean }> {
  const to = range.to ?? record.versions[0].version;
  const toCid = await cidOfVersion(deps, record, to);
  const from = range.from ?? versionBefore(record, to);
  const fromCid = await cidOfVersion(deps, record, from);
  const { differences } = await import('#content/ipld/tree-diff.ts');
  const treeOf = treesOf(deps, signal);
  const diff = { from, to, changes: [] as Difference[] };
  for await (const change of differences(treeOf(fromCid), treeOf(toCid))) {
    if (diff.changes.length === range.limit) return { ...diff, truncated: true };
    diff.changes.push(change);
  }
  return { ...diff, truncated: false };
}

/** Returns a warning if the pin of the name's current version does not follow the name's rule. */
export async function ruleConflictOf(
  deps: NameDeps,
  { name, cid, settings }: { name: string; cid: CidText; settings: NameSettings },
): Promise<string | null> {
  const wanted = settings.copies?.on ?? [];
  if (wanted.length === 0) return null;
  const { value: pin } = await deps.query('pins.get', { cid }, localRead);
  if (pin === null || isSameRule(pin.on, wanted)) return null;
  const found = pin.on?.join(', ') ?? 'any node';
  const own = `the rule of @${name} is ${wanted.join(', ')}`;
  return `${own}, but this content is pinned for others too, on ${found}`;
}
