/** The sentences about paths that need a block which no running node has. */

import type { LostPaths } from '#base/wire/replication/upkeep-message.ts';
import { listOf } from '#base/words.ts';

const recover =
  "Start any holder that is down, or use a backup: 'bellwether restore --from TARGET --missing'.";

/** `name` has the damaged content as its current version. */
export function damageAdvice({ paths }: LostPaths, name: string | null): string {
  if (name === null) return `${recover} Or add the same content again.`;
  const rollBack = `return to an intact version with 'bellwether name rollback ${name}'`;
  if (paths.includes('/')) return `${recover} Or ${rollBack}.`;
  const remove = `'bellwether rm -r @${name}/PATH...'`;
  return `${recover} Or give up the damaged paths with ${remove}.`;
}

export function damagedNameText(lost: LostPaths, name: string): string {
  const shown = listOf(lost.paths.map((path) => `@${name}${path}`));
  const list = `'bellwether pin verify @${name}' lists the damage`;
  return `No running node has all blocks of ${shown}. ${list}. ${damageAdvice(lost, name)}`;
}
