/**
 * Takes the IPNS key from a private name, to delete it or to give it to another. No content
 * changes.
 */
import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { noName } from '#cluster/catalog/names/name-versions.ts';
import { type Ipns, type NameRecord, writeName } from '#cluster/catalog/names/names.ts';
import type { Plan } from '#cluster/replica/commit.ts';
import { isName, takesName } from '#content/ipld/name-reference.ts';
import type { NameDeps } from '../api.ts';
import { changeName, moveName, type NameChange, readName } from '../changes.ts';

function checkPrivate({ name, settings }: NameRecord): void {
  if (settings.public)
    throw new AgentError('conflict', `name ${name} is public, and its key is one of its addresses`);
}

/** The publication goes with the key, or the masters would make a new key to sign it. */
function takeKey(name: string, old: NameRecord | null): { ipns: Ipns; commands: SimpleCommand[] } {
  if (!old?.settings.ipns) throw new AgentError('not-found', `no key named ${name} was found`);
  checkPrivate(old);
  const { published: _, ipns, ...rest } = old.settings;
  const settings = { ...rest, ipns: null };
  return { ipns, commands: writeName(name, old, { versions: old.versions, settings }) };
}

/** Resolves with the IPNS name. */
export const removeKey = (deps: NameDeps, change: NameChange): Promise<string> =>
  changeName(deps, change, async (old) => {
    const { ipns, commands } = takeKey(change.name, old);
    return { commands, result: () => ipns.id };
  });

/** A name `to` that is missing begins with the same content, so the key's record stays renewed. */
export async function moveKey(
  deps: NameDeps,
  change: NameChange,
  { to, replaces }: { readonly to: string; readonly replaces: boolean },
): Promise<{ id: string; replaced: boolean }> {
  const { name } = change;
  if (!isName(to)) throw wrongField('name', to, takesName);
  const { id } = takeKey(name, await readName(deps, change)).ipns;
  if (to === name) return { id, replaced: false };
  const other = { ...change, name: to };
  if ((await readName(deps, other)) === null)
    await moveName(deps, { ...other, expectedVersion: 0, wait: false }, { cid: `@${name}` });
  async function plan(old: NameRecord | null): Promise<Plan<{ id: string; replaced: boolean }>> {
    const { ipns, commands } = takeKey(name, old);
    const target = await readName(deps, other);
    if (target === null) throw noName(to);
    checkPrivate(target);
    const replaced = target.settings.ipns !== null;
    if (replaced && !replaces)
      throw new AgentError('conflict', `key with name '${to}' already exists; --force replaces it`);
    const { published: _, ...rest } = target.settings;
    const published = old?.settings.published;
    const settings = { ...rest, ipns, ...(published && { published }) };
    return {
      commands: [...commands, ...writeName(to, target, { versions: target.versions, settings })],
      result: () => ({ id: ipns.id, replaced }),
    };
  }
  return changeName(deps, change, plan, [to]);
}
