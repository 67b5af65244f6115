/** Writes users' entries of the shared index. Each write may be a compare-and-set. */
import { assert } from '#base/assert.ts';
import type { LogIndex } from '#base/brand.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import type { IndexType } from '#base/wire/fields.ts';
import { isReserved } from '#base/wire/reserved-keys.ts';
import { appliedOf } from '#cluster/replica/commit.ts';
import type { PinDeps, WriteOptions } from './api.ts';
import { proposerOf } from './changes.ts';

export interface EntryChange {
  readonly key: string;
  /** Without a value the entry is removed. */
  readonly value?: Record<string, unknown>;
  /** 0 if the entry must not exist. */
  readonly expectedVersion?: LogIndex | null | undefined;
}

function commandOf(index: IndexType, change: EntryChange): SimpleCommand {
  const { key, value, expectedVersion = null } = change;
  assert(!isReserved(key), 'users write no reserved row');
  if (value === undefined) return { type: 'index.rm', index, key, expectedVersion };
  return { type: 'index.put', index, key, value, expectedVersion };
}

/** Writes one entry, or a list whose changes are applied together or not at all. */
export async function writeEntries(
  deps: PinDeps,
  index: IndexType,
  changes: EntryChange | EntryChange[],
  options: WriteOptions,
): Promise<Extract<CommandResult, { ok: true }>> {
  const command: Command = Array.isArray(changes)
    ? { type: 'batch', commands: changes.map((change) => commandOf(index, change)) }
    : commandOf(index, changes);
  return appliedOf(await proposerOf(deps, options, command)(command, 1));
}
