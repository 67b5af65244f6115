/**
 * A new epoch by force, on the data folder of a stopped agent: everything in the log is applied,
 * whether or not a majority ever had it, and a log of a new epoch goes on from there with this node
 * as its only voter. The old log and catalog are archived; until then they stay as they were, so
 * that an interruption leaves the node in its old epoch. All old members stay members, so that they
 * keep names and allocations and can come back by `rejoin`; their messages of the old epoch are
 * refused.
 */
import { existsSync, rmSync } from 'node:fs';
import type { EpochId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { type Legacy, legacyOfLog } from '../../consensus/new-log.ts';
import { archiveName, beginChange, prepared } from '../../node/datadir/atomic-swap.ts';
import {
  type DataFolder,
  type MemberFile,
  openDataFolder,
} from '../../node/datadir/data-folder.ts';
import { openStores, type Stores } from '../../node/datadir/stores.ts';
import { clashFile } from '../../node/trust/identity-clash.ts';
import { type Configuration, stateVersionKnown, stateVersionOf } from '../../wire/configuration.ts';
import type { Certificate } from '../../wire/member.ts';
import { fixUpCatalog, installCatalog, seedLog } from './seed-log.ts';

const batchEntriesMax = 512;

/** Puts everything that the log holds into the catalog. */
async function applyAll(stores: Stores): Promise<void> {
  const { entries } = stores.log.restored;
  const missing = entries.filter(({ index }) => index > stores.catalog.appliedIndex());
  for (let at = 0; at < missing.length; at += batchEntriesMax)
    await stores.catalog.apply(missing.slice(at, at + batchEntriesMax));
}

/** The folder of a stopped node; a mistyped path doesn't become a new folder. */
export function openStopped(path: string): DataFolder {
  if (existsSync(path)) return openDataFolder(path);
  throw new AgentError('not-found', `data folder ${path} does not exist`);
}

export function memberOf(folder: DataFolder): MemberFile {
  const node = folder.node();
  if (node?.state === 'member') return node;
  throw new AgentError('bad-request', `${folder.path} belongs to no member of a cluster`);
}

/**
 * It left its cluster, or its epoch for one that did not let it in: nobody is there, since the id
 * was wrong, or it was forgotten there.
 */
export const isAstray = ({ left = false, pastEpochs, certificate }: MemberFile): boolean =>
  left || (pastEpochs.length > 0 && certificate === null);

export function openOwnStores(
  folder: DataFolder,
  member: MemberFile,
  identity: string,
  catalogDir = folder.catalogDir,
) {
  return openStores({
    catalogDir,
    log: {
      dir: folder.logDir,
      clusterId: member.clusterId,
      epoch: member.epoch,
      identity,
      mustExist: true,
    },
  });
}

/** Refuses before anything changes: what was applied here is never taken back. */
function checkMayLead(
  member: MemberFile,
  configuration: Configuration,
  identity: string,
): Certificate {
  if (stateVersionOf(configuration) > stateVersionKnown)
    throw new AgentError('conflict', 'its log is of a later version than this program');
  const certificate = configuration.members.find(({ peerId }) => peerId === identity);
  if (certificate?.votes === true && certificate.leads) return certificate;
  throw new AgentError('forbidden', `${member.name} may not lead: recover on a master or worker`);
}

/** Answers where the old log is archived. */
export async function forceNewEpoch(
  data: string,
  options: { readonly epoch: EpochId; readonly identity: string; readonly wallMs: number },
): Promise<string> {
  const folder = openDataFolder(data);
  try {
    const member = memberOf(folder);
    const stores = await openOwnStores(folder, member, options.identity);
    let snapshotPath: string;
    let legacy: Legacy;
    let certificate: Certificate;
    try {
      legacy = legacyOfLog(stores.log.restored);
      certificate = checkMayLead(member, legacy.configuration, options.identity);
      snapshotPath = (await stores.catalog.snapshot({ alone: true })).path;
    } finally {
      await stores.close();
    }
    const catalogDir = prepared(folder.path, 'catalog');
    await installCatalog(catalogDir, snapshotPath);
    rmSync(snapshotPath);
    const next = await openOwnStores(folder, member, options.identity, catalogDir);
    try {
      await applyAll(next);
      // Somebody may want the pause: `recover` tells of it before.
      await fixUpCatalog(next.catalog, { wallMs: options.wallMs, endsPause: false });
    } finally {
      await next.close();
    }
    const { epoch } = options;
    const { clusterId } = member;
    await seedLog(prepared(folder.path, 'log'), { clusterId, epoch, certificate, legacy });
    const what = 'new-epoch';
    return beginChange(folder.path, {
      version: 1,
      what,
      archive: archiveName(what, options.wallMs),
      // No copy of this key has voted in the new epoch.
      moves: ['log', 'catalog', clashFile],
      node: {
        ...member,
        epoch,
        epochNumber: member.epochNumber + 1,
        parentEpoch: member.epoch,
        pastEpochs: [...member.pastEpochs, member.epoch],
        certificate,
        bootstrap: false,
      },
    });
  } finally {
    folder.release();
  }
}
