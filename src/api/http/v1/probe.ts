/**
 * Probes for load balancers, Kubernetes and systemd; the status code is the answer. `/livez` needs
 * only a responsive process, and no probe waits for a peer or a daemon.
 */
import type { Agent } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

export function createProbeRoutes(agent: Pick<Agent, 'leader' | 'readiness'>): Route[] {
  return [
    route({
      operationId: 'getLiveness',
      method: 'GET',
      url: '/livez',
      probe: true,
      summary: 'The process is responsive',
      access: 'read',
      answers: { 200: { description: 'Alive', schema: 'Alive' } },
      handle: () => ({ alive: true }) as const,
    }),
    route({
      operationId: 'getReadiness',
      method: 'GET',
      url: '/readyz',
      probe: true,
      summary: 'Joined, catalog replayed, a leader is known, the content thread runs',
      access: 'read',
      answers: {
        200: { description: 'Ready', schema: 'Readiness' },
        503: { description: 'Not ready: the unmet conditions by name', schema: 'Readiness' },
      },
      handle: (_, { reply }) => {
        const answer = agent.readiness();
        if (!answer.ready) reply.code(503);
        return answer;
      },
    }),
    route({
      operationId: 'getLeader',
      method: 'GET',
      url: '/leader',
      probe: true,
      summary: 'This node leads and acts right now',
      access: 'read',
      answers: {
        200: { description: 'It leads and its lease holds', schema: 'Leadership' },
        503: { description: 'It does not: who does, and why', schema: 'Leadership' },
      },
      handle: (_, { reply }) => {
        const answer = agent.leader();
        if (!answer.acting) reply.code(503);
        return answer;
      },
    }),
  ];
}
