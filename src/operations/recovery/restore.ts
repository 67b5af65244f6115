/**
 * What can be done with a backup file: reading it back whole, and making of it the data folder of
 * the first master of a new cluster. It is built aside and put in place when it has been read back,
 * so there is never half a one that starts. It shares nothing with the old cluster but the state:
 * cluster id, epoch, identity key, network key and authority are new.
 */
import { randomBytes } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { AgentError, systemCode } from '../../base/error.ts';
import { legacyOfBackup } from '../../consensus/new-log.ts';
import { type CarStats, readCar } from '../../content/embedded/car-file.ts';
import { importBlocks } from '../../content/embedded/content-storage.ts';
import { loadIdentity } from '../../mesh/identity.ts';
import { loadNetworkKey } from '../../mesh/network-key.ts';
import { configSchema } from '../../node/config/schema.ts';
import type { MemberFile } from '../../node/datadir/data-folder.ts';
import { openStores } from '../../node/datadir/stores.ts';
import { makeAuthority } from '../../node/trust/bootstrap.ts';
import { type ExtractedBackup, extractBackup } from '../../store/backup-file.ts';
import { createDisk } from '../../store/disk.ts';
import { writeDurably } from '../../system/durable-file.ts';
import { makeFolder } from '../../system/make-folder.ts';
import { withTempFiles } from '../../system/temp-files.ts';
import {
  type CatalogInfo,
  firstMaster,
  fixUpCatalog,
  installCatalog,
  type PinsKept,
  seedLog,
} from './seed-log.ts';

export interface BackupInfo {
  readonly createdAt: string;
  readonly clusterId: string;
  readonly epoch: string;
  readonly epochNumber: number;
  readonly index: number;
  readonly digest: string;
  readonly linearizable: boolean;
  readonly node: string;
  readonly members: number;
  readonly pins: number;
  /** Null: made without blocks. */
  readonly blocks: number | null;
  readonly blockBytes: number;
  readonly pinsWithBlocks: number;
  /** Pins whose blocks are not all in it, the first of them by CID; null: made without blocks. */
  readonly pinsMissing: { readonly count: number; readonly first: readonly string[] } | null;
}

const missingShownMax = 100;

function missingIn({ pins }: CatalogInfo, { roots }: CarStats): readonly string[] {
  const whole = new Set(roots);
  return pins.filter((cid) => !whole.has(cid));
}

function backupInfoOf(
  { header }: ExtractedBackup,
  catalog: CatalogInfo,
  car: CarStats | null,
): BackupInfo {
  const { createdAt, clusterId, epoch, epochNumber, meta, linearizable, node } = header;
  const missing = car && missingIn(catalog, car);
  return {
    createdAt,
    clusterId,
    epoch,
    epochNumber,
    index: meta.index,
    digest: catalog.digest,
    linearizable,
    node: node.name,
    members: meta.configuration.members.length,
    pins: catalog.pins.length,
    blocks: car?.blocks ?? null,
    blockBytes: car?.bytes ?? 0,
    pinsWithBlocks: car?.roots.length ?? 0,
    pinsMissing: missing && { count: missing.length, first: missing.slice(0, missingShownMax) },
  };
}

/** Reads the file back and puts its catalog into `dir`; throws `damaged` naming what is wrong. */
async function unpack(file: string, dir: string, withBlocks = true) {
  const extracted = await extractBackup(file, dir, { withBlocks });
  const catalog = await installCatalog(join(dir, 'catalog'), extracted.catalogPath);
  const { meta } = extracted.header;
  if (catalog.index !== meta.index)
    throw new AgentError(
      'damaged',
      `backup ${file}: its catalog is at entry ${catalog.index}, its header says ${meta.index}`,
    );
  await rm(extracted.catalogPath);
  return { extracted, catalog };
}

/** Beside the backup, where there is room for it; it may lie where nothing can be written. */
async function makeWorkFolder(file: string): Promise<string> {
  const name = '.bellwether-verify-';
  try {
    return await mkdtemp(join(dirname(resolve(file)), name));
  } catch (thrown) {
    if (!['EROFS', 'EACCES', 'EPERM', 'ENOENT'].includes(systemCode(thrown))) throw thrown;
    return mkdtemp(join(tmpdir(), name));
  }
}

export interface ReadBackup {
  readonly facts: BackupInfo;
  /** Pins that it has all blocks of. */
  readonly whole: readonly string[];
  /** All the others; null: made without blocks. */
  readonly missing: readonly string[] | null;
}

/** Reads a backup back as a restore would, and leaves nothing behind. */
export async function readBackup(file: string): Promise<ReadBackup> {
  if (!existsSync(file)) throw new AgentError('not-found', `there is no file ${file}`);
  const dir = await makeWorkFolder(file);
  return withTempFiles(dir, async () => {
    const { extracted, catalog } = await unpack(file, dir);
    const { blocksPath } = extracted;
    const car =
      blocksPath === null
        ? null
        : await readCar(createReadStream(blocksPath), async () => undefined);
    const facts = backupInfoOf(extracted, catalog, car);
    return { facts, whole: car?.roots ?? [], missing: car && missingIn(catalog, car) };
  });
}

export const verifyBackup = async (file: string): Promise<BackupInfo> =>
  (await readBackup(file)).facts;

const nodeFile = 'node.json';
const draftName = '.restoring';
const contentName = 'content';
/** The second one is what a new volume may hold. */
const nothings: readonly string[] = [draftName, 'lost+found'];

/** Where one of these is there is a node, or what is to be repaired. */
const ofNodes = [nodeFile, 'identity.key', 'log', 'catalog', 'change.json'];

/** Or holds what a node left that gave up its key: its blocks are those of the restored pins. */
async function mustBeEmpty(data: string): Promise<void> {
  if (!existsSync(data)) return;
  const found = (await readdir(data)).filter((name) => !nothings.includes(name));
  const isLeft = found.includes('archive') && !found.some((name) => ofNodes.includes(name));
  if (found.length > 0 && !isLeft)
    throw new AgentError(
      'bad-request',
      `${data} is not empty (${found[0]}): a backup is restored into a new folder, or into that ` +
        'of a node that gave up its key (repair --as-new-node --force), with the blocks there',
    );
}

export interface Restored extends BackupInfo {
  readonly data: string;
  readonly name: string;
  readonly newClusterId: string;
  readonly newEpoch: string;
  /** Pins that end later than the backup says: one may have been prolonged since it was made. */
  readonly pinsKept: PinsKept;
}

/** The blocks of the backup into the new folder, each hashed; their pins need no fetching there. */
async function takeBlocks(
  content: string,
  { blocksPath }: ExtractedBackup,
  wallMs: number,
): Promise<CarStats | null> {
  if (blocksPath === null) return null;
  const facts = await importBlocks(content, createReadStream(blocksPath), wallMs);
  await rm(blocksPath);
  return facts;
}

export interface RestoreOptions {
  readonly file: string;
  readonly data: string;
  /** Name of the first master; that of the node that made the backup if not given. */
  readonly name: string | null;
  /** Whether to take the blocks that are in it. @default true */
  readonly withBlocks?: boolean;
  readonly wallMs: number;
}

/** As an agent's configuration would have it, told before all the work. */
function checkName(name: string | null): void {
  const issue = configSchema.shape.nodeId.nullable().safeParse(name).error?.issues[0];
  if (issue) throw new AgentError('bad-request', `name ${name}: ${issue.message}`);
}

export async function restoreBackup(options: RestoreOptions): Promise<Restored> {
  const { file } = options;
  checkName(options.name);
  const data = resolve(options.data);
  if (!existsSync(file)) throw new AgentError('not-found', `there is no file ${file}`);
  await mustBeEmpty(data);
  // A folder that is there may be a mount: it can't be replaced, and the room is inside.
  const dir = existsSync(data) ? join(data, draftName) : `${data}${draftName}`;
  await rm(dir, { recursive: true, force: true });
  makeFolder(dir, 0o700);
  return withTempFiles(dir, () => restoreInto(dir, data, options));
}

/** `node.json` comes last: without it no agent starts on what an interruption left. */
async function putInPlace(dir: string, data: string): Promise<void> {
  const { syncDir } = createDisk();
  if (dirname(dir) !== data) {
    await rename(dir, data);
    return syncDir(dirname(data));
  }
  for (const name of await readdir(dir))
    if (name !== nodeFile) await rename(join(dir, name), join(data, name));
  await syncDir(data);
  await rename(join(dir, nodeFile), join(data, nodeFile));
  await syncDir(data);
}

/** Makes the new folder in `dir` and puts it in the place of `data`. */
async function restoreInto(dir: string, data: string, options: RestoreOptions): Promise<Restored> {
  const { extracted, catalog } = await unpack(options.file, dir, options.withBlocks);
  const { meta, node } = extracted.header;
  const name = options.name ?? node.name;
  // Blocks that are there stay, and those of the backup come to them.
  const own = join(data, contentName);
  const content = existsSync(own) ? own : join(dir, contentName);
  const car = await takeBlocks(content, extracted, options.wallMs);
  const { peerId } = await loadIdentity(dir, { create: true });
  await loadNetworkKey(join(dir, 'network.key'), { create: true });
  const certificate = firstMaster(peerId, name);
  const clusterId = randomBytes(16).toString('hex');
  const epoch = randomBytes(16).toString('hex');
  const first = { peerId, name, zone: certificate.zone, rank: 0, workersMayLead: true };
  await makeAuthority(dir, clusterId, first, Date.now(), meta.index);
  const logDir = join(dir, 'log');
  const legacy = legacyOfBackup(meta, certificate);
  await seedLog(logDir, { clusterId, epoch, certificate, legacy });
  const member: MemberFile = {
    version: 1,
    state: 'member',
    name,
    clusterId,
    epoch,
    epochNumber: 1,
    parentEpoch: null,
    pastEpochs: [],
    certificate,
    bootstrap: false,
  };
  await writeDurably(join(dir, nodeFile), `${JSON.stringify(member, null, 1)}\n`);
  const pinsKept = await finish(dir, member, catalog, options.wallMs);
  await mustBeEmpty(data);
  await putInPlace(dir, data);
  const facts = backupInfoOf(extracted, catalog, car);
  return { ...facts, data, name, newClusterId: clusterId, newEpoch: epoch, pinsKept };
}

/** Opens what was made as an agent would, compares, and makes the old state one to go on from. */
async function finish(
  dir: string,
  member: MemberFile,
  catalog: CatalogInfo,
  wallMs: number,
): Promise<PinsKept> {
  const stores = await openStores({
    catalogDir: join(dir, 'catalog'),
    log: {
      dir: join(dir, 'log'),
      clusterId: member.clusterId,
      epoch: member.epoch,
      identity: member.certificate?.peerId ?? '',
      mustExist: true,
    },
  });
  try {
    const digest = await stores.catalog.digest();
    const index = stores.catalog.appliedIndex();
    if (digest !== catalog.digest || index !== catalog.index)
      throw new AgentError('internal', `${dir} reads back as ${index} ${digest}`);
    if (stores.log.lastIndex() !== index + 1)
      throw new AgentError('internal', `the log in ${dir} ends at ${stores.log.lastIndex()}`);
    // Whoever paused the old cluster did not mean this one: it could let nobody vote.
    return await fixUpCatalog(stores.catalog, { wallMs, endsPause: true });
  } finally {
    await stores.close();
  }
}
