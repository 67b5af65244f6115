/** Lists the recursive pins of this machine's kubo, for `pin import --from-kubo`. */

import { Readable } from 'node:stream';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { isAgentsPin } from '#daemons/kubo/agent-pins.ts';
import { rpc } from '#daemons/kubo/kubo-rpc.ts';
import type { Agent } from '../agent.ts';
import { whenGone } from '../server/request-body.ts';
import { type Route, route } from '../server/route.ts';

const listMsMax = 600_000;
const listBytesMax = 256 * 1024 * 1024;
const linesAtOnce = 1000;
const lineSchema = z.object({ Cid: z.string(), Name: z.string().default('') });
type Line = z.infer<typeof lineSchema>;

/** The whole list or an error: a list that kubo cut off is never passed on. */
async function recursivePins(agent: Pick<Agent, 'daemons'>, left: AbortSignal): Promise<Line[]> {
  const endpoint = agent.daemons.one('ipfs').endpoint();
  if (endpoint === null)
    throw new AgentError(
      'daemon-off',
      'this node has no running kubo; set daemons.ipfs in its configuration (doctor proposes it)',
    );
  const signal = AbortSignal.any([left, AbortSignal.timeout(listMsMax)]);
  const query = { type: 'recursive', stream: true, names: true };
  const ask = { ...rpc('pin/ls', signal), query, bytesMax: listBytesMax };
  const pins = await withClient(endpoint, (client) => client.lines(lineSchema, ask));
  // The kubo engine's own pins are copies, not the user's.
  return pins.filter(({ Cid, Name }) => !isAgentsPin(Cid, Name));
}

function* textOf(pins: readonly Line[]): Generator<string> {
  for (let at = 0; at < pins.length; at += linesAtOnce)
    yield pins
      .slice(at, at + linesAtOnce)
      .map((pin) => `${JSON.stringify(pin)}\n`)
      .join('');
}

export const createKuboPinsRoute = (agent: Pick<Agent, 'daemons'>): Route =>
  route({
    operationId: 'listKuboPins',
    method: 'GET',
    url: '/v1/kubo/pins',
    summary: "The recursive pins of this machine's kubo, one `{Cid, Name}` per line",
    access: 'local-write',
    answers: {
      200: { description: 'The whole list', types: ['application/x-ndjson'] },
      409: { description: 'This node has no kubo' },
    },
    handle: async (_input, { reply }) => {
      const pins = await recursivePins(agent, whenGone(reply));
      return reply.type('application/x-ndjson').send(Readable.from(textOf(pins)));
    },
  });
