/**
 * Lets a change win against the edits of a busy name. The first attempt runs as usual, so a name at
 * rest costs nothing. Later ones run in a turn, during which the editor commits no edit
 * (files/names/edit/turns.ts).
 */
import type { CatalogWriter, Turn } from './api.ts';

/** Limits the requests of a list that concerns many names. */
const namesMax = 16;

export interface Contest {
  readonly names: readonly string[];
  /** The attempts before the first turn. @default 1 */
  readonly freeAttempts?: number | undefined;
}

/** `change` must await `beforeAttempt` each time before it reads what it will compare and set. */
export async function withTurns<T>(
  deps: Pick<CatalogWriter, 'turnOf'>,
  { names, freeAttempts = 1 }: Contest,
  change: (beforeAttempt: () => Promise<void>) => Promise<T>,
): Promise<T> {
  let turns: Turn[] | undefined;
  let attempts = 0;

  async function beforeAttempt(): Promise<void> {
    attempts += 1;
    if (attempts <= freeAttempts) return;
    turns ??= [...new Set(names)].slice(0, namesMax).map((name) => deps.turnOf(name));
    // The change may succeed without a turn.
    await Promise.allSettled(turns.map((turn) => turn.take()));
  }

  try {
    return await change(beforeAttempt);
  } finally {
    for (const turn of turns ?? []) turn.end();
  }
}
