/**
 * `restore --from TARGET --only WHAT` brings a name, a path in one, or a CID back into the running
 * cluster. A name gets a new version, and an existing pin stays as it is.
 */
import type { CID } from 'multiformats/cid';
import { AgentError, errorText } from '../../base/error.ts';
import type { Client } from '../../client/index.ts';
import { cidReferenceOf } from '../../content/formats/cid-reference.ts';
import { cidText, parseCid } from '../../content/formats/cid-text.ts';
import { nameReferenceOf } from '../../content/formats/name-reference.ts';
import { resolvePath } from '../../content/formats/resolve-path.ts';
import { pathInside } from '../../content/formats/tar-folder.ts';
import { secretsOf } from '../../operations/backups/snapshot-keys.ts';
import {
  type Listed,
  type ListedName,
  readList,
  type Snapshot,
} from '../../operations/backups/snapshots.ts';
import { type StoredDags, withStoredDags } from '../../operations/backups/stored-dags.ts';
import { temporaryName } from '../../wire/reserved-keys.ts';
import { nullIfMissing } from '../client/failure.ts';
import { type Outcome, withClient } from '../connection.ts';
import type { Io } from '../io.ts';
import type { Options } from './file-backup.ts';
import { candidatesOf, snapshotText, type Unlocked, withRepository } from './target-options.ts';
import { type SendCar, uploadDags } from './upload-dags.ts';

interface Wanted {
  readonly text: string;
  /** A name or a CID, as the list has it. */
  readonly type: Listed['type'];
  readonly id: string;
  readonly path: readonly string[];
}

/** What is wanted, in a snapshot that has it. */
interface Found extends Unlocked {
  readonly client: Client;
  readonly snapshot: Snapshot;
  readonly root: CID;
  readonly upload: <T>(send: SendCar<T>) => Promise<T>;
}

interface Restored {
  readonly cid: string;
  /** Of the name. */
  readonly version?: number;
  readonly notes: readonly string[];
  readonly lacks?: string;
}

function wantedOf(text: string): Wanted {
  const namesIn = (path: string): string[] =>
    pathInside(path.replace(/^\/+/, ''), 'path')?.split('/') ?? [];
  const reference = nameReferenceOf(text);
  if (reference !== null)
    return { text, type: 'name', id: reference.name, path: namesIn(reference.path) };
  const { cid, names } = cidReferenceOf(text);
  return { text, type: 'pin', id: cid, path: namesIn(names.join('/')) };
}

/** Stores the content. Resolves with true if its only pin is one that lasts a day. */
async function supply({ client, upload, root }: Found, on: readonly string[]): Promise<boolean> {
  const { cids } = await upload((car) => client.supplyBackupContent({ ...car, on }));
  if (cids.length > 0) return true;
  // An interrupted restore leaves such a pin.
  const { name, expiresAt } = await client.getPin({ cid: cidText(root) });
  return name === temporaryName && expiresAt !== null;
}

async function restorePin(
  found: Found,
  listed: Listed | undefined,
  wanted: Wanted,
): Promise<Restored> {
  const { client, root } = found;
  const cid = cidText(root);
  const { min, max, on = [] } = listed ?? {};
  const isOwn = listed?.type === 'pin' && wanted.path.length === 0;
  const fields = isOwn
    ? { name: listed.name, labels: listed.labels }
    : { name: wanted.path.at(-1) ?? 'restored' };
  const isNew = await supply(found, on);
  const expires = !isNew && (await client.getPin({ cid })).expiresAt !== null;
  if (isNew) await client.putPin({ cid, body: { ...fields, min, max, expiresAt: null } });
  else await client.retryPins({ cid });
  const state = expires ? 'was pinned already, and still expires' : 'was pinned already';
  return { cid, notes: [isNew ? `is pinned as ${cid}` : `${state}; it has a copy now`] };
}

async function restorePath(found: Found, listed: ListedName, { path }: Wanted): Promise<Restored> {
  const { client, root } = found;
  const { name } = listed;
  const isNew = await supply(found, listed.on);
  const changes = [{ type: 'put', path: path.join('/'), source: root.toString() }] as const;
  const { cid, version, moved } = await client.editNameFiles({
    name,
    confirmPublic: true,
    body: { changes },
  });
  // The name has the blocks now. If this fails, the pin expires by itself.
  if (isNew)
    await Promise.allSettled([client.deletePin({ cid: cidText(root), confirmMany: true })]);
  return { cid, version, notes: [moved ? `is in version ${version} of @${name}` : 'is unchanged'] };
}

/** A name takes a rule only from the pin that it is made for. */
async function makeName(found: Found, { name, cid, keep, min, max, on }: ListedName) {
  const { client, upload } = found;
  if (on.length === 0)
    return upload((car) =>
      client.addNameContent({ name, ...car, keep, min, max, expectedVersion: 0 }),
    );
  const isNew = await supply(found, on);
  if (isNew) await client.putPin({ cid, body: { name, min, max, expiresAt: null } });
  const made = await client.putName({ name, expectedVersion: 0, body: { cid, keep } });
  // This leaves the pin to the name.
  if (isNew) await client.deletePin({ cid });
  return made;
}

async function restoreKey(found: Found, { name, ipns }: ListedName): Promise<void> {
  const { repository, snapshot, workspace, passphrase, client } = found;
  const secrets = await secretsOf(repository, snapshot, { folder: workspace.folder, passphrase });
  const secret = secrets.get(ipns ?? '');
  if (secret === undefined) throw new AgentError('not-found', 'the snapshot does not have it');
  await client.importNameKey({ name, body: { secret: Buffer.from(secret).toString('base64') } });
}

async function restoreName(found: Found, listed: ListedName): Promise<Restored> {
  const { client, upload } = found;
  const { name, cid, ipns } = listed;
  const now = await client.getName({ name, consistency: 'linearizable' }).catch(nullIfMissing);
  if (now !== null) {
    const keep = now.keep < 2 && now.cid !== cid ? 2 : undefined;
    const { version, moved } = await upload((car) => client.addNameContent({ name, ...car, keep }));
    const back = `is version ${version}; 'bellwether name rollback ${name}' undoes that`;
    const raised =
      keep === undefined ? [] : ['now keeps 2 versions, so that the replaced one stays'];
    return { cid, version, notes: [moved ? back : 'is unchanged', ...raised] };
  }
  const { version } = await makeName(found, listed);
  const notes = [`is back, as version ${version}`];
  if (listed.public)
    notes.push(`was public, and is private until 'bellwether name set ${name} ${cid} --public'`);
  if (ipns === null) return { cid, version, notes };
  return restoreKey(found, listed).then(
    () => ({ cid, version, notes: [...notes, `has the key of /ipns/${ipns} again`] }),
    (thrown: unknown) => ({
      cid,
      version,
      notes,
      lacks: `the IPNS key of @${name} is not restored: ${errorText(thrown)}`,
    }),
  );
}

async function entryOf(
  { repository }: Unlocked,
  snapshot: Snapshot,
  { type, id }: Wanted,
): Promise<Listed | undefined> {
  for await (const entry of readList(repository, snapshot)) {
    if (entry.type === type && (type === 'name' ? entry.name : entry.cid) === id) return entry;
    if (type === 'name' && entry.type === 'pin') break;
  }
  return undefined;
}

/** null if the snapshot does not have it. */
async function rootIn(dags: StoredDags, top: CID, { path }: Wanted): Promise<CID | null> {
  return resolvePath(top, path, dags.load).catch((thrown: unknown) => {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  });
}

async function restoreOne(
  unlocked: Unlocked,
  client: Client,
  wanted: Wanted,
  { options, io }: { options: Options; io: Io },
) {
  const { repository, workspace } = unlocked;

  const restoreFrom = (snapshot: Snapshot, listed: Listed | undefined) =>
    withStoredDags(repository, snapshot, workspace, async (dags) => {
      const top = parseCid(listed?.cid ?? wanted.id, 'cid');
      const root = listed !== undefined || dags.has(top) ? await rootIn(dags, top, wanted) : null;
      if (root === null) return null;
      const upload: Found['upload'] = (send) =>
        uploadDags(dags, { roots: [root.toV1()], shown: wanted.text }, io, send);
      const found = { ...unlocked, client, snapshot, root, upload };
      const restored = await (listed?.type !== 'name'
        ? restorePin(found, listed, wanted)
        : wanted.path.length === 0
          ? restoreName(found, listed)
          : restorePath(found, listed, wanted));
      return { only: wanted.text, snapshot, ...restored };
    });

  // A CID that is no pin may still be a file or folder inside one.
  const newestOfGenerations = new Map<number, Snapshot>();
  for await (const snapshot of candidatesOf(repository, options, io)) {
    const { number } = snapshot.generation;
    if (wanted.type === 'pin' && !newestOfGenerations.has(number))
      newestOfGenerations.set(number, snapshot);
    const listed = await entryOf(unlocked, snapshot, wanted);
    const restored = listed && (await restoreFrom(snapshot, listed));
    if (restored) return restored;
  }
  for (const snapshot of newestOfGenerations.values()) {
    const restored = await restoreFrom(snapshot, undefined);
    if (restored) return restored;
  }
  const where = options.snapshot
    ? `snapshot ${options.snapshot} does not have`
    : `no snapshot in ${repository.target.shown} has`;
  throw new AgentError('not-found', `${where} ${wanted.text}`);
}

export function restoreOnly(options: Options, io: Io): Promise<Outcome> {
  const all = (options.only as string[]).map(wantedOf);
  return withRepository(options, io, (unlocked) =>
    withClient(options, io, async (client) => {
      const restored = [];
      const lacking: string[] = [];
      for (const wanted of all) {
        const { snapshot, notes, lacks, ...one } = await restoreOne(unlocked, client, wanted, {
          options,
          io,
        });
        // What is done is shown at once, since a later one may fail.
        if (!options.json)
          io.out(`${one.only} from ${snapshotText(snapshot)} ${notes.join(`\n${one.only} `)}\n`);
        restored.push({ ...one, snapshot: snapshot.manifest.id });
        if (lacks !== undefined) lacking.push(lacks);
      }
      return { value: { restored }, text: '', lacks: lacking.join('; ') || null };
    }),
  );
}
