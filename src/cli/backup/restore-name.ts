/**
 * Brings a name, or a path in one, back from a snapshot. A name that exists gets a new version and
 * keeps its settings. A deleted one is made with those that it had, but private.
 */

import { findSecrets } from '../../backup/snapshot-keys.ts';
import type { ListedName } from '../../backup/snapshots.ts';
import { AgentError, errorText } from '../../base/error.ts';
import { ClientError, type Name, type NameWritten } from '../../client/index.ts';
import { nullIfMissing } from '../client/failure.ts';
import { isConfirmed } from '../prompt.ts';
import { atPath, type Found, type Restored, supply, topOf, uploadFound } from './found-content.ts';

export const unchanged = 'is unchanged';

export interface WantedOfName {
  readonly path: readonly string[];
  /** Whether what was private may become public without a question. */
  readonly mayPublish: boolean;
}

/** A name takes a rule only from the pin that it is made for, and no limits with an upload. */
async function makeName(found: Found, listed: ListedName): Promise<NameWritten> {
  const { client } = found;
  const { name, keep, keepForMs, quotaBytes, min, max, on } = listed;
  if (on.length === 0 && keepForMs === null && quotaBytes === null)
    return uploadFound(found, (car) =>
      client.addNameContent({ name, ...car, keep, min, max, expectedVersion: 0 }),
    );
  const cid = topOf(found);
  const isNew = await supply(found, on);
  if (isNew) await client.putPin({ cid, body: { name, min, max, expiresAt: null } });
  const put = (expectedVersion: number, quota: number | null): Promise<NameWritten> =>
    client.putName({ name, expectedVersion, body: { cid, keep, keepForMs, quotaBytes: quota } });
  const made = await put(0, quotaBytes).catch(async (thrown: unknown) => {
    if (!(thrown instanceof ClientError) || thrown.code !== 'too-large') throw thrown;
    // The name was over its quota, and only a name that has its content already can be that.
    return put((await put(0, null)).version, quotaBytes);
  });
  // This leaves the pin to the name.
  if (isNew) await client.deletePin({ cid });
  return made;
}

async function bringBack(found: Found, listed: ListedName): Promise<Restored> {
  const { name, cid, version } = await makeName(found, listed);
  const notes = [`is back, as version ${version}`];
  if (listed.public)
    notes.push(`was public, and is private until 'bellwether name set ${name} ${cid} --public'`);
  if (listed.hasCors) notes.push('had CORS rules, which you must set again');
  return { cid, version, notes };
}

async function addVersion(found: Found, now: Name): Promise<Restored> {
  const { name } = now;
  const keep = now.keep < 2 && now.cid !== topOf(found) ? 2 : undefined;
  const { cid, version, moved } = await uploadFound(found, (car) =>
    found.client.addNameContent({ name, ...car, keep }),
  );
  const back = `is version ${version}; 'bellwether name rollback ${name}' undoes that`;
  const raised = keep === undefined ? [] : ['now keeps 2 versions, so that the replaced one stays'];
  const later = `has only the snapshot's files now; later ones are in version ${now.version}`;
  return { cid, version, notes: [...(moved ? [back, later] : [unchanged]), ...raised] };
}

async function putPath(
  found: Found,
  { name, on }: ListedName,
  { path, mayPublish }: WantedOfName,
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

async function confirmPublishing({ io, shown }: Found, { name }: Name): Promise<void> {
  const problem = `@${name} is public now, but ${shown} was private in the snapshot`;
  if (await isConfirmed(io, problem)) return;
  throw new AgentError('needs-confirmation', `${problem}. It is unchanged; --yes confirms`);
}

async function restoreInto(
  found: Found,
  listed: ListedName,
  now: Name,
  { path, mayPublish }: WantedOfName,
): Promise<Restored> {
  const isAllowed = mayPublish || listed.public;
  const isSame = path.length === 0 && now.cid === listed.cid;
  if (now.public && !isAllowed && !isSame) await confirmPublishing(found, now);
  if (path.length === 0) return addVersion(found, now);
  return putPath(found, listed, { path, mayPublish: isAllowed || now.public });
}

async function restoreKey(found: Found, needed: { name: string; id: string }): Promise<void> {
  const { repository, snapshot, workspace, passphrase, client } = found;
  const opening = { folder: workspace.folder, passphrase };
  const secret = (await findSecrets(repository, snapshot, [needed], opening)).get(needed.id);
  if (secret === undefined) throw new AgentError('not-found', 'no snapshot has it');
  const body = { secret: Buffer.from(secret).toString('base64') };
  await client.importNameKey({ name: needed.name, body });
}

export async function restoreName(
  found: Found,
  listed: ListedName,
  wanted: WantedOfName,
): Promise<Restored> {
  const { name, ipns } = listed;
  const { client } = found;
  const now = await client.getName({ name, consistency: 'linearizable' }).catch(nullIfMissing);
  const restored = await (now === null
    ? bringBack(await atPath(found, wanted.path), listed)
    : restoreInto(found, listed, now, wanted));
  const noting = (note: string): Restored => ({ ...restored, notes: [...restored.notes, note] });
  if (ipns === null || (now?.ipns === ipns && !now.ipnsKeyMissing)) return restored;
  if (now?.ipns && now.ipns !== ipns)
    return noting(`was at /ipns/${ipns}, but the name keeps the key of /ipns/${now.ipns}`);
  return restoreKey(found, { name, id: ipns }).then(
    () => noting(`has the key of /ipns/${ipns} again`),
    (thrown: unknown) => ({
      ...restored,
      lacks: `the IPNS key of @${name} is not restored: ${errorText(thrown)}`,
    }),
  );
}
