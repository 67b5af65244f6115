/** kubo's RPC, as a dialect of our HTTP server. */
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import type { Agent } from '../../agent.ts';
import type { Dialect } from '../../server/dialect.ts';
import { byHandler } from '../../server/name-tokens.ts';
import type { Problem } from '../../server/problem.ts';
import { rpcPrefix } from '../options.ts';
import { blockRemovalCommand } from './block-removal.ts';
import { blockCommands } from './blocks.ts';
import { type RpcCommand, routesOf } from './command.ts';
import { daemonCommands } from './daemon.ts';
import { dagCommands } from './dags.ts';
import { mfsChangeCommands } from './mfs-changes.ts';
import { mfsReadCommands } from './mfs-reads.ts';
import { nameCommands } from './names.ts';
import { localRefsCommand, pinListCommand } from './pin-list.ts';
import { pinCommands } from './pins.ts';
import { readCommands } from './reads.ts';
import { upkeepCommands } from './upkeep.ts';

/** The first words of the commands that kubo 0.43 serves. */
const kuboWords = new Set(
  (
    'add bitswap block bootstrap cat cid commands config dag dht diag files filestore get id key ' +
    'log ls mount multibase name object p2p pin ping provide pubsub refs repo resolve routing ' +
    'shutdown stats swarm version'
  ).split(' '),
);

/** They work on the token's own name if it has one. Every edit is flushed. */
const filesCommands = (agent: Agent): RpcCommand[] =>
  [...mfsReadCommands(agent), ...mfsChangeCommands(agent)].map((command) => ({
    ...command,
    options: [...(command.options ?? []), { known: ['flush'], short: { f: 'flush' } }],
    forOneName: byHandler,
  }));

export const commandsOf = (agent: Agent, version: string): RpcCommand[] => [
  ...pinCommands(agent),
  pinListCommand(agent),
  localRefsCommand(agent),
  ...upkeepCommands(agent),
  blockRemovalCommand(agent),
  ...readCommands(agent),
  ...blockCommands(agent),
  ...dagCommands(agent),
  ...filesCommands(agent),
  ...nameCommands(agent),
  ...daemonCommands(agent, version),
];

/**
 * kubo sends only 400, 403, 404, 405 and 500, and some clients take any other status for success.
 * A command that fails gets 500, whatever the cause.
 */
function statusOf({ status, code, isMalformed }: Problem): number {
  if (status === 401 || status === 403) return 403;
  if (code === 'not-built' && status !== 501) return status;
  return isMalformed === true ? 400 : 500;
}

export function createDialect(agent: Agent, version: string): Dialect {
  const commands = commandsOf(agent, version);
  const names = commands.map(({ name }) => name).sort();

  function unknown(method: string, path: string): AgentError {
    const takes = `it takes a POST of ${names.join(', ')}`;
    const text = `Bellwether's kubo RPC has no ${method} ${path}; ${takes}`;
    const [word = ''] = path.startsWith(rpcPrefix) ? path.slice(rpcPrefix.length).split('/') : [];
    if (!kuboWords.has(word)) return new ProblemError('not-built', text, { status: 404 });
    if (method !== 'POST') return new ProblemError('not-built', text, { status: 405 });
    // `ipfs` would not show the message of a 404.
    return new AgentError('not-built', text);
  }

  return {
    setting: 'clusterApi.proxyPort',
    routes: commands.flatMap(routesOf),
    errorOf: (problem) => ({
      status: statusOf(problem),
      body: { Message: problem.detail, Code: 0, Type: 'error' },
    }),
    unknown,
  };
}
