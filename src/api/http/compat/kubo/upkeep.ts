/** The commands of kubo's RPC that check and clean a store. They act on every node's. */
import { AgentError, asAgentError } from '#base/error.ts';
import type { Agent } from '../../agent.ts';
import { whenGone } from '../../server/request-body.ts';
import { sendLines } from '../streams.ts';
import { listedPins } from '../users-pins.ts';
import type { KuboCall, RpcCommand } from './command.ts';

type Deps = Pick<Agent, 'pinset'>;
type Outcome = { node: string } & ({ ok: true } | { ok: false; detail: string });

const failuresIn = (outcomes: readonly Outcome[]): string[] =>
  outcomes.flatMap((one) => (one.ok ? [] : `${one.node}: ${one.detail}`));

async function* verified({ pinset }: Deps, { options, reply }: KuboCall): AsyncGenerator<object> {
  const gone = whenGone(reply);
  for await (const { cid, given: Cid } of listedPins(pinset.pins)) {
    if (gone.aborted) return;
    const result = await pinset.stores.verifyPin(cid).catch((thrown: unknown) => {
      // The pin was removed after it was listed.
      if (asAgentError(thrown).code === 'not-found') return null;
      throw thrown;
    });
    if (result === null) continue;
    const failures = result.nodes.length === 0 ? ['no node has a copy'] : failuresIn(result.nodes);
    if (failures.length > 0) yield { Cid, BadNodes: failures.map((Err) => ({ Cid, Err })) };
    else if (options.flag('verbose')) yield { Cid, Ok: true };
  }
}

/** This port changes no user's kubo, so the unpinned blocks there stay. Our nodes list no CIDs. */
async function* collected({ pinset }: Deps, { options }: KuboCall): AsyncGenerator<object> {
  const streamsErrors = options.flag('stream-errors');
  const failures = failuresIn(await pinset.stores.collectGarbage({ inUsersKubo: false }));
  if (failures.length > 0 && !streamsErrors)
    throw new AgentError('unavailable', failures.join('; '));
  yield* failures.map((failure) => ({ Error: failure }));
}

export const upkeepCommands = (agent: Deps): RpcCommand[] => [
  {
    name: 'pin/verify',
    kind: 'write',
    options: [{ known: ['verbose', 'quiet'], short: { q: 'quiet' } }],
    run: (call) => sendLines(call.reply, verified(agent, call)),
  },
  {
    name: 'repo/gc',
    kind: 'write',
    options: [{ known: ['stream-errors', 'quiet', 'silent'], short: { q: 'quiet' } }],
    run: (call) => sendLines(call.reply, collected(agent, call)),
  },
];
