/**
 * `repair`: finds what is damaged in the data folder of a stopped agent, and does what is safe for
 * that damage. The catalog is derived, so it can be rebuilt from the log or from another member's
 * backup. The log holds this node's vote. Without it the node must never vote under its old key, so
 * it can only return as a new node, keeping its blocks. The same goes for a node that has left or
 * was not admitted after a `rejoin`, and, with `--force`, for one that is to join another cluster,
 * as after a restore.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { LogIndex } from '#base/brand.ts';
import { AgentError, asAgentError, systemCode } from '#base/error.ts';
import { archiveName, beginChange, prepared } from '#cluster/datadir/atomic-swap.ts';
import type { DataFolder, MemberFile } from '#cluster/datadir/data-folder.ts';
import type { LogStore } from '#cluster/log/api.ts';
import { type BackupHeader, extractBackup } from '#cluster/log/backup-file.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { openLogStore } from '#cluster/log/log-store.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { secretFile } from '#cluster/trust/credentials.ts';
import { clashFile, readClashMark } from '#cluster/trust/identity-clash.ts';
import { isAstray, memberFileOf, openStopped } from './new-epoch.ts';
import { installCatalog } from './seed-log.ts';

export interface RepairOptions {
  readonly data: string;
  /** A backup of another member of this cluster and epoch. */
  readonly from: string | null;
  /** Opens that file, if it is encrypted. */
  readonly passphrase?: Uint8Array | undefined;
  /** Whether the node may give up its key. */
  readonly asNewNode: boolean;
  /** With `asNewNode`: give up the key even if that is not necessary. */
  readonly force?: boolean;
  readonly wallMs: number;
}

export interface Repaired {
  readonly name: string;
  /** A description of the damage; null if there is none. */
  readonly damage: string | null;
  readonly done: 'nothing' | 'catalog-from-log' | 'catalog-from-backup' | 'new-node';
  readonly archive: string | null;
  /** What the operator has to do next. */
  readonly next: string;
}

/** Returns the message of a `damaged` error, and rethrows any other. */
function damageOf(thrown: unknown): string {
  const error = asAgentError(thrown);
  // A read error counts as damage too.
  if (error.code !== 'damaged' && systemCode(error.cause) !== 'EIO') throw thrown;
  return error.message;
}

async function openOwnLog(folder: DataFolder, member: MemberFile): Promise<LogStore> {
  const { peerId } = await loadIdentity(folder.path, { create: false });
  return openLogStore({
    dir: folder.logDir,
    clusterId: member.clusterId,
    epoch: member.epoch,
    identity: peerId,
    mustExist: true,
  });
}

async function catalogDamage(folder: DataFolder, log: LogStore): Promise<string | null> {
  try {
    const catalog = await openCatalogStore({ dir: folder.catalogDir, log });
    try {
      await catalog.verify();
      return null;
    } finally {
      await catalog.close();
    }
  } catch (thrown) {
    return damageOf(thrown);
  }
}

/** Describes entries that the catalog has applied and the log has lost; null if none are known. */
async function lostFromLog(folder: DataFolder, log: LogStore): Promise<string | null> {
  // Pass the true start, or the catalog would roll back a snapshot that the log seems to lack.
  const endless = {
    startIndex: () => log.startIndex(),
    lastIndex: () => Number.MAX_SAFE_INTEGER,
  };
  try {
    const catalog = await openCatalogStore({ dir: folder.catalogDir, log: endless });
    const [applied, last] = [catalog.appliedIndex(), log.lastIndex()];
    await catalog.close();
    if (applied <= last) return null;
    return `the log ends at entry ${last}, but entry ${applied} was applied: it has lost the rest`;
  } catch (thrown) {
    damageOf(thrown);
    return null;
  }
}

/** The key and everything issued to it or dependent on it. The blocks stay. */
const asNewFiles = [
  'identity.key',
  'certificate.jwt',
  'authority.json',
  secretFile,
  'incarnation',
  'authority.next.key',
  'network-keys.json',
  's3.seed',
  'log',
  'catalog',
  'incoming',
  clashFile,
];

/** Makes the folder a new node if `--as-new-node` allows it, and throws otherwise. */
function giveUpKey(folder: DataFolder, options: RepairOptions, damage: string): Repaired {
  const { name } = memberFileOf(folder);
  if (options.asNewNode) return becomeNew(folder, options, damage);
  throw new AgentError(
    'damaged',
    `${damage}. The log holds this node's vote, so ${name} can't come back under its ` +
      'key. With --as-new-node key, log and catalog are archived and the blocks kept; ' +
      `then forget ${name} in the cluster and join it again`,
  );
}

function becomeNew(folder: DataFolder, options: RepairOptions, damage: string | null): Repaired {
  const { name, left = false } = memberFileOf(folder);
  const what = 'as-new-node';
  const moves = asNewFiles.filter((file) => existsSync(join(folder.path, file)));
  const archive = beginChange(folder.path, {
    version: 1,
    what,
    archive: archiveName(what, options.wallMs),
    moves,
    node: null,
  });
  const way = [`join with a new token: bellwether join TOKEN --name ${name} --data ${folder.path}`];
  if (!left) way.unshift(`forget ${name} where it is still a member`);
  if (!left && moves.includes(secretFile)) way.unshift(anotherMaster(archive));
  return { name, damage, done: 'new-node', archive, next: way.join(', then ') };
}

/** Only a master can create a token. The last master's CA key is intact even if its log is not. */
const anotherMaster = (archive: string): string =>
  `if the cluster has no other master, copy ${join(archive, secretFile)} into the data folder of ` +
  'a worker, restart its agent and run there: bellwether role set ITS-NAME master';

/** The log's hash at `index`, if it reaches there. */
function hashAt({ restored }: LogStore, index: LogIndex): string | null {
  if (restored.snapshot?.index === index) return restored.snapshot.hash;
  return restored.entries.find((entry) => entry.index === index)?.hash ?? null;
}

/** Refuses a backup that this node's log can't continue from. */
function checkFits(header: BackupHeader, member: MemberFile, log: LogStore): void {
  const { clusterId, epoch, meta } = header;
  if (clusterId !== member.clusterId)
    throw new AgentError('cluster-mismatch', `the backup is of cluster ${clusterId}`);
  if (epoch !== member.epoch)
    throw new AgentError('epoch-mismatch', `the backup is of epoch ${epoch}, not ${member.epoch}`);
  if (meta.index < log.startIndex())
    throw new AgentError(
      'conflict',
      `the backup is at entry ${meta.index}, this log starts after ${log.startIndex()}: ` +
        'take a newer one',
    );
  const own = hashAt(log, meta.index);
  if (meta.index <= log.lastIndex() && own !== meta.hash)
    throw new AgentError(
      'damaged',
      `entry ${meta.index} has hash ${own} in this log and ${meta.hash} in the backup`,
    );
}

async function prepareFromBackup(
  folder: DataFolder,
  log: LogStore,
  file: string,
  passphrase?: Uint8Array,
): Promise<void> {
  const work = prepared(folder.path, 'repair');
  await mkdir(work, { mode: 0o700 });
  try {
    const { header, catalogPath } = await extractBackup(file, work, {
      withBlocks: false,
      passphrase,
    });
    checkFits(header, memberFileOf(folder), log);
    await installCatalog(prepared(folder.path, 'catalog'), catalogPath);
    // The backup is ahead of this log and replaces it, as a leader's snapshot would. The vote and
    // the lease stay unchanged.
    if (header.meta.index > log.lastIndex()) {
      const installSnapshot = { meta: header.meta, ref: file };
      await log.persist([{ id: 1, hardState: null, cutBackTo: null, append: [], installSnapshot }]);
    }
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

type Verdict = Pick<Repaired, 'damage' | 'done'>;

/** Verifies the catalog, and prepares a replacement if it is damaged. */
async function checkCatalog(
  folder: DataFolder,
  log: LogStore,
  { from, passphrase }: RepairOptions,
): Promise<Verdict> {
  const damage = await catalogDamage(folder, log);
  if (damage === null) return { damage, done: 'nothing' };
  if (log.startIndex() === 0) return { damage, done: 'catalog-from-log' };
  if (from === null)
    throw new AgentError(
      'damaged',
      `${damage}. The log was cut after entry ${log.startIndex()}, so the catalog can't ` +
        'be rebuilt from it alone: take a backup from another member (`bellwether backup ' +
        'FILE --catalog-only --url URL`) and give it with --from FILE',
    );
  await prepareFromBackup(folder, log, from, passphrase);
  return { damage, done: 'catalog-from-backup' };
}

function nextOf({ name, left }: MemberFile, { asNewNode }: RepairOptions): string {
  if (left) return `to join a cluster with the blocks of ${name}, repeat this with --as-new-node`;
  const start = `start the agent of ${name}`;
  if (!asNewNode) return start;
  return (
    `${start}. It keeps its key: --as-new-node is for a damaged log, and for a node ` +
    'that has left its cluster (`leave`) or was not admitted after a `rejoin`. To take ' +
    'its blocks into another cluster, repeat this with --force as well'
  );
}

export async function repair(options: RepairOptions): Promise<Repaired> {
  const folder = openStopped(options.data);
  try {
    const member = memberFileOf(folder);
    const { name } = member;
    const clash = readClashMark(folder.path);
    if (clash !== null) {
      const where = clash.address === null ? '' : `, seen at ${clash.address}`;
      const text = `another machine ran with the key of ${name} on ${clash.at}${where}`;
      return giveUpKey(folder, options, text);
    }
    let log: LogStore;
    try {
      log = await openOwnLog(folder, member);
    } catch (thrown) {
      return giveUpKey(folder, options, damageOf(thrown));
    }
    if (options.asNewNode && (options.force || isAstray(member))) {
      await log.close();
      return becomeNew(folder, options, null);
    }
    const lost = await lostFromLog(folder, log);
    if (lost !== null) {
      await log.close();
      return giveUpKey(folder, options, lost);
    }
    let verdict: Verdict;
    try {
      verdict = await checkCatalog(folder, log, options);
    } finally {
      await log.close();
    }
    const next = nextOf(member, options);
    if (verdict.done === 'nothing') return { name, ...verdict, archive: null, next };
    const what = 'repair';
    const archive = beginChange(folder.path, {
      version: 1,
      what,
      archive: archiveName(what, options.wallMs),
      moves: ['catalog'],
      node: member,
    });
    return { name, ...verdict, archive, next };
  } finally {
    folder.release();
  }
}
