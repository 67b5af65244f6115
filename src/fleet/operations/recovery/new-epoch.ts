/**
 * Forces a new epoch on the data folder of a stopped agent. The whole log is applied, committed or
 * not, and a new log continues from there with this node as its only voter. The old log and catalog
 * stay unchanged until they are archived, so an interruption leaves the node in its old epoch. All
 * old members remain members: they keep their names and allocations and can return with `rejoin`.
 * Their messages from the old epoch are refused.
 */
import { existsSync, rmSync } from 'node:fs';
import type { EpochId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import {
  type Configuration,
  stateVersionKnown,
  stateVersionOf,
} from '#base/wire/cluster/configuration.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { type InheritedState, inheritedFromLog } from '#cluster/consensus/new-log.ts';
import { archiveName, beginChange, prepared } from '#cluster/datadir/atomic-swap.ts';
import { type DataFolder, type MemberFile, openDataFolder } from '#cluster/datadir/data-folder.ts';
import { openStores, type Stores } from '#cluster/datadir/stores.ts';
import { clashFile } from '#cluster/trust/identity-clash.ts';
import { ipnsRewrites } from './name-keys.ts';
import { fixUpCatalog, installCatalog, namesIn, seedLog } from './seed-log.ts';

const batchEntriesMax = 512;

/** Puts everything that the log holds into the catalog. */
async function applyAll(stores: Stores): Promise<void> {
  const { entries } = stores.log.restored;
  const missing = entries.filter(({ index }) => index > stores.catalog.appliedIndex());
  for (let at = 0; at < missing.length; at += batchEntriesMax)
    await stores.catalog.apply(missing.slice(at, at + batchEntriesMax));
}

/** Opens the folder of a stopped node. A mistyped path does not create a new folder. */
export function openStopped(path: string): DataFolder {
  if (existsSync(path)) return openDataFolder(path);
  throw new AgentError('not-found', `data folder ${path} does not exist`);
}

export function memberFileOf(folder: DataFolder): MemberFile {
  const node = folder.node();
  if (node?.state === 'member') return node;
  throw new AgentError('bad-request', `${folder.path} belongs to no member of a cluster`);
}

/**
 * Whether the node left its cluster, or rejoined into an epoch that never admitted it (the id was
 * wrong, or the node was forgotten there).
 */
export const isAstray = ({ left = false, pastEpochs, certificate }: MemberFile): boolean =>
  left || (pastEpochs.length > 0 && certificate === null);

export function openOwnStores(
  folder: Pick<DataFolder, 'logDir' | 'catalogDir'>,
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

/** Refuses before anything changes, because applied entries are never undone. */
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

/** Returns the path of the archive with the old log. */
export async function forceNewEpoch(
  data: string,
  options: { readonly epoch: EpochId; readonly identity: string; readonly wallMs: number },
): Promise<string> {
  const folder = openDataFolder(data);
  try {
    const member = memberFileOf(folder);
    const stores = await openOwnStores(folder, member, options.identity);
    let snapshotPath: string;
    let inherited: InheritedState;
    let certificate: Certificate;
    try {
      inherited = inheritedFromLog(stores.log.restored);
      certificate = checkMayLead(member, inherited.configuration, options.identity);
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
      const rewrites = ipnsRewrites(await namesIn(next.catalog), options.wallMs);
      // Keep a pause, which may be intended. `recover` warns of it beforehand.
      await fixUpCatalog(next.catalog, { wallMs: options.wallMs, endsPause: false, rewrites });
    } finally {
      await next.close();
    }
    const { epoch } = options;
    const { clusterId } = member;
    await seedLog(prepared(folder.path, 'log'), { clusterId, epoch, certificate, inherited });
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
