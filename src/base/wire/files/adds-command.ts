/**
 * What the proposer and the catalog both know of the command `adds`. It carries the batches of
 * several adds in one entry. Each is applied or refused alone, under its own idempotency key.
 */
import type { CidText, LogIndex } from '../../brand.ts';
import type { Command, CommandOf, CommandResult, SimpleCommand } from '../cluster/command.ts';

export type Add = CommandOf<'adds'>['adds'][number];

/** The value of the entry's result. null stands for an add's `usualResult`. */
export interface AddsValue {
  readonly results: readonly (CommandResult | null)[];
}

/**
 * Whether the command may be part of an add. The guard against removals refuses an entry as a
 * whole.
 */
export const fitsAdd = (command: SimpleCommand): command is Add['commands'][number] =>
  command.type === 'allocation.set' ||
  command.type === 'index.put' ||
  (command.type === 'pin.put' && command.ofPins === undefined);

/** Two adds of one entry must not share a pin, because both changes would get the same version. */
export const pinsOf = ({ commands }: Pick<Add, 'commands'>): CidText[] =>
  commands.flatMap((command) => (command.type === 'pin.put' ? command.cid : []));

/** The result of an add whose pins have the copies that it asked for. */
export function usualResult({ commands }: Add, index: LogIndex): CommandResult {
  const versions = commands.map(() => index);
  const values = commands.map((command) =>
    command.type === 'pin.put' ? { min: command.min, max: command.max } : null,
  );
  return { ok: true, index, version: index, value: { versions, values } };
}

/** The simple commands in any command. */
export function simpleCommandsOf(command: Command): readonly SimpleCommand[] {
  if (command.type === 'adds') return command.adds.flatMap(({ commands }) => commands);
  return command.type === 'batch' ? command.commands : [command];
}

/** Applies the adds of one entry with `apply`, and returns the entry's value. */
export function applyAdds(
  { adds }: CommandOf<'adds'>,
  index: LogIndex,
  apply: (add: Add, changed: CidText | null) => CommandResult,
): AddsValue {
  const changed = new Set<CidText>();
  const results = adds.map((add) => {
    const cids = pinsOf(add);
    const result = apply(add, cids.find((cid) => changed.has(cid)) ?? null);
    if (result.ok && result.index === index) for (const cid of cids) changed.add(cid);
    return JSON.stringify(result) === JSON.stringify(usualResult(add, index)) ? null : result;
  });
  return { results };
}
