/**
 * What a rollback and the release of old versions do about edits whose last version no running node
 * has. Both ask the leader afresh, because the summary in the status is seconds old.
 */
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SurvivorsAnswer } from '#base/wire/cluster/node-message.ts';
import { branchesOf } from '#cluster/catalog/names/name-lineage.ts';
import { type NameRecord, shownVersions } from '#cluster/catalog/names/names.ts';
import type { StrandedState } from '#cluster/catalog/names/stranded-states.ts';
import { localRead } from '../pins/api.ts';
import { pinNow } from '../pins/listing.ts';
import type { NameDeps } from './api.ts';
import { isEndNeeded } from './rules.ts';

/** A node that has just started has listed its last states after this time. */
const rollbackWaitMs: Ms = 8000;

export interface RollbackTarget {
  readonly cid: CidText;
  /** Set if it is a node's last state. */
  readonly index?: LogIndex;
}

function undecided(name: string, [newest]: SurvivorsAnswer['states']): AgentError {
  const known = newest === undefined ? '' : ` So far ${newest.node} has reported ${newest.cid}.`;
  return new AgentError(
    'unavailable',
    `no node has confirmed the current version of ${name}, and it is not known yet which state ` +
      `is left.${known} Try again, or choose with --to or 'bellwether name set'`,
  );
}

function unproved(name: string, { cid, node }: SurvivorsAnswer['states'][number]): AgentError {
  return new AgentError(
    'conflict',
    `no running node has the current version of ${name}. ${node} has ${cid}, which may belong to ` +
      `a removed name of the same text. Check it with 'bellwether ls ${cid}'. Then take it with ` +
      `'bellwether name set ${name} ${cid}', or choose a version with --to`,
  );
}

/**
 * Where a plain rollback goes if no running node has the current state of edits: to the newest
 * state that one has. Returns null if it goes to the previous version as usual. Throws if in doubt.
 */
export async function rollbackTargetOf(
  deps: NameDeps,
  { name, versions }: NameRecord,
  timeoutMs: Ms,
): Promise<RollbackTarget | null> {
  const [current, ...older] = versions;
  if (current.edit === undefined) return null;
  const waitMs = Math.min(timeoutMs, rollbackWaitMs);
  const answer = await deps.stores().survivors({ name, version: current.version, waitMs });
  if (answer === null || answer.state === 'unknown') throw undecided(name, answer?.states ?? []);
  const [newest] = answer.states;
  if (newest === undefined) return null;
  // The leader knows only the states of edits.
  for (const { cid } of older.filter(({ version }) => version > newest.index))
    if ((await pinNow(deps, cid))?.verified) return { cid };
  if (!newest.isOwn) throw unproved(name, newest);
  return { cid: newest.cid, index: newest.index };
}

/**
 * The stranded states that the history shows, newest first. One that may belong to a removed name
 * is never offered.
 */
export async function strandedOf(
  deps: Pick<NameDeps, 'query'>,
  { name, versions }: NameRecord,
): Promise<StrandedState[]> {
  const { value: all } = await deps.query('names.stranded', { name }, localRead);
  const shown = new Set(shownVersions(versions).map(({ cid }) => cid));
  return all.flatMap(({ state, holds, origin }) =>
    origin === 'own' && holds.pin !== null && !shown.has(state.cid) ? state : [],
  );
}

/** The index of the last state with this CID, if the status names it. */
export function listedIndexOf(deps: NameDeps, name: string, cid: CidText): LogIndex | undefined {
  const { stranded = [], detached = [] } = deps.replication() ?? {};
  return [...stranded, ...detached].find((one) => one.name === name && one.cid === cid)?.index;
}

/**
 * The versions that must stay although they are among `due`: the end of a branch on which a last
 * state may depend, and the move that shows the holders that it is an end.
 */
export async function versionsHeldForSurvivors(
  deps: NameDeps,
  { name, versions }: NameRecord,
  due: ReadonlySet<LogIndex>,
): Promise<LogIndex[]> {
  const held: LogIndex[] = [];
  for (const { end, until } of branchesOf(versions)) {
    if (!due.has(end.version)) continue;
    const answer = await deps.stores().survivors({ name, version: end.version, waitMs: 0 });
    if (isEndNeeded(answer)) held.push(end.version, until);
  }
  return held;
}
