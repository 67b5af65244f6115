/** Defines a command of kubo's RPC: a POST under /api/v0/, with the options that all have. */
import { AgentError } from '../../../base/error.ts';
import type { Route } from '../../server/route.ts';
import { command, type Handler, type Kind } from '../command.ts';
import { type OptionRules, type Options, rpcPrefix } from '../options.ts';

const common: OptionRules = {
  // kubo-rpc-client also puts its own `headers` into the query.
  known: ['arg', 'stream-channels', 'timeout', 'api-auth', 'offline', 'debug', 'headers'],
  fixed: { encoding: ['json'], enc: ['json'] },
};

export const rpc = (name: string, kind: Kind, rules: readonly OptionRules[], run: Handler): Route =>
  command('POST', rpcPrefix + name, kind, [common, ...rules], run);

/** The arguments, of which there must be at least `count`. */
export function argumentsOf(options: Options, count = 1): string[] {
  const all = options.all('arg');
  if (all.length >= count) return all;
  throw new AgentError('bad-request', `the command needs ${count} of the argument arg`);
}
