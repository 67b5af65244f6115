/**
 * The rules of names, as pure functions from the present rows and a request to commands. A change
 * writes the name and the holds on its pins. A move removes no pin: the release loop does.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { SurvivorsAnswer } from '#base/wire/cluster/node-message.ts';
import {
  domainsOf,
  type Fallback,
  type Follow,
  fallbackOf,
  hasEdits,
  type NameRecord,
  type NameSettings,
  type NameVersion,
  type NewVersion,
  settingsDefault,
  writeName,
} from '#cluster/catalog/names/names.ts';
import { type Holds, release } from '#cluster/catalog/pins/holds.ts';
import { type Replicated, supersedes } from '../pins/rules.ts';
import { subdomainOf } from '../publish/address.ts';
import { type WantedAccess, withPolicyChange } from './bucket-policy.ts';
import { checkUnfollowed } from './edit/rules.ts';

export const keepMax = 50;
export const domainsMax = 20;

type PlainSetting = 'keep' | 'keepForMs' | 'quotaBytes' | 'previousFilesMs' | 'published';

/** A setting that is left out stays unchanged. */
export type WantedSettings = {
  readonly [K in PlainSetting]?: NameSettings[K] | undefined;
} & WantedAccess & {
    /** These domains replace all that the name has. The others redirect to the first. */
    readonly domain?: string | readonly string[] | null | undefined;
  };

function domainSettingsOf(
  wanted: string | readonly string[] | null,
): Pick<NameSettings, 'domain' | 'furtherDomains'> {
  const [to = null, ...from] = new Set([wanted ?? []].flat());
  return { domain: to, furtherDomains: to === null || from.length === 0 ? null : { to, from } };
}

export function nameSettingsOf(
  name: string,
  old: NameRecord | null,
  wanted: WantedSettings & { readonly follow?: Follow | undefined },
): NameSettings {
  const { bucketPolicy: _policy, ...plain } = wanted;
  const given = Object.entries(plain).filter(([, value]) => value !== undefined);
  const settings: NameSettings = {
    ...withPolicyChange(old?.settings ?? settingsDefault, wanted),
    ...Object.fromEntries(given),
    ...(wanted.domain !== undefined && domainSettingsOf(wanted.domain)),
  };
  const { suspendedCid: _, ...decided } = settings;
  if (wanted.previousFilesMs && settings.keep < 2)
    throw new AgentError('conflict', `name ${name} keeps no previous version; set keep to 2`);
  // The source's owner could link to any block of this cluster, and so make that public.
  if (settings.public && settings.follow !== null)
    throw new AgentError('conflict', `name ${name} cannot both be public and follow another`);
  // The user's own word on what is public ends a restore's suspension.
  return wanted.public === undefined && wanted.bucketPolicy === undefined ? settings : decided;
}

export const unlessExpired = (fallback: Fallback | null, wallMs: Ms): Fallback | null =>
  fallback !== null && wallMs < fallback.untilMs ? fallback : null;

/** The previous version, while the files that only it has are served. */
export const fallbackVersionOf = (record: NameRecord, wallMs: Ms): CidText | null =>
  unlessExpired(fallbackOf(record), wallMs)?.cid ?? null;

/** An address that a change gives to a name. No other name may be found by its `id`. */
export interface NewAddress {
  readonly id: string;
  readonly host: string;
  readonly as: 'domain' | 'address';
}

/**
 * Keeps a name's own domain and the subdomains of this node's gateway from standing for two things.
 * Throws `conflict` for an address of the gateway itself.
 */
export function newAddressesOf(
  name: string,
  { before, after }: { readonly before: NameSettings; readonly after: NameSettings },
  gatewayDomain: string | null,
): NewAddress[] {
  const addresses: NewAddress[] = [];
  if (after.public && !before.public && gatewayDomain !== null) {
    const host = `${name}.${gatewayDomain}`;
    addresses.push({ id: host, host, as: 'domain' });
  }
  const had = domainsOf(before);
  for (const host of domainsOf(after).filter((one) => !had.includes(one))) {
    addresses.push({ id: host, host, as: 'domain' });
    const sub = subdomainOf(host, gatewayDomain);
    if (sub?.space === 'name') addresses.push({ id: sub.id, host, as: 'address' });
    else if (sub !== null || host === gatewayDomain)
      throw new AgentError('conflict', `${host} is an address of the public gateway itself`);
  }
  return addresses;
}

/** The hashes by which a version remembers the request that made it. */
export type KeyedRequest = Required<Pick<NameVersion, 'request' | 'key'>>;

/** The version that this request has made already. Throws if its key made one for another. */
export function versionMadeBy(old: NameRecord, keyed: KeyedRequest): NameVersion | null {
  const made = old.versions.find(({ request }) => request === keyed.request);
  if (made !== undefined) return made;
  if (old.versions.some(({ key }) => key === keyed.key))
    throw new AgentError('conflict', 'this idempotency key came with another request');
  return null;
}

export interface WantedMove {
  readonly name: string;
  readonly cid: CidText;
  readonly settings: NameSettings;
  readonly keyed: KeyedRequest | null;
  /** Whether the move comes from the name that this one follows. */
  readonly isFollowing: boolean;
  /** A rollback takes the version that it leaves offline at once. */
  readonly isRollback?: boolean | undefined;
  /** Set if the CID is a node's last state of the name: its index. */
  readonly restoresIndex?: LogIndex | undefined;
}

/** `hold` are the commands that keep the CID pinned. A name that points to it keeps its version. */
export function moveCommands(
  old: NameRecord | null,
  { name, cid, settings, keyed, isFollowing, isRollback, restoresIndex }: WantedMove,
  hold: readonly SimpleCommand[],
): SimpleCommand[] {
  if (old?.versions[0].cid === cid) {
    const isSame = hold.length === 0 && isDeepStrictEqual(settings, old.settings);
    return isSame ? [] : [...writeName(name, old, { versions: old.versions, settings }), ...hold];
  }
  if (!isFollowing) checkUnfollowed(name, settings);
  const staysPublic = old?.settings.public === true && settings.public;
  const restored = old?.versions.find((one) => one.cid === cid);
  // Only the state of an edit can be restored without being a version.
  const restoresEdits =
    restoresIndex !== undefined || (isRollback && (restored === undefined || hasEdits(restored)));
  const newest: NewVersion = {
    cid,
    ...keyed,
    ...(restoresEdits && { restoresEdits }),
    ...(restoresIndex !== undefined && { restoresIndex }),
    ...(staysPublic && settings.previousFilesMs > 0 && !isRollback && { hasPreviousFiles: true }),
  };
  const versions = [newest, ...(old?.versions ?? [])];
  return [...writeName(name, old, { versions, settings }), ...hold];
}

/**
 * The number of newest versions that must stay. `surplus` are the pins of those beyond `keep`. An
 * old version is released only once the current one is verified at least as well.
 */
export function versionsNeeded(
  keep: number,
  current: Replicated | null,
  surplus: readonly (Replicated | null)[],
): number {
  if (!supersedes(current)) return keep + surplus.length;
  return keep + 1 + surplus.findLastIndex((old) => old !== null && !supersedes(current, old));
}

/**
 * Whether the name must keep the version that ends a branch
 * (cluster/catalog/names/name-lineage.ts). Its release lets the nodes drop their last states of
 * that branch. A member that is down may have one.
 */
export function isEndNeeded(answer: SurvivorsAnswer | null): boolean {
  if (answer?.state === 'held') return false;
  return answer?.state !== 'lost' || answer.states.some(({ isPinned }) => !isPinned);
}

/** The CIDs that the name no longer holds once it has only these of its versions. */
export function droppedCids({ versions }: NameRecord, kept: readonly NameVersion[]): CidText[] {
  const keptCids = new Set(kept.map(({ cid }) => cid));
  return [...new Set(versions.map(({ cid }) => cid))].filter((cid) => !keptCids.has(cid));
}

/** Releases all versions but these. If there are none, the name is removed. */
export function releaseCommands(
  old: NameRecord,
  versions: readonly NameVersion[],
  { dropped, ofPins }: { readonly dropped: readonly Holds[]; readonly ofPins: number | undefined },
): SimpleCommand[] {
  const { name, settings } = old;
  // The states within runs of edits do not count for the guard against mass removals.
  const isCounted = ({ cid }: Holds): boolean =>
    old.versions.some((one) => one.cid === cid && one.edit !== 'step' && one.edit !== 'passed');
  return [
    ...writeName(name, old, versions.length === 0 ? null : { versions, settings }),
    ...dropped.flatMap((holds) =>
      release(holds, { name, ofPins: isCounted(holds) ? ofPins : undefined }),
    ),
  ];
}
