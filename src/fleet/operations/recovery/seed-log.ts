/**
 * Creates the log and the catalog with which a restored cluster or a forced epoch begins. They
 * continue from a catalog snapshot or an existing catalog, in a new epoch.
 */

import type { EpochId, LogIndex, Ms } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import { timeText } from '#base/system/time-text.ts';
import { type Certificate, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { RestoreFixup } from '#cluster/catalog/restore-fixup.ts';
import { beginLog, type InheritedState } from '#cluster/consensus/new-log.ts';
import type { CatalogStore } from '#cluster/log/api.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { openLogStore } from '#cluster/log/log-store.ts';
import { neededSeedOf } from './s3-keys.ts';

async function pinsInCatalog(catalog: Pick<CatalogStore, 'query'>): Promise<PinRecord[]> {
  const pins: PinRecord[] = [];
  const pages = pagesOf(
    async (after) => (await catalog.query('pins.list', { after, limit: 500, ofUsers: true })).value,
  );
  for await (const page of pages) pins.push(...page.pins);
  return pins;
}

export interface Origin {
  readonly clusterId: string;
  readonly epoch: EpochId;
  /** The only initial voter. */
  readonly certificate: Certificate;
  readonly inherited: InheritedState;
}

/** The record of a master that begins a cluster. */
export function firstMaster(peerId: string, name: string): Certificate {
  const role = 'master';
  return { peerId, name, role, rank: rankOf(role), zone: 'default', ...rightsOf(role, true) };
}

/** A log in `dir`, which must be empty, with the configuration as its one entry. */
export async function seedLog(dir: string, origin: Origin): Promise<void> {
  const { clusterId, epoch, certificate: voter, inherited } = origin;
  const { meta, hardState, first } = beginLog(inherited, { clusterId, epoch, voter });
  const log = await openLogStore({
    dir,
    clusterId,
    epoch,
    identity: voter.peerId,
    seed: { meta, hardState },
  });
  try {
    const job = { id: 1, hardState: null, cutBackTo: null, installSnapshot: null };
    await log.persist([{ ...job, append: [first] }]);
  } finally {
    await log.close();
  }
}

/** No pin expires sooner than this after a recovery, so that a lost extension can be repeated. */
const pinsStayMs: Ms = 30 * 86_400_000;

/** The pins whose expiry was postponed. */
export interface PinsKept {
  readonly count: number;
  /** RFC 3339. */
  readonly until: string;
}

/** The entries after this state are lost, so its tombstones and expiries must delete nothing. */
export async function fixUpCatalog(
  catalog: CatalogStore,
  { wallMs, ...how }: { readonly wallMs: Ms } & Omit<RestoreFixup, 'endsAtMsMin'>,
): Promise<PinsKept> {
  const endsAtMsMin = wallMs + pinsStayMs;
  const count = await catalog.revive({ endsAtMsMin, ...how });
  await catalog.checkpoint();
  return { count, until: timeText(endsAtMsMin) };
}

/** What a catalog folder holds, read back whole. */
export interface CatalogInfo {
  readonly index: LogIndex;
  readonly digest: string;
  readonly pins: readonly string[];
  readonly nameOfPin: (cid: string) => string;
  readonly names: readonly NameRecord[];
  /** The id of the seed of its S3 keys, if it has any. */
  readonly neededSeed: string | null;
}

export async function namesIn(catalog: CatalogStore): Promise<NameRecord[]> {
  const names: NameRecord[] = [];
  const pages = pagesOf(async (after) => (await catalog.query('names.list', { after })).value);
  for await (const page of pages) names.push(...page.names);
  return names;
}

/** Installs a snapshot as the catalog in `dir`, and reads it back. */
export async function installCatalog(dir: string, snapshot: string): Promise<CatalogInfo> {
  // The real log is elsewhere or does not exist yet. This stub accepts any installed index.
  let at: LogIndex = 0;
  const log = { startIndex: () => at, lastIndex: () => at };
  const catalog = await openCatalogStore({ dir, log });
  try {
    const index = await catalog.install(snapshot);
    at = index;
    await catalog.checkpoint();
    await catalog.verify();
    const pins = await pinsInCatalog(catalog);
    const pinNames = new Map(pins.map(({ cid, name }) => [cid, name]));
    const names = await namesIn(catalog);
    const neededSeed = await neededSeedOf(
      async (page) => (await catalog.query('index.list', page)).value,
    );
    return {
      index,
      digest: await catalog.digest(),
      pins: [...pinNames.keys()],
      nameOfPin: (cid) => pinNames.get(cid) ?? '',
      names,
      neededSeed,
    };
  } finally {
    await catalog.close();
  }
}
