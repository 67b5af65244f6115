/**
 * Makes a log and catalog that begin with the state of a catalog snapshot, or with a catalog that
 * is there already, in an epoch of its own: how a restored cluster and a new epoch begin.
 */

import type { EpochId, LogIndex, Ms } from '../../base/brand.ts';
import { beginLog, type Legacy } from '../../consensus/new-log.ts';
import type { CatalogStore } from '../../store/api.ts';
import { openCatalogStore } from '../../store/catalog-store.ts';
import { openLogStore } from '../../store/log-store.ts';
import { type Certificate, rankOf, rightsOf } from '../../wire/member.ts';

export interface Origin {
  readonly clusterId: string;
  readonly epoch: EpochId;
  /** The only one that votes at first. */
  readonly certificate: Certificate;
  readonly legacy: Legacy;
}

/** The record of a master that begins a cluster. */
export function firstMaster(peerId: string, name: string): Certificate {
  const role = 'master';
  return { peerId, name, role, rank: rankOf(role), zone: 'default', ...rightsOf(role, true) };
}

/** A log in `dir`, which must be empty, with the configuration as its one entry. */
export async function seedLog(dir: string, origin: Origin): Promise<void> {
  const { clusterId, epoch, certificate: voter, legacy } = origin;
  const { meta, hardState, first } = beginLog(legacy, { clusterId, epoch, voter });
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

/** No pin ends earlier after it: whoever prolonged one since has time to notice and do it again. */
const pinsStayMs: Ms = 30 * 86_400_000;

/** Pins that stay longer than they were to. */
export interface PinsKept {
  readonly count: number;
  /** RFC 3339. */
  readonly until: string;
}

/** What followed this state is lost: nothing is to be deleted because of what it still says. */
export async function fixUpCatalog(
  catalog: CatalogStore,
  { wallMs, endsPause }: { readonly wallMs: Ms; readonly endsPause: boolean },
): Promise<PinsKept> {
  const endsAtMsMin = wallMs + pinsStayMs;
  const count = await catalog.revive({ endsAtMsMin, endsPause });
  await catalog.checkpoint();
  return { count, until: new Date(endsAtMsMin).toISOString() };
}

/** What a catalog folder holds, read back whole. */
export interface CatalogInfo {
  readonly index: LogIndex;
  readonly digest: string;
  readonly pins: readonly string[];
}

const pageLimit = 500;

/** Replaces the catalog in `dir` by a snapshot, or makes it of one, and reads it back. */
export async function installCatalog(dir: string, snapshot: string): Promise<CatalogInfo> {
  // The log that it belongs to is elsewhere, or not made yet: it takes the installation as it is.
  let at: LogIndex = 0;
  const log = { startIndex: () => at, lastIndex: () => at };
  const catalog = await openCatalogStore({ dir, log });
  try {
    const index = await catalog.install(snapshot);
    at = index;
    await catalog.checkpoint();
    await catalog.verify();
    const pins: string[] = [];
    let after: string | null = null;
    do {
      const { value } = await catalog.query('pins.list', { after, limit: pageLimit });
      const page = value as { pins: { cid: string }[]; next: string | null };
      pins.push(...page.pins.map(({ cid }) => cid));
      after = page.next;
    } while (after !== null);
    return { index, digest: await catalog.digest(), pins };
  } finally {
    await catalog.close();
  }
}
