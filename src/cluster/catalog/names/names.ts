/**
 * The reserved rows of names. `$bw/name/NAME` has a name's versions. `$bw/name-surplus/NAME` exists
 * while some of them are to go, now or by age, so the leader finds those names without reading all.
 * `$bw/name-alias/ALIAS` leads from a domain or an IPNS name to its name.
 * `$bw/name-domain/DOMAIN` leads from one of its further domains. Release 0.3 has left such
 * rows behind, so one counts only while the name's settings list the domain.
 * A version's number is the index of the entry that made it, and is never used twice.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import { prefixOf, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { anyValue, defineRow, type Row } from '#base/wire/row.ts';
import { type IndexRecord, indexGet, indexKeys, indexList, readRow } from '../index/query-index.ts';
import type { Copies } from '../pins/pin-request.ts';
import { allPages, defineQuery, pageArgs } from '../query.ts';

export const namesMax = 1000;
/** The states within runs of edits that a name keeps besides its versions. */
export const stepsMax = 5;

export interface NameVersion {
  readonly cid: CidText;
  readonly version: LogIndex;
  readonly atMs: Ms;
  /** Identifies the request that made it, if that had an idempotency key. */
  readonly request?: string;
  /** A hash of that key alone. Release 0.3 keeps it, but writes none. */
  readonly key?: string;
  /** Set if the version before it was public until this move, and may lend it its files. */
  readonly hasPreviousFiles?: true;
  /** Set if the edits since such a move have removed no path, so the fallback still applies. */
  readonly keepsPreviousFiles?: true;
  /** Set if an edit made it: the end of a run of edits, or a state within one. */
  readonly edit?: 'last' | 'step' | 'passed';
  /** Set if those edits have deleted S3 objects. */
  readonly isDeletion?: true;
  /** Set if those edits have done nothing but remove paths, and the name keeps undo points. */
  readonly onlyRemoves?: true;
  /** Set if the next change removed a path: it is an undo point (name-undo.ts). */
  readonly precedesRemoval?: true;
  /** When an edit or a removal followed it. The state which that made may be gone by now. */
  readonly replacedAtMs?: Ms;
  /** Set if a rollback has brought back content that edits made. */
  readonly restoresEdits?: true;
  /** Set if a move has restored a node's last state: that state's index (name-lineage.ts). */
  readonly restoresIndex?: LogIndex;
  /** Set on the newest state of a run until the leader has it indexed. */
  readonly awaitsIndexing?: true;
}

/** A version as it is first written. It takes its number and time from the row. */
export type NewVersion = Omit<NameVersion, 'version' | 'atMs'>;

export interface Ipns {
  /** `k51…` */
  readonly id: string;
  /** The secret key, encrypted so that only masters can read it. */
  readonly sealedKey: string;
  /** Set once it is known that no master can read `sealedKey`, as after a restore without keys. */
  readonly isKeyMissing?: true;
  /** No record so far has a higher one. */
  readonly sequence: number;
  /** The last one signed. The name may have moved since. */
  readonly record: {
    readonly cid: CidText;
    readonly expiresAtMs: Ms;
    readonly base64: string;
  } | null;
}

/** The newest record of someone else's key that was followed. */
export interface SeenRecord {
  readonly id: string;
  /** In decimal, since it has 64 bits. */
  readonly sequence: string;
  readonly expiresAtMs: Ms;
}

export interface Follow {
  /** `/ipns/KEY` or `/ipns/DOMAIN`. */
  readonly source: string;
  readonly seen: readonly SeenRecord[];
  /** Why the last check failed, or null. */
  readonly error: string | null;
}

/** The copies and the rule that every new version of a name gets. */
export interface NamePolicy extends Copies {
  readonly on: Rule;
}

export const publicActions = ['GetObject', 'ListBucket', 'GetBucketLocation'] as const;
export type PublicAction = (typeof publicActions)[number];

/** Opens a public name to anonymous requests on the S3 port. */
export interface BucketPolicy {
  /** The client's JSON. */
  readonly document: string;
  readonly actions: readonly PublicAction[];
  /** Changes that deleting the policy undoes, unless a user has set them since. */
  readonly madePublic: boolean;
  readonly hidListing: boolean;
}

/** Fields that a later release adds here are kept by every change. */
export interface NameSettings {
  /** The number of versions that stay pinned, the current one included. */
  readonly keep: number;
  readonly public: boolean;
  /** A host name of its own at the public gateway. */
  readonly domain: string | null;
  /** Host names that redirect to `domain`. They lapse if release 0.3 changes that. */
  readonly furtherDomains: { readonly to: string; readonly from: readonly string[] } | null;
  /** Whether visitors get listings, archives and blocks, and may ask by CID. */
  readonly listing: boolean;
  /** How long after a move the files that only the previous version has are served. */
  readonly previousFilesMs: Ms;
  /** null until it has a key. */
  readonly ipns: Ipns | null;
  readonly follow: Follow | null;
  /** The last version whose record was asked for, and the path that named it. */
  readonly published?: { readonly cid: CidText; readonly path: string };
  /** Missing until the name's first move in a cluster of release 0.5. */
  readonly copies?: NamePolicy;
  /** The most bytes that its current version and its open uploads may have together. */
  readonly quotaBytes?: number | null;
  /** A version goes this long after it was replaced, even if `keep` would leave it. */
  readonly keepForMs?: Ms | null;
  readonly bucketPolicy?: BucketPolicy;
  /** Set while a restore has suspended a public name: the version that was public. */
  readonly suspendedCid?: CidText;
  /** Set if its last sync asked not to be indexed. */
  readonly noIndex?: true;
  /** Set if S3 made the name, in release 0.8 or later. */
  readonly isBucket?: true;
  /**
   * The fence of the leases when the name was made. It separates its states from those of removed
   * names of the same text. Missing if release 0.6 or an earlier one made the name.
   */
  readonly sinceIndex?: LogIndex;
}

export const settingsDefault: NameSettings = {
  keep: 10,
  public: false,
  domain: null,
  furtherDomains: null,
  listing: true,
  previousFilesMs: 0,
  ipns: null,
  follow: null,
};

export interface NameRecord {
  readonly name: string;
  /** Newest first. */
  readonly versions: readonly [NameVersion, ...NameVersion[]];
  readonly settings: NameSettings;
  readonly rowVersion: LogIndex;
}

export interface NameValue {
  readonly versions: readonly NewVersion[];
  readonly settings: NameSettings;
}

export const nameRows = defineRow(`${reservedPrefix}name/`, anyValue<NameValue>());
const surplusRows = defineRow(`${reservedPrefix}name-surplus/`, z.object({}));
const aliasRows = defineRow(`${reservedPrefix}name-alias/`, z.object({ name: z.string() }));
const domainRows = defineRow(`${reservedPrefix}name-domain/`, z.object({ name: z.string() }));

export const furtherDomainsOf = ({ domain, furtherDomains }: NameSettings): readonly string[] =>
  furtherDomains?.to === domain ? furtherDomains.from : [];

/** The first is the one that the others redirect to. */
export const domainsOf = (settings: NameSettings): string[] =>
  settings.domain === null ? [] : [settings.domain, ...furtherDomainsOf(settings)];

/** A name that has no policy yet takes that of `pin`, the pin of its current version. */
export function policyOf(
  record: NameRecord | null,
  pin: (Copies & { readonly on?: Rule }) | null,
  usual: Copies,
): NamePolicy {
  const { min, max, on = [] } = record?.settings.copies ?? pin ?? { ...usual, on: [] };
  return { min, max, on };
}

/** A previous version whose files a public name serves for a while. */
export interface Fallback {
  readonly cid: CidText;
  readonly untilMs: Ms;
}

/** The fallback that the last move has set, even if it has expired. */
export function fallbackOf({ versions, settings }: NameRecord): Fallback | null {
  const moved = versions[0].keepsPreviousFiles ? versions.findIndex(({ edit }) => !edit) : 0;
  const { hasPreviousFiles, atMs = 0 } = versions[moved] ?? {};
  const previous = versions[moved + 1];
  const { public: isPublic, previousFilesMs } = settings;
  if (!isPublic || !hasPreviousFiles || previousFilesMs === 0 || !previous) return null;
  return { cid: previous.cid, untilMs: atMs + previousFilesMs };
}

function nameRecord({ key, value, version, updatedAtMs }: IndexRecord): NameRecord {
  const { versions, settings } = value as unknown as NameRecord;
  const [newest, ...older] = versions;
  const { version: number = version, atMs = updatedAtMs } = newest as Partial<NameVersion>;
  return {
    name: nameRows.idOf(key),
    versions: [{ ...newest, version: number, atMs }, ...older],
    settings: { ...settingsDefault, ...settings },
    rowVersion: version,
  };
}

/** The name, or null. */
export const namesGet = defineQuery(z.object({ name: z.string() }), (db, { name }) => {
  const row = indexGet(db, nameRows.at(name));
  return row && nameRecord(row);
});

/** The name with this name, domain or IPNS name, or null. */
export const namesFind = defineQuery(z.object({ id: z.string() }), (db, { id }) => {
  const name = readRow(db, aliasRows, id)?.value.name ?? id;
  const further = name === id && readRow(db, domainRows, id);
  if (!further) return namesGet(db, { name });
  const record = namesGet(db, { name: further.value.name });
  return record && furtherDomainsOf(record.settings).includes(id) ? record : null;
});

export type DomainRow = Row<{ readonly name: string }>;

/** The rows that exist for these further domains. */
export const namesDomainRows = defineQuery(
  z.object({ domains: z.array(z.string()) }),
  (db, { domains }): DomainRow[] =>
    domains.flatMap((domain) => readRow(db, domainRows, domain) ?? []),
);

/** The commands that leave the name rows for `wanted`. `rows` are those of its old and new ones. */
export function writeDomains(
  name: string,
  wanted: readonly string[],
  rows: readonly DomainRow[],
): SimpleCommand[] {
  const dropped = rows.filter(({ id, value }) => value.name === name && !wanted.includes(id));
  const added = wanted.flatMap((domain) => {
    const row = rows.find(({ id }) => id === domain);
    return row?.value.name === name ? [] : domainRows.put(domain, { name }, row?.version ?? 0);
  });
  return [...dropped.map(({ id, version }) => domainRows.remove(id, version)), ...added];
}

export const namesList = defineQuery(z.object(pageArgs), (db, { after, limit }) => {
  const from = after === null ? null : nameRows.at(after).key;
  const { entries, next } = indexList(db, { ...nameRows.range, after: from, limit });
  return { names: entries.map(nameRecord), next: next && nameRows.idOf(next) };
});

export function* allNames(db: DatabaseSync): Generator<NameRecord> {
  for (const { names } of allPages((after) => namesList(db, { after }))) yield* names;
}

/** Whether the owner has published the name. What only a bucket policy made public is data. */
export const isSite = (settings: NameSettings): boolean =>
  settings.public && settings.bucketPolicy?.madePublic !== true;

/** A policy alone makes no IPNS key, since S3 can't delete a bucket that has one. */
const staysKeyless = ({ bucketPolicy, ipns, listing }: NameSettings): boolean =>
  bucketPolicy?.madePublic === true && ipns === null && !listing;

/** Whether the current version gets an IPNS record. */
export const wantsRecord = ({ versions, settings }: NameRecord): boolean =>
  (settings.public && !staysKeyless(settings)) || settings.published?.cid === versions[0].cid;

/** The names that are public, want a record or follow another, with only their current version. */
export const namesWithIpns = defineQuery(z.object({}), (db): NameRecord[] =>
  [...allNames(db)]
    .filter((name) => name.settings.public || wantsRecord(name) || name.settings.follow !== null)
    .map((name) => ({ ...name, versions: [name.versions[0]] })),
);

/** The record that a name wants, if it is for the current version and lasts beyond `wallMs`. */
export function currentRecordOf(name: NameRecord, wallMs: Ms) {
  const { versions, settings } = name;
  const { id = '', record = null } = settings.ipns ?? {};
  const isCurrent = record?.cid === versions[0].cid && record.expiresAtMs > wallMs;
  return wantsRecord(name) && isCurrent ? { id, ...record } : null;
}

/** Counts up to `namesMax`. */
export const namesCount = defineQuery(
  z.object({}),
  (db) => indexKeys(db, { ...nameRows.range, limit: namesMax }).keys.length,
);

/** The names with versions that are to go, now or by age. */
export const namesWithSurplus = defineQuery(z.object({}), (db) =>
  indexKeys(db, { ...surplusRows.range, limit: namesMax }).keys.map(surplusRows.idOf),
);

/** How far search is with the text of a pin. */
export type Indexing = 'none' | 'waiting' | 'done';

export function indexingOf(db: DatabaseSync, cid: CidText): Indexing {
  const rowOf = (kind: 'pin' | 'queue' | 'job') =>
    indexGet(db, { index: 'content_metadata', key: prefixOf(kind) + cid })?.value;
  const marker = rowOf('pin');
  if (marker?.hasText === true && marker.kept === undefined) return 'done';
  return rowOf('queue') || rowOf('job') ? 'waiting' : 'none';
}

export const namesIndexing = defineQuery(z.object({ cids: z.array(z.string()) }), (db, { cids }) =>
  cids.map((cid) => indexingOf(db, cid)),
);

/** While edits go on, search is always behind them, and shows the last state that it has. */
export function searchedOf(db: DatabaseSync, versions: NameRecord['versions']): NameVersion {
  if (versions[0].edit === undefined) return versions[0];
  return versions.find(({ cid }) => indexingOf(db, cid) === 'done') ?? versions[0];
}

export const namesSearched = defineQuery(z.object({ name: z.string() }), (db, { name }) => {
  const row = indexGet(db, nameRows.at(name));
  const record = row && nameRecord(row);
  return record && searchedOf(db, record.versions).cid;
});

/** Whether edits made the version's content, so that no local folder need have it. */
export const hasEdits = ({ edit, restoresEdits }: NewVersion): boolean =>
  edit !== undefined || restoresEdits === true;

/** The entries of the history. */
export const shownVersions = <Version extends NewVersion>(
  versions: readonly Version[],
): Version[] => versions.filter(({ edit }) => edit !== 'passed');

/** The number of newest versions that `keep` covers. The states within runs of edits are free. */
export function keptCount({ versions, settings }: NameValue): number {
  const counted = versions.filter(({ edit }) => edit !== 'passed' && edit !== 'step');
  const first = counted[settings.keep];
  if (settings.keep > 1) return first === undefined ? versions.length : versions.indexOf(first);
  // A name that keeps one version keeps no steps either.
  const old = versions.findIndex(({ edit }, at) => at > 0 && edit !== 'passed');
  return old < 0 ? versions.length : old;
}

/** The number of newest versions that have not outlived `keepForMs` at this time. */
export function unexpiredCount({ versions, settings }: NameRecord, wallMs: Ms): number {
  const keepForMs = settings.keepForMs ?? Number.POSITIVE_INFINITY;
  const isExpired = ({ replacedAtMs }: NameVersion, at: number): boolean =>
    at > 0 && (replacedAtMs ?? versions[at - 1]?.atMs ?? wallMs) + keepForMs <= wallMs;
  return versions.findLastIndex((version, at) => !isExpired(version, at)) + 1;
}

/** Whether it has versions that go regardless of their age. */
function hasTooMany(value: NameValue): boolean {
  const count = (kind: NewVersion['edit']): number =>
    value.versions.filter(({ edit }) => edit === kind).length;
  return (
    value.versions.length > keptCount(value) || count('passed') > 0 || count('step') > stepsMax
  );
}

const hasSurplus = (value: NameValue | null): boolean =>
  value !== null &&
  (hasTooMany(value) || (value.versions.length > 1 && Boolean(value.settings.keepForMs)));

const aliasesOf = (value: NameValue | null): string[] =>
  [value?.settings.domain, value?.settings.ipns?.id].flatMap((alias) => alias ?? []);

/** The commands that replace `old` with `value`. null means that the name does not exist. */
export function writeName(
  name: string,
  old: NameRecord | null,
  value: NameValue | null,
): SimpleCommand[] {
  const commands = [nameRows.write(name, value, old?.rowVersion ?? 0)];
  if (hasSurplus(old) !== hasSurplus(value))
    commands.push(surplusRows.write(name, hasSurplus(value) ? {} : null));
  const before = aliasesOf(old);
  const after = aliasesOf(value);
  for (const alias of before.filter((one) => !after.includes(one)))
    commands.push(aliasRows.remove(alias));
  for (const alias of after.filter((one) => !before.includes(one)))
    commands.push(aliasRows.put(alias, { name }, 0));
  return commands;
}
