/**
 * Brings a name, or a path in one, back from a snapshot. A name that exists gets a new version and
 * keeps its settings. A deleted one is made with those that it had, but private.
 */

import { ClientError, type Name, type NameWritten } from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { nullIfLost } from '#files/backup/repository.ts';
import { namesOf } from '#files/backup/saved-states.ts';
import { listOfCatalog } from '#files/backup/snapshot-files.ts';
import { findSecrets } from '#files/backup/snapshot-keys.ts';
import type { ListedName, Snapshot } from '#files/backup/snapshots.ts';
import { nullIfMissing } from '../client/failure.ts';
import { isConfirmed } from '../prompt.ts';
import {
  atPath,
  lacksCopy,
  type Restored,
  type RestoreSource,
  supply,
  topOf,
  uploadFound,
} from './found-content.ts';
import { restoreCommand } from './shortfall-text.ts';
import { snapshotText } from './target-options.ts';

export const unchanged = 'is unchanged';

export interface WantedOfName {
  readonly path: readonly string[];
  /** The newest with the name, whose settings it gets. */
  readonly settingsFrom: Snapshot;
  /** Whether all of it was public, or may become so without a question. */
  readonly mayPublish: boolean;
}

type Site = NonNullable<ListedName['site']>;

/** If a list of release 0.5 has lost its catalog, the name shows as little as it can. */
async function siteOf(
  { contents }: RestoreSource,
  { name, site }: ListedName,
  snapshot: Snapshot,
): Promise<Site> {
  if (site !== undefined) return site;
  const names = await namesOf(listOfCatalog(contents, snapshot, null)).catch(nullIfLost);
  const closed = { listing: false, domains: [], previousFilesMs: 0, follows: null };
  return names?.find((one) => one.name === name)?.site ?? closed;
}

/** A name takes a rule only from the pin that it is made for, and no limits with an upload. */
async function makeName(
  found: RestoreSource,
  listed: ListedName,
  { listing, previousFilesMs }: Site,
): Promise<NameWritten> {
  const { client } = found;
  const { name, keep, keepForMs, quotaBytes, min, max, on } = listed;
  const settings = { keep, listing, previousFilesMs };
  if (on.length === 0 && keepForMs === null && quotaBytes === null)
    return uploadFound(found, (car) =>
      client.addNameContent({ name, ...car, ...settings, min, max, expectedVersion: 0 }),
    );
  const cid = topOf(found);
  const isNew = await supply(found, on);
  if (isNew) await client.putPin({ cid, body: { name, min, max, expiresAt: null } });
  const put = (expectedVersion: number, quota: number | null): Promise<NameWritten> =>
    client.putName({
      name,
      expectedVersion,
      body: { cid, ...settings, keepForMs, quotaBytes: quota },
    });
  const made = await put(0, quotaBytes).catch(async (thrown: unknown) => {
    if (!(thrown instanceof ClientError) || thrown.code !== 'too-large') throw thrown;
    // The name was over its quota. Restore its content first, and set the quota afterwards.
    return put((await put(0, null)).version, quotaBytes);
  });
  // This leaves the pin to the name.
  if (isNew) await client.deletePin({ cid });
  return made;
}

async function bringBack(
  found: RestoreSource,
  listed: ListedName,
  { settingsFrom }: WantedOfName,
): Promise<Restored> {
  const site = await siteOf(found, listed, settingsFrom);
  const { name, cid, version } = await makeName(found, listed, site);
  const notes = [`is back, as version ${version}`];
  // Another name may have one of them by now, which must not fail the restore.
  const domains = site.domains.map((domain) => ` --domain ${domain}`).join('');
  const set = `bellwether name set ${name} ${cid}`;
  if (listed.public && !listed.policy?.madePublic)
    notes.push(`was public, and is private until '${set} --public${domains}'`);
  else if (domains !== '') notes.push(`has no domain until '${set}${domains}'`);
  if (site.follows !== null)
    notes.push(`follows nothing until 'bellwether name follow ${name} ${site.follows}'`);
  if (listed.policy) notes.push('had a bucket policy, which you must set again');
  if (listed.hasCors) notes.push('had CORS rules, which you must set again');
  return { cid, version, notes };
}

async function addVersion(found: RestoreSource, now: Name): Promise<Restored> {
  const { name } = now;
  const keep = now.keep < 2 && now.cid !== topOf(found) ? 2 : undefined;
  const { cid, version, moved } = await uploadFound(found, (car) =>
    found.client.addNameContent({ name, ...car, keep }),
  );
  const back = `is version ${version}; 'bellwether name rollback ${name}' undoes that`;
  const raised = keep === undefined ? [] : ['now keeps 2 versions, so that the replaced one stays'];
  const later = `has only the snapshot's files now; later ones are in version ${now.version}`;
  const told = (await lacksCopy(found.client, now.cid)) ? [`is version ${version}`] : [back, later];
  return { cid, version, notes: [...(moved ? told : [unchanged]), ...raised] };
}

async function putPath(
  found: RestoreSource,
  { name, on }: ListedName,
  { path, mayPublish }: Pick<WantedOfName, 'path' | 'mayPublish'>,
): Promise<Restored> {
  const { client, root } = found;
  const isNew = await supply(found, on);
  const changes = [{ type: 'put', path: path.join('/'), source: root.toString() }] as const;
  const { cid, version, moved } = await client.editNameFiles({
    name,
    confirmPublic: mayPublish,
    body: { changes },
  });
  // The name has the blocks now. If this fails, the pin expires by itself.
  if (isNew) await Promise.allSettled([client.deletePin({ cid: topOf(found), confirmMany: true })]);
  return { cid, version, notes: [moved ? `is in version ${version} of @${name}` : unchanged] };
}

async function confirmPublishing({ io, shown }: RestoreSource, { name }: Name): Promise<void> {
  const problem = `@${name} is public now, but ${shown} was private in the snapshot`;
  if (await isConfirmed(io, problem)) return;
  throw new AgentError('needs-confirmation', `${problem}. It is unchanged; --yes confirms`);
}

async function restoreInto(
  found: RestoreSource,
  listed: ListedName,
  now: Name,
  { path, mayPublish }: WantedOfName,
): Promise<Restored> {
  const isSame = path.length === 0 && now.cid === topOf(found);
  if (now.public && !mayPublish && !isSame) await confirmPublishing(found, now);
  if (path.length === 0) return addVersion(found, now);
  return putPath(found, listed, { path, mayPublish: mayPublish || now.public }).catch(
    async (cause: unknown) => {
      if (!(cause instanceof ClientError) || !(await lacksCopy(found.client, now.cid))) throw cause;
      const text =
        `${snapshotText(found.snapshot)} has ${found.shown}, ` +
        `but @${now.name} takes no edit while it lacks blocks. ` +
        `Restore all of the name: ${restoreCommand(found.options, '--only', `@${now.name}`)}`;
      throw new AgentError('unavailable', text, { cause });
    },
  );
}

async function restoreKey(
  found: RestoreSource,
  needed: { name: string; id: string },
): Promise<void> {
  const { contents, snapshot, workspace, passphrase, client } = found;
  const opening = { folder: workspace.folder, passphrase };
  const secret = (await findSecrets(contents, snapshot, [needed], opening)).get(needed.id);
  if (secret === undefined) throw new AgentError('not-found', 'no snapshot has it');
  const body = { secret: Buffer.from(secret).toString('base64') };
  await client.importNameKey({ name: needed.name, body });
}

export async function restoreName(
  found: RestoreSource,
  listed: ListedName,
  wanted: WantedOfName,
): Promise<Restored> {
  const { name, ipns } = listed;
  const { client } = found;
  const now = await client.getName({ name, consistency: 'linearizable' }).catch(nullIfMissing);
  const restored = await (now === null
    ? bringBack(await atPath(found, wanted.path), listed, wanted)
    : restoreInto(found, listed, now, wanted));
  const noting = (note: string): Restored => ({ ...restored, notes: [...restored.notes, note] });
  if (ipns === null || (now?.ipns === ipns && !now.ipnsKeyMissing)) return restored;
  if (now?.ipns && now.ipns !== ipns)
    return noting(`was at /ipns/${ipns}, but the name keeps the key of /ipns/${now.ipns}`);
  return restoreKey({ ...found, snapshot: wanted.settingsFrom }, { name, id: ipns }).then(
    () => noting(`has the key of /ipns/${ipns} again`),
    (thrown: unknown) => ({
      ...restored,
      lacks: `the IPNS key of @${name} is not restored: ${errorText(thrown)}`,
    }),
  );
}
