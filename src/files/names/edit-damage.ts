/** Adds the damaged paths to the refusal of an edit that needs a block which no node has. */
import type { Ms } from '#base/brand.ts';
import { localRead } from '../pins/api.ts';
import { type DamageDeps, lostPathsOf } from '../pins/damage.ts';
import { damagedNameText } from '../pins/damage-text.ts';

const searchMs: Ms = 2000;
/** A refusal has its causes only as text. A kubo with peers goes on seeking a lost block. */
const mayLackBlock = /no provider has|is still fetching/;

/** Returns the function that extends a refusal's text. Refusals of one name share a search. */
export function createDamageNotes(
  deps: DamageDeps,
): (name: string, message: string) => Promise<string> {
  const searches = new Map<string, Promise<string>>();

  async function noteOf(name: string): Promise<string> {
    const { value: record } = await deps.query('names.get', { name }, localRead);
    const lost = record && (await lostPathsOf(deps, record.versions[0].cid, searchMs));
    return lost === null ? '' : `. ${damagedNameText(lost, name)}`;
  }

  return async (name, message) => {
    if (!mayLackBlock.test(message)) return message;
    const search = searches.get(name) ?? noteOf(name).finally(() => searches.delete(name));
    searches.set(name, search);
    return message + (await search.catch(() => ''));
  };
}
