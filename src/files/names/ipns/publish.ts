/**
 * Publishes IPNS records of private names. A record tells one CID and opens no content. It is
 * renewed while the name points to that CID, so a later version is not announced unasked.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { Rights } from '#cluster/access/api.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { isName, takesName } from '#content/ipld/name-reference.ts';
import { ipnsIdOf } from '#content/ipns/ipns-id.ts';
import { generateNameKey } from '#content/ipns/records.ts';
import { latestRead, localRead, type Reading } from '../../pins/api.ts';
import { existingName, resolvePathCid } from '../../pins/references.ts';
import { checkUnlimited } from '../../pins/rights.ts';
import type { NameDeps } from '../api.ts';
import { moveName, type NameChange } from '../changes.ts';
import type { Edits } from '../edits.ts';
import { importKey, renewRecord } from './keys.ts';

export interface ListedKey {
  readonly name: string;
  /** `k51…` */
  readonly id: string;
}

/** The name with this name, domain or IPNS name, in any spelling. */
async function findName(deps: NameDeps, text: string, how: Reading): Promise<NameRecord | null> {
  const id = ipnsIdOf(text) ?? text;
  return (await deps.query('names.find', { id }, how)).value;
}

function checkMaster({ role }: NameDeps): void {
  if (role === 'master') return;
  throw new AgentError('conflict', `only a master makes a key, and this node is a ${role}`);
}

/** A name that does not exist begins as an empty folder. */
export async function generateKey(
  deps: NameDeps,
  edit: Edits['edit'],
  caller: Rights,
  change: NameChange,
): Promise<ListedKey> {
  checkUnlimited(caller, 'write');
  const { name, timeoutMs } = change;
  if (!isName(name)) throw wrongField('name', name, takesName);
  const { value: old } = await deps.query('names.get', { name }, latestRead(timeoutMs));
  if (old?.settings.ipns)
    throw new AgentError('conflict', `key with name '${name}' already exists`);
  checkMaster(deps);
  if (old === null) await edit(caller, change, [{ type: 'mkdir', path: '' }]);
  const { secret: file } = await generateNameKey();
  return { name, id: await importKey(deps, change, { file, replaces: false }) };
}

export async function listKeys(deps: NameDeps): Promise<ListedKey[]> {
  await deps.confirm('required');
  const keys: ListedKey[] = [];
  const page = async (after: string | null) =>
    (await deps.query('names.list', { after }, localRead)).value;
  for await (const { names } of pagesOf(page))
    for (const { name, settings } of names)
      if (settings.ipns !== null) keys.push({ name, id: settings.ipns.id });
  return keys;
}

export interface IpnsPublication {
  /** A name, or its IPNS name. */
  readonly key: string;
  /** Whether the name and its key are made if they are missing. */
  readonly creates: boolean;
  /** A CID, with or without a path. */
  readonly value: string;
  readonly timeoutMs: Ms;
}

/** Moves the name to the value. A public name would serve it, so that must point there already. */
export async function publishRecord(
  deps: NameDeps,
  { key, creates, value, timeoutMs }: IpnsPublication,
): Promise<{ id: string; path: string }> {
  const found = await findName(deps, key, latestRead(timeoutMs));
  if (!found?.settings.ipns) {
    if (!creates) throw new AgentError('not-found', 'no key by the given name or PeerID was found');
    checkMaster(deps);
  }
  const { spelling, names } = cidReferenceOf(value);
  const path = ['/ipfs', spelling, ...names].join('/');
  const cid = await resolvePathCid(deps, `${path}/`, localRead);
  const change = { name: found?.name ?? key, timeoutMs };
  function check(old: NameRecord | null): void {
    if (!old?.settings.public || old.versions[0].cid === cid) return;
    const remedy = `'bellwether name set ${old.name} CID' does that`;
    throw new AgentError(
      'conflict',
      `name ${old.name} is public, so this would serve ${cid}; ${remedy}`,
    );
  }
  const settings = { published: { cid, path } };
  const isDerived = names.length > 0;
  const move = { ...change, settings, check, isDerived };
  await moveName(deps, move, { cid: isDerived ? cid : spelling });
  // Any other node leaves the signing to the upkeep of the masters.
  if (deps.role === 'master') await renewRecord(deps, change);
  const { ipns } = (await existingName(deps, change.name, localRead)).settings;
  if (ipns !== null) return { id: ipns.id, path };
  throw new AgentError('conflict', `name ${change.name} changed meanwhile; publish again`);
}

/** What a public name points to, or what was last published for a private one; otherwise null. */
export async function publishedPath(deps: NameDeps, text: string): Promise<string | null> {
  await deps.confirm('required');
  const found = await findName(deps, text, localRead);
  if (found === null) return null;
  const { published, public: isPublic } = found.settings;
  const { cid } = found.versions[0];
  return isPublic && published?.cid !== cid ? `/ipfs/${cid}` : (published?.path ?? null);
}
