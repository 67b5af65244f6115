/**
 * What a caller may do to names and shares. Each operation that changes one takes its caller and
 * checks it here, so an API can't forget to. The HTTP server also refuses by route, before it reads
 * a body.
 */

import type { Scope } from '#base/wire/trust/api-token.ts';
import { beyondName, checkScope, type Rights } from '#cluster/access/api.ts';

/** Makes the caller an operation's first argument. It refuses every token for one name. */
export const needing =
  <Args extends unknown[], Result>(scope: Scope, run: (...args: Args) => Promise<Result>) =>
  async (caller: Rights, ...args: Args): Promise<Result> => {
    checkUnlimited(caller, scope);
    return run(...args);
  };

export function checkUnlimited(caller: Rights, scope: Scope): void {
  if (caller.only !== null) throw beyondName(caller);
  checkScope(caller, scope);
}

/** A token for one name edits no other name, and links no content from outside its own. */
export function checkEditor(caller: Rights, name: string, linksOutside: boolean): void {
  if (caller.only !== null && (caller.only !== name || linksOutside)) throw beyondName(caller);
  checkScope(caller, 'write');
}
