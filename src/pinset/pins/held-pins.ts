/** Keeps users' removals and expiries from ending a pin that a name needs. */

import { present } from '../../base/assert.ts';
import type { CidText } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { type Holds, handOver } from '../../catalog/holds.ts';
import type { Agent } from '../../http/agent.ts';
import { timeoutMsDefault } from '../../http/server/fields.ts';
import type { AddOptions } from '../../replication/add.ts';
import type { SimpleCommand } from '../../wire/command.ts';

export type PinCommand = Extract<SimpleCommand, { type: 'pin.put' | 'pin.rm' }>;

export async function holdsOf(
  agent: Pick<Agent, 'query'>,
  cid: CidText,
  how: Parameters<Agent['query']>[2],
): Promise<Holds> {
  const { value } = await agent.query('holds.get', { cids: [cid] }, how);
  return present(value[0], 'the holds of one CID');
}

/** The names that a removal leaves the pin to. */
export const keptFor = ({ pin, names }: Holds): { keptFor?: readonly string[] } =>
  pin === null || names.length === 0 ? {} : { keptFor: names };

/**
 * What to propose for a command that removes a pin or gives it an expiry. It expects the version
 * that was read, since a name that takes hold of the pin changes that. Throws `conflict`.
 */
export function sparingNames(command: PinCommand, holds: Holds): SimpleCommand {
  const version = holds.pin?.version ?? 0;
  // The catalog refuses it.
  if ((command.expectedVersion ?? version) !== version) return command;
  const { keptFor: names } = keptFor(holds);
  if (names === undefined) return { ...command, expectedVersion: version };
  if (command.type === 'pin.rm') return handOver(holds);
  const others = names.length > 1 ? ` and ${names.length - 1} more` : '';
  throw new AgentError(
    'conflict',
    `pin ${holds.cid} cannot expire while it is a version of @${names[0]}${others}`,
  );
}

/** For an add that gives its pins an expiry: refuses it if a name needs one of them. */
export function commitSparingNames(agent: Pick<Agent, 'query'>): NonNullable<AddOptions['commit']> {
  const latest = { consistency: 'linearizable', timeoutMs: timeoutMsDefault } as const;
  const checked = async (command: SimpleCommand): Promise<SimpleCommand> =>
    command.type === 'pin.put'
      ? sparingNames(command, await holdsOf(agent, command.cid, latest))
      : command;
  return async (commands, propose) => propose(await Promise.all(commands.map(checked)));
}
