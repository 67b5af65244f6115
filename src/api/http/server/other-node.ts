/** Refuses `?node=` where a route would ignore it and answer about this node. */
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import { wrongField } from '#base/problem-error.ts';
import type { Agent } from '../agent.ts';
import type { Route } from './route.ts';

/** Content and pages are the same on every node, and their queries belong to their scripts. */
const notAboutNode = /^\/(ipfs\/|ipns\/|view\/|ui\/|pinning\/|$)/;

export function lacksNode({ url, query }: Route): boolean {
  const fields = query instanceof z.ZodPipe ? query.in : query;
  return !notAboutNode.test(url) && !(fields instanceof z.ZodObject && 'node' in fields.shape);
}

export function refuseOtherNode(
  agent: Pick<Agent, 'peerId' | 'nameOf'>,
  request: FastifyRequest,
): void {
  const { node } = request.query as { readonly node?: unknown };
  if (node === undefined) return;
  const self = agent.peerId();
  if (self !== null && node === agent.nameOf(self)) return;
  const advice = 'This path is not passed on to another member; ask that machine itself';
  throw wrongField('query.node', node, advice);
}
