/**
 * Verifies a backup file, and restores it as the data folder of a new cluster's first master. The
 * folder is built in a temporary location and moved into place after it has been read back, so a
 * partial one can never start. It shares only the state with the old cluster: cluster id, epoch,
 * identity key, network key, ipfs-cluster's secret and CA are new.
 */

import { randomBytes } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { AgentError, systemCode } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { makeFolder } from '#base/system/make-folder.ts';
import { withTempFiles } from '#base/system/temp-files.ts';
import { keyRandomBytes, markedKey } from '#base/wire/trust/key-marks.ts';
import { swarmKeyText } from '#base/wire/trust/network-key.ts';
import type { Suspended } from '#cluster/catalog/pins/suspension.ts';
import type { RowRewrite } from '#cluster/catalog/restore-fixup.ts';
import { configSchema } from '#cluster/config/schema.ts';
import { inheritedFromBackup } from '#cluster/consensus/new-log.ts';
import { type MemberFile, takeLock } from '#cluster/datadir/data-folder.ts';
import { lockFile } from '#cluster/datadir/file-names.ts';
import { type ExtractedBackup, extractBackup } from '#cluster/log/backup-file.ts';
import { createDisk } from '#cluster/log/disk.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { makeAuthority } from '#cluster/trust/bootstrap.ts';
import { importBlocks } from '#content/copies/content-storage.ts';
import { type CarInput, type CarStats, readCar } from '#content/ipld/car-file.ts';
import { backupRowRewrites } from './backup-row.ts';
import {
  entryFor,
  type KeyReport,
  keyReportOf,
  keyRewrites,
  type NeededSecret,
  openKeys,
  type Secrets,
} from './name-keys.ts';
import { openOwnStores } from './new-epoch.ts';
import { type SeedReport, seedReportOf } from './s3-keys.ts';
import {
  type CatalogInfo,
  firstMaster,
  fixUpCatalog,
  installCatalog,
  type PinsKept,
  seedLog,
} from './seed-log.ts';

export { encryptBackup } from '#cluster/log/backup-file.ts';

interface MissingPins {
  readonly count: number;
  /** The first CIDs. */
  readonly first: readonly string[];
  /** The pin's name for each CID of `first`; empty if the pin has none. */
  readonly names: readonly string[];
}

export interface BackupInfo {
  readonly createdAt: string;
  readonly clusterId: string;
  readonly epoch: string;
  readonly epochNumber: number;
  readonly index: number;
  readonly digest: string;
  readonly linearizable: boolean;
  /** Whether the file is encrypted by itself. The catalog in a target is not. */
  readonly encrypted: boolean;
  /** Why it may lack the latest pins that were added through ipfs-cluster. */
  readonly pinsetLack?: string;
  readonly node: string;
  readonly members: number;
  readonly pins: number;
  /** Null: made without blocks. */
  readonly blocks: number | null;
  readonly blockBytes: number;
  readonly pinsWithBlocks: number;
  /** Pins with missing blocks. Null if made without blocks. */
  readonly pinsMissing: MissingPins | null;
  readonly ipnsKeys: KeyReport;
  readonly s3Keys: SeedReport;
}

const missingShownMax = 100;

function missingIn({ pins }: CatalogInfo, { roots }: CarStats): readonly string[] {
  const whole = new Set(roots);
  return pins.filter((cid) => !whole.has(cid));
}

function backupInfoOf(
  { header, keys, isEncrypted }: ExtractedBackup,
  catalog: CatalogInfo,
  car: CarStats | null,
): BackupInfo {
  const { createdAt, clusterId, epoch, epochNumber, meta, linearizable, node } = header;
  const missing = car && missingIn(catalog, car);
  const first = missing?.slice(0, missingShownMax) ?? [];
  const sealed = Object.keys(keys?.sealed ?? {});
  return {
    createdAt,
    clusterId,
    epoch,
    epochNumber,
    index: meta.index,
    digest: catalog.digest,
    linearizable,
    encrypted: isEncrypted,
    ...(header.pinsetLack !== undefined && { pinsetLack: header.pinsetLack }),
    node: node.name,
    members: meta.configuration.members.length,
    pins: catalog.pins.length,
    blocks: car?.blocks ?? null,
    blockBytes: car?.bytes ?? 0,
    // The CAR's roots also include the packs of search results, which are no user's pins.
    pinsWithBlocks: missing === null ? 0 : catalog.pins.length - missing.length,
    pinsMissing: missing && { count: missing.length, first, names: first.map(catalog.nameOfPin) },
    ipnsKeys: keyReportOf(catalog.names, sealed),
    s3Keys: seedReportOf(catalog.neededSeed, sealed),
  };
}

/** Reads the file back and puts its catalog into `dir`; throws `damaged` naming what is wrong. */
async function unpack(
  file: string,
  dir: string,
  how: Pick<RestoreOptions, 'withBlocks' | 'passphrase'>,
) {
  const extracted = await extractBackup(file, dir, how);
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

const secretsIn = async ({ keys }: ExtractedBackup, passphrase?: Uint8Array): Promise<Secrets> =>
  keys === null || passphrase === undefined ? new Map() : openKeys(keys, passphrase);

/** Creates a work folder beside the backup, or in the temp folder if that location is read-only. */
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
  /** Pins whose blocks are all in the backup. */
  readonly whole: readonly string[];
  /** Pins whose blocks are not all in the backup; null: made without blocks. */
  readonly missing: readonly string[] | null;
}

/** Reads a backup back as a restore would, and leaves nothing behind. */
export async function readBackup(file: string, passphrase?: Uint8Array): Promise<ReadBackup> {
  if (!existsSync(file)) throw new AgentError('not-found', `there is no file ${file}`);
  const dir = await makeWorkFolder(file);
  return withTempFiles(dir, async () => {
    const { extracted, catalog } = await unpack(file, dir, { withBlocks: false, passphrase });
    await secretsIn(extracted, passphrase);
    // A second copy of the blocks might not fit beside the file.
    const car = extracted.end.blocks && (await readCar(extracted.blocks(), async () => undefined));
    const facts = backupInfoOf(extracted, catalog, car);
    return { facts, whole: car?.roots ?? [], missing: car && missingIn(catalog, car) };
  });
}

export const verifyBackup = async (file: string, passphrase?: Uint8Array): Promise<BackupInfo> =>
  (await readBackup(file, passphrase)).facts;

const nodeFile = 'node.json';
const draftName = '.restoring';
const contentName = 'content';
/** Entries that an empty folder may have. A new volume may contain `lost+found`. */
const nothings: readonly string[] = [draftName, lockFile, 'lost+found'];

/** Any of these means that the folder holds a node, or something to repair. */
const ofNodes = [nodeFile, 'identity.key', 'log', 'catalog', 'change.json'];

/** Also accepts the folder of a node that gave up its key, whose blocks serve the restored pins. */
async function mustBeEmpty(data: string): Promise<void> {
  if (!existsSync(data)) return;
  const found = (await readdir(data)).filter((name) => !nothings.includes(name));
  const isLeft = found.includes('archive') && !found.some((name) => ofNodes.includes(name));
  if (found.length > 0 && !isLeft)
    throw new AgentError(
      'bad-request',
      `${data} is not empty (${found[0]}): to bring content back into a running cluster, add ` +
        '--only. A whole restore needs a new folder, or that of a node that gave up its key ' +
        '(repair --as-new-node --force), with the blocks there',
    );
}

export interface Restored extends BackupInfo {
  readonly data: string;
  readonly name: string;
  readonly newClusterId: string;
  readonly newEpoch: string;
  /** Pins whose expiry was postponed, because they may have been extended after the backup. */
  readonly pinsKept: PinsKept;
  /** The IPNS keys that the new cluster has. `ipnsKeys` tells which the backup has. */
  readonly ipnsKeysRestored: KeyReport;
  readonly s3KeysRestored: SeedReport;
  readonly suspended: readonly Suspended[];
  /** What its public gateways serve, as read back after the suspension. */
  readonly public: { readonly names: readonly string[]; readonly pins: readonly string[] };
  /** The nodes of the old cluster that rules name, and the number of pins with those rules. */
  readonly absentInRules: { readonly pins: number; readonly nodes: readonly string[] };
}

/** Verifies and imports the backup's blocks, so that their pins need no fetching. */
async function takeBlocks(
  content: string,
  { blocksPath, catalogPath }: ExtractedBackup,
  { otherBlocks, wallMs }: RestoreOptions,
): Promise<CarStats | null> {
  const how = { isDraft: dirname(content) === dirname(catalogPath) };
  if (blocksPath === null) {
    const car = await otherBlocks?.(await freeBytesOf(dirname(catalogPath)));
    return car ? importBlocks(content, car, wallMs, how) : null;
  }
  const facts = await importBlocks(content, createReadStream(blocksPath), wallMs, how);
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
  /** Gives a CAR for a file that has no blocks, or null, as when they would not fit. */
  readonly otherBlocks?: ((freeBytes: number) => Promise<CarInput | null>) | undefined;
  /** Gives those that it can of the secrets that the file lacks. */
  readonly otherSecrets?: ((lacking: readonly NeededSecret[]) => Promise<Secrets>) | undefined;
  /** Opens an encrypted file. Without it, the IPNS keys and the S3 keys are left out. */
  readonly passphrase?: Uint8Array | undefined;
  readonly wallMs: number;
}

/** Validates the name as the agent's configuration would, before the long work begins. */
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
  // An existing folder may be a mount point: it can't be replaced, and the free space is inside.
  const isThere = existsSync(data);
  const dir = isThere ? join(data, draftName) : `${data}${draftName}`;
  makeFolder(dir, 0o700);
  const isLockNew = !existsSync(join(data, lockFile));
  // A draft that becomes the data folder takes its lock along.
  using _lock = takeLock(isThere ? data : dir);
  for (const name of await readdir(dir))
    if (isThere || name !== lockFile) await rm(join(dir, name), { recursive: true });
  try {
    return await withTempFiles(dir, () => restoreInto(dir, data, options));
  } catch (thrown) {
    if (isThere && isLockNew) await rm(join(data, lockFile), { force: true });
    throw thrown;
  }
}

/** Moves `node.json` last, so that no agent starts on an interrupted restore. */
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

async function secretsFor(
  extracted: ExtractedBackup,
  { names, neededSeed }: CatalogInfo,
  { passphrase, otherSecrets }: RestoreOptions,
): Promise<Secrets> {
  const own = await secretsIn(extracted, passphrase);
  const lacking = [
    ...names.flatMap(({ name, settings: { ipns } }) => (ipns ? { id: ipns.id, name } : [])),
    ...(neededSeed === null ? [] : [{ id: neededSeed, name: null }]),
  ].filter((needed) => entryFor(own, needed) === null);
  if (lacking.length === 0 || otherSecrets === undefined) return own;
  return new Map([...own, ...(await otherSecrets(lacking))]);
}

/** Builds the new folder in `dir` and moves it to `data`. */
async function restoreInto(dir: string, data: string, options: RestoreOptions): Promise<Restored> {
  const { extracted, catalog } = await unpack(options.file, dir, options);
  const { meta, node } = extracted.header;
  const name = options.name ?? node.name;
  // A wrong passphrase must fail before anything is written outside of `dir`.
  const secrets = await secretsFor(extracted, catalog, options);
  // Existing blocks stay, and the backup's blocks are added to them.
  const own = join(data, contentName);
  const content = existsSync(own) ? own : join(dir, contentName);
  const car = await takeBlocks(content, extracted, options);
  const { peerId } = await loadIdentity(dir, { create: true });
  // Every machine that was ever removed knows the secret of ipfs-cluster that the catalog has.
  const random = randomBytes(keyRandomBytes).toString('hex');
  const networkKey = markedKey(random, { changesSecret: true, after: null });
  await writeDurably(join(dir, 'network.key'), swarmKeyText(networkKey));
  const certificate = firstMaster(peerId, name);
  const clusterId = randomBytes(16).toString('hex');
  const epoch = randomBytes(16).toString('hex');
  const first = { peerId, name, zone: certificate.zone, rank: 0, workersMayLead: true };
  const { pair } = await makeAuthority(dir, clusterId, first, Date.now(), meta.index);
  const logDir = join(dir, 'log');
  const inherited = inheritedFromBackup(meta, certificate);
  await seedLog(logDir, { clusterId, epoch, certificate, inherited });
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
  const rewrites = keyRewrites(catalog.names, secrets, pair, options.wallMs);
  const fixed = await finish(dir, member, catalog, { wallMs: options.wallMs, rewrites });
  await mustBeEmpty(data);
  await putInPlace(dir, data);
  const facts = backupInfoOf(extracted, catalog, car);
  return {
    ...facts,
    data,
    name,
    newClusterId: clusterId,
    newEpoch: epoch,
    ...fixed,
    ipnsKeysRestored: keyReportOf(catalog.names, secrets.keys()),
    s3KeysRestored: seedReportOf(catalog.neededSeed, [...secrets.keys()]),
  };
}

/** Opens the result as an agent would, compares it with the backup, and fixes up the catalog. */
async function finish(
  dir: string,
  member: MemberFile,
  catalog: CatalogInfo,
  how: { readonly wallMs: number; readonly rewrites: readonly RowRewrite[] },
): Promise<Pick<Restored, 'pinsKept' | 'absentInRules' | 'suspended' | 'public'>> {
  const folder = { catalogDir: join(dir, 'catalog'), logDir: join(dir, 'log') };
  const stores = await openOwnStores(folder, member, member.certificate?.peerId ?? '');
  try {
    const digest = await stores.catalog.digest();
    const index = stores.catalog.appliedIndex();
    if (digest !== catalog.digest || index !== catalog.index)
      throw new AgentError('internal', `${dir} reads back as ${index} ${digest}`);
    if (stores.log.lastIndex() !== index + 1)
      throw new AgentError('internal', `the log in ${dir} ends at ${stores.log.lastIndex()}`);
    const rewrites = [...how.rewrites, ...(await backupRowRewrites(stores.catalog, how.wallMs))];
    // A pause was meant for the old cluster. Here it would keep every new node from voting.
    const fixup = { ...how, rewrites, endsPause: true, suspends: true };
    const pinsKept = await fixUpCatalog(stores.catalog, fixup);
    const absent = await stores.catalog.query('placements.absent', { members: [member.name] });
    const suspended = await stores.catalog.query('suspended.list', { wallMs: how.wallMs });
    const { names, pins } = (await stores.catalog.query('public.list', {})).value;
    return {
      pinsKept,
      absentInRules: absent.value,
      suspended: suspended.value,
      public: { names: names.map(({ name }) => name), pins: pins.map(({ cid }) => cid) },
    };
  } finally {
    await stores.close();
  }
}
