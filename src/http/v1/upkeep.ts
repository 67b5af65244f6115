/** Routes that have the nodes re-hash, retry or collect now. Each node's result stands alone. */
import { z } from 'zod';
import type { PeerId } from '../../base/brand.ts';
import { AgentError, asAgentError } from '../../base/error.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { cidOf } from '../../content/formats/cid-reference.ts';
import { isStoring } from '../../replication/plan/observed.ts';
import type { Certificate } from '../../wire/member.ts';
import type { UpkeepRequest } from '../../wire/upkeep-message.ts';
import type { Agent } from '../agent.ts';
import { cidField, timeoutMsDefault } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const nodeName = z.string().min(1).max(63);
const local = { consistency: 'local', timeoutMs: timeoutMsDefault } as const;

export function createUpkeepRoutes(agent: Agent): Route[] {
  const storing = async (): Promise<Certificate[]> =>
    (await agent.stores().taggedMembers()).filter(({ role }) => isStoring(role));

  async function named(name: string): Promise<Certificate> {
    const members = await storing();
    const member = members.find((one) => one.name === name);
    if (member !== undefined) return member;
    const known = members.map((one) => one.name).sort();
    throw new AgentError('not-found', `no node named ${name} holds copies; ${known.join(', ')} do`);
  }

  async function pinOf(text: string): Promise<PinRecord> {
    const cid = cidOf(text);
    const { value } = await agent.query('pins.get', { cid }, local);
    if (value === null) throw new AgentError('not-found', `no pin ${cid}`);
    return value;
  }

  /** Asks the storing members among `peers`, or all of them. */
  async function askAll<Request extends UpkeepRequest>(
    peers: readonly PeerId[] | null,
    request: Request,
  ) {
    const members = (await storing()).filter(({ peerId }) => peers?.includes(peerId) ?? true);
    const ask = async ({ name: node, peerId }: Certificate) => {
      try {
        return { node, ok: true, ...(await agent.stores().upkeep(peerId, request)) };
      } catch (thrown) {
        const { code, message } = asAgentError(thrown);
        return { node, ok: false, code, detail: message.replaceAll(peerId, node) };
      }
    };
    return Promise.all(members.sort((a, b) => (a.name < b.name ? -1 : 1)).map(ask));
  }

  const scrub = {
    url: '/v1/members/{name}/scrub',
    params: z.object({ name: nodeName }),
    answers: {
      200: { description: 'The running pass, or else the last one', schema: 'ScrubPass' },
      404: { description: 'No such node holds copies' },
    },
  } as const;
  const scrubOn = async (name: string, begins: boolean) =>
    agent.stores().upkeep((await named(name)).peerId, { type: 'scrub', begins });

  return [
    route({
      operationId: 'verifyPin',
      method: 'POST',
      url: '/v1/pins/{cid}/verify',
      summary: 'Has every holder read and hash its copy now; a damaged one is fetched again',
      access: 'write',
      params: z.object({ cid: cidField }),
      answers: {
        200: { description: 'The result on each allocated node', schema: 'VerifiedCopies' },
        404: { description: 'Not pinned' },
      },
      handle: async ({ params }) => {
        const { cid, allocation } = await pinOf(params.cid);
        return { cid, nodes: await askAll(allocation.peers, { type: 'verify', cid }) };
      },
    }),
    route({
      operationId: 'retryPins',
      method: 'POST',
      url: '/v1/pins/retry',
      summary: 'Has the nodes try their failed copies again now, of one pin or of all',
      access: 'write',
      query: z.strictObject({ cid: cidField.optional() }),
      answers: {
        200: { description: 'How many copies each node tries', schema: 'RetriedCopies' },
        404: { description: 'Not pinned' },
      },
      handle: async ({ query }) => {
        const pin = query.cid === undefined ? null : await pinOf(query.cid);
        const request = { type: 'retry', cid: pin?.cid ?? null } as const;
        return { nodes: await askAll(pin?.allocation.peers ?? null, request) };
      },
    }),
    route({
      ...scrub,
      operationId: 'startScrub',
      method: 'POST',
      summary: 'Has a node begin to read and hash all its copies now',
      access: 'write',
      handle: ({ params }) => scrubOn(params.name, true),
    }),
    route({
      ...scrub,
      operationId: 'getScrub',
      method: 'GET',
      summary: 'How far a node is with that',
      access: 'read',
      handle: ({ params }) => scrubOn(params.name, false),
    }),
    route({
      operationId: 'collectGarbage',
      method: 'POST',
      url: '/v1/gc',
      summary: 'Deletes the blocks that no pin needs, on every node or on one',
      access: 'write',
      query: z.strictObject({
        node: nodeName.optional(),
        /** Also runs `ipfs repo gc` in a user's kubo, which deletes the user's unpinned blocks. */
        inUsersKubo: z.stringbool().default(false),
      }),
      answers: {
        200: { description: 'What each node has freed', schema: 'CollectedGarbage' },
        404: { description: 'No such node holds copies' },
      },
      handle: async ({ query: { node, inUsersKubo } }) => {
        const peers = node === undefined ? null : [(await named(node)).peerId];
        return { nodes: await askAll(peers, { type: 'collect', inUsersKubo }) };
      },
    }),
  ];
}
