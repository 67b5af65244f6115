/**
 * Moves and removes names. A change is one batch that writes the name and the holds on its pins,
 * and is planned again if what it read has changed. A move removes no pin: `old-versions.ts` does.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { ProblemError } from '../../base/problem-error.ts';
import { withGiven } from '../../catalog/given-cid.ts';
import { type Holds, holdForName, release } from '../../catalog/holds.ts';
import {
  type Follow,
  type NameRecord,
  type NameSettings,
  type NameVersion,
  namesMax,
  settingsDefault,
  writeName,
} from '../../catalog/names.ts';
import { type PinPut, pinPut } from '../../catalog/pin-request.ts';
import { usersPinsIn } from '../../catalog/query-records.ts';
import { cidReferenceOf } from '../../content/formats/cid-reference.ts';
import type { Agent } from '../../http/agent.ts';
import { contentCidOf, refusalOf } from '../../http/server/fields.ts';
import type { ProposeBatch } from '../../replication/add.ts';
import { requestIndexing } from '../../search/plan/rows.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { isPackPin } from '../../wire/reserved-keys.ts';
import { holdsOf } from '../pins/held-pins.ts';
import { pinNow } from '../pins/listing.ts';
import { supersedes } from '../requests/status.ts';
import { checkAddresses } from './addresses.ts';
import { beforeWrite, localRead, noName, resolveToCid } from './resolve.ts';

export const keepMax = 50;
/** Versions pile up while none is verified. A verified one gets past the first limit. */
const versionsMax = { unverified: 100, verified: 200 };
const attemptsMax = 20;

export interface Change {
  readonly name: string;
  /** With null, whatever is there; with 0, the name must not exist. */
  readonly expectedVersion: LogIndex | null;
  readonly timeoutMs: Ms;
  /** That of this node's public gateway. A change of `public` or `domain` is checked against it. */
  readonly gatewayDomain?: string | null;
  /** Takes the place of the agent's own proposal. */
  readonly propose?: ProposeBatch;
}

/** What is left out stays as it is. */
export type Wanted = { readonly [K in 'keep' | 'public' | 'domain']?: NameSettings[K] | undefined };

export interface Move extends Change {
  /** A hash of the request and its idempotency key, if it has one. */
  readonly request: string | null;
  readonly settings?: Wanted;
  /** The commands of an add, which make the pin if there is none: the `pin.put`, then the rest. */
  readonly added?: readonly [PinPut, ...SimpleCommand[]];
  /** Set if the move comes from a followed name. Gives what is to be stored of that. */
  readonly follow?: (old: NameRecord | null) => Follow;
  /** Chooses the CID, in any form. */
  readonly target: (old: NameRecord | null) => string;
}

export interface Moved extends Pick<NameVersion, 'cid' | 'version'> {
  readonly settings: NameSettings;
  /** False if the name pointed to this CID already. */
  readonly moved: boolean;
  /** The name had this CID as of this entry. */
  readonly index: LogIndex;
}

interface Plan<T> {
  readonly commands: SimpleCommand[];
  readonly result: (index: LogIndex) => T;
}

export async function commit<T>(
  agent: Agent,
  { name, timeoutMs, propose }: Change,
  plan: (old: NameRecord | null) => Promise<Plan<T>>,
): Promise<T> {
  const read = () => agent.query('names.get', { name }, beforeWrite(timeoutMs));
  for (let attempt = 1; ; attempt++) {
    const { value: old, appliedIndex } = await read();
    const { commands, result } = await plan(old);
    if (commands.length === 0) return result(appliedIndex);
    const how = { idempotency: null, timeoutMs };
    const applied = await (propose?.(commands) ?? agent.propose({ type: 'batch', commands }, how));
    if (applied.ok) {
      // Lets the caller's next local read see it. The change holds even if this read fails.
      if (agent.freshness().appliedIndex < applied.index) await Promise.allSettled([read()]);
      return result(applied.index);
    }
    if (applied.code !== 'conflict') throw refusalOf(applied);
    if (attempt >= attemptsMax)
      throw new AgentError('overloaded', `too many changes of name ${name} at once; try again`);
  }
}

export function checkVersion({ name, expectedVersion }: Change, old: NameRecord | null): void {
  const currentVersion = old?.versions[0].version ?? 0;
  if (expectedVersion === null || expectedVersion === currentVersion) return;
  const state = old === null ? 'does not exist' : `is at version ${currentVersion}`;
  throw new ProblemError('conflict', `name ${name} ${state}`, { currentVersion });
}

export async function checkNewName(agent: Agent): Promise<void> {
  if (!(await agent.mayWriteNewFormats()))
    throw new AgentError(
      'conflict',
      'a name can be made once every member is known to run release 0.3 or later and none can be ' +
        "rolled back; earlier releases would remove its pins. See 'bellwether members'",
    );
  if ((await agent.query('names.count', {}, localRead)).value >= namesMax)
    throw new AgentError('too-large', `the cluster has ${namesMax} names, which is the limit`);
}

function checkPin({ cid, pin }: Holds): void {
  if (pin === null) return;
  if (isPackPin(pin))
    throw new AgentError('bad-request', `${cid} is a stored search result, which takes no name`);
  if (pin.expiresAtMs !== null)
    throw new AgentError(
      'conflict',
      `the pin ${cid} expires, but a name's versions stay pinned; first run ` +
        `'bellwether pin add ${cid} --expire-in never'`,
    );
}

async function checkRoom(agent: Agent, { name, versions }: NameRecord, cid: CidText) {
  if (versions.length < versionsMax.unverified) return;
  const pin = await pinNow(agent, cid);
  const isVerified = pin !== null && supersedes(pin, pin);
  if (isVerified && versions.length < versionsMax.verified) return;
  const remedy = isVerified
    ? 'The leader releases none while the cluster is paused, or after many removals in one hour'
    : 'Old ones go once the current one is verified; point it to content that has its copies';
  throw new AgentError('conflict', `name ${name} has ${versions.length} versions. ${remedy}`);
}

/** A pin that has to be made gets the copies and rule of the version before it, and is indexed. */
async function holdCommands(agent: Agent, move: Move, old: NameRecord | null, given: string) {
  const { name, added } = move;
  const cid = contentCidOf(given);
  const holds = await holdsOf(agent, cid, localRead);
  checkPin(holds);
  if (holds.pin !== null && holds.names.includes(name)) return [];
  if (added !== undefined && holds.pin === null) {
    const [made, ...rest] = added;
    return [...holdForName(holds, made, name), ...rest];
  }
  const before = old && (await holdsOf(agent, old.versions[0].cid, localRead)).pin;
  const put = pinPut(cid, { name, on: before?.on }, {}, before ?? agent.copiesDefault);
  const commands = holdForName(holds, withGiven(put, cidReferenceOf(given).spelling), name);
  const isIndexed = holds.pin === null && agent.search().isEnabled;
  return isIndexed ? [...commands, requestIndexing(cid)] : commands;
}

async function settingsOf(agent: Agent, move: Move, old: NameRecord | null): Promise<NameSettings> {
  const before = old?.settings ?? settingsDefault;
  const follow = move.follow?.(old) ?? before.follow;
  const given = Object.entries(move.settings ?? {}).filter(([, value]) => value !== undefined);
  const settings: NameSettings = { ...before, ...Object.fromEntries(given), follow };
  // Its owner could link to any block of this cluster, and so make that public.
  if (settings.public && follow !== null)
    throw new AgentError('conflict', `name ${move.name} cannot both be public and follow another`);
  const { name, gatewayDomain = null } = move;
  await checkAddresses(agent, { name, before, after: settings, gatewayDomain });
  return settings;
}

export function moveName(agent: Agent, move: Move): Promise<Moved> {
  const { name, request } = move;
  return commit(agent, move, async (old): Promise<Plan<Moved>> => {
    const repeated = old?.versions.find((version) => version.request === request);
    if (old && repeated)
      return {
        commands: [],
        result: (index) => ({ ...repeated, settings: old.settings, moved: true, index }),
      };
    checkVersion(move, old);
    const given = await resolveToCid(agent, move.target(old));
    const cid = contentCidOf(given);
    const settings = await settingsOf(agent, move, old);
    const hold = await holdCommands(agent, move, old, given);
    if (old?.versions[0].cid === cid) {
      const { versions } = old;
      const isSame = hold.length === 0 && isDeepStrictEqual(settings, old.settings);
      return {
        commands: isSame ? [] : [...writeName(name, old, { versions, settings }), ...hold],
        result: (index) => ({ ...versions[0], settings, moved: false, index }),
      };
    }
    if (settings.follow !== null && move.follow === undefined)
      throw new AgentError(
        'conflict',
        `name ${name} follows ${settings.follow.source}; 'bellwether name unfollow' ends that`,
      );
    await (old === null ? checkNewName(agent) : checkRoom(agent, old, cid));
    const versions = [{ cid, ...(request !== null && { request }) }, ...(old?.versions ?? [])];
    return {
      commands: [...writeName(name, old, { versions, settings }), ...hold],
      result: (index) => ({ cid, version: index, settings, moved: true, index }),
    };
  });
}

/** A version that the name still has; by default the one before the newest. */
export function versionOf(
  { name, versions }: { readonly name: string; readonly versions: readonly NameVersion[] },
  version?: LogIndex,
): NameVersion {
  const found =
    version === undefined ? versions[1] : versions.find((one) => one.version === version);
  if (found !== undefined) return found;
  const missing = version === undefined ? 'earlier version' : `version ${version}`;
  const advice = `'bellwether name history ${name}' lists those it keeps`;
  throw new AgentError('not-found', `name ${name} has no ${missing}; ${advice}`);
}

/** Resolves with the current version. */
export function changeSettings(
  agent: Agent,
  change: Change,
  changed: (old: NameSettings) => NameSettings,
): Promise<NameVersion> {
  return commit(agent, change, async (old) => {
    if (old === null) throw noName(change.name);
    const { name, versions } = old;
    const settings = changed(old.settings);
    const isSame = isDeepStrictEqual(settings, old.settings);
    return {
      commands: isSame ? [] : writeName(name, old, { versions, settings }),
      result: () => versions[0],
    };
  });
}

export function earlierCid(name: string, old: NameRecord | null, version?: LogIndex): CidText {
  if (old === null) throw noName(name);
  return versionOf(old, version).cid;
}

/** The commands that leave the name its newest `kept` versions. With 0 they remove it. */
export async function trimCommands(
  agent: Pick<Agent, 'query'>,
  old: NameRecord,
  { kept, isConfirmed }: { readonly kept: number; readonly isConfirmed: boolean },
): Promise<SimpleCommand[]> {
  const { name, settings } = old;
  const versions = old.versions.slice(0, kept);
  const cids = new Set(old.versions.map(({ cid }) => cid));
  for (const { cid } of versions) cids.delete(cid);
  const { value: held } = await agent.query('holds.get', { cids: [...cids] }, localRead);
  const { value: stats } = await agent.query('stats', {}, localRead);
  const ofPins = isConfirmed ? undefined : usersPinsIn(stats);
  return [
    ...writeName(name, old, kept === 0 ? null : { versions, settings }),
    ...held.flatMap((holds) => release(holds, { name, ofPins })),
  ];
}

export interface Removed {
  readonly name: string;
  readonly index: LogIndex;
  readonly unpinned: CidText[];
  /** Its last version. */
  readonly cid: CidText;
  /** The IPNS name whose key went with it, or null. */
  readonly ipns: string | null;
}

export function removeName(agent: Agent, change: Change, isConfirmed: boolean): Promise<Removed> {
  const { name } = change;
  return commit(agent, change, async (old) => {
    checkVersion(change, old);
    if (old === null) throw noName(name);
    const commands = await trimCommands(agent, old, { kept: 0, isConfirmed });
    const unpinned = commands.flatMap((one) => (one.type === 'pin.rm' ? [one.cid] : []));
    const last = { cid: old.versions[0].cid, ipns: old.settings.ipns?.id ?? null };
    return { commands, result: (index) => ({ name, index, unpinned, ...last }) };
  });
}
