/** Gives names their keys and signs their IPNS records. Only a master can read a key. */

import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { isDue, lifetimeMs, ttlMs } from '#cluster/catalog/names/ipns-schedule.ts';
import { noName } from '#cluster/catalog/names/name-versions.ts';
import {
  type Ipns,
  type NameRecord,
  wantsRecord,
  writeName,
} from '#cluster/catalog/names/names.ts';
import { generateNameKey, type NameKey, readNameKey, signRecord } from '#content/ipns/records.ts';
import { latestRead, localRead } from '../../pins/api.ts';
import { existingName } from '../../pins/references.ts';
import type { NameDeps } from '../api.ts';
import { changeName, type NameChange } from '../changes.ts';

const missingKey = (name: string): AgentError =>
  new AgentError(
    'not-found',
    `the key of name ${name} was encrypted for the cluster that this one was restored from; ` +
      `give it back with 'bellwether name import ${name} FILE'`,
  );

/**
 * The sequence is the time, unless that would not raise it. A restored cluster does not know the
 * records that were signed after its backup, and still gets above them.
 */
async function signed(old: NameRecord, { id, secret }: NameKey, sealedKey: string): Promise<Ipns> {
  const { ipns } = old.settings;
  const nowMs = Date.now();
  const sequence = Math.max(nowMs, (ipns?.sequence ?? 0) + 1);
  if (!wantsRecord(old)) return { id, sealedKey, sequence, record: null };
  const { cid } = old.versions[0];
  const expiresAtMs = nowMs + lifetimeMs;
  const fields = { value: `/ipfs/${cid}`, sequence: BigInt(sequence), expiresAtMs };
  const base64 = Buffer.from(await signRecord(secret, fields, ttlMs)).toString('base64');
  return { id, sealedKey, sequence, record: { cid, expiresAtMs, base64 } };
}

const withIpns = (old: NameRecord, ipns: Ipns) =>
  writeName(old.name, old, { versions: old.versions, settings: { ...old.settings, ipns } });

/** Signs the name's record if one is due. If its key is missing, notes that and throws. */
export async function renewRecord(deps: NameDeps, change: NameChange): Promise<void> {
  const isKeyMissing = await changeName(deps, change, async (old) => {
    if (old === null || !isDue(old, Date.now())) return { commands: [], result: () => false };
    const { vault } = deps.identity();
    const renewal = async (key: NameKey, sealedKey: string) => ({
      commands: withIpns(old, await signed(old, key, sealedKey)),
      result: () => false,
    });
    const { ipns } = old.settings;
    if (ipns === null) {
      const key = await generateNameKey();
      return renewal(key, await vault.seal(key.secret));
    }
    const secret = await vault.open(ipns.sealedKey);
    if (secret !== null) return renewal({ id: ipns.id, secret }, ipns.sealedKey);
    const commands = ipns.isKeyMissing ? [] : withIpns(old, { ...ipns, isKeyMissing: true });
    return { commands, result: () => true };
  });
  if (isKeyMissing) throw missingKey(change.name);
}

/** Resolves with the IPNS name. */
export async function importKey(
  deps: NameDeps,
  change: NameChange,
  { file, replaces }: { readonly file: Uint8Array; readonly replaces: boolean },
): Promise<string> {
  const { name } = change;
  const key = await readNameKey(file);
  const sealedKey = await deps.identity().vault.seal(key.secret);
  return changeName(deps, change, async (old) => {
    if (old === null) throw noName(name);
    const { id = key.id } = old.settings.ipns ?? {};
    if (id !== key.id && !replaces)
      throw new AgentError(
        'conflict',
        `name ${name} has the key of ${id}, which would be lost; --replace confirms`,
      );
    const { value: owner } = await deps.query('names.find', { id: key.id }, localRead);
    if (owner !== null && owner.name !== name)
      throw new AgentError('conflict', `${key.id} is the IPNS name of ${owner.name}`);
    return { commands: withIpns(old, await signed(old, key, sealedKey)), result: () => key.id };
  });
}

export async function exportKey(deps: NameDeps, name: string, timeoutMs: Ms): Promise<NameKey> {
  const { ipns } = (await existingName(deps, name, latestRead(timeoutMs))).settings;
  if (ipns === null)
    throw new AgentError('not-found', `name ${name} has no key; it gets one when it is public`);
  const secret = await deps.identity().vault.open(ipns.sealedKey);
  if (secret === null) throw missingKey(name);
  return { id: ipns.id, secret };
}
