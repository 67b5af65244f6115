/**
 * A master's answer to the pods that ask for a join token. The token's name and role come from the
 * pod as Kubernetes lists it, never from the request, which any pod of that role can write.
 */

import { asAgentError } from '../../base/error.ts';
import type { Agent } from '../../http/agent.ts';
import type { Role } from '../../wire/member.ts';
import type { ApiServer } from './api-server.ts';
import { listPods, readEntry, writeEntry } from './objects.ts';

const tokenTtlMs = 600_000;

export type AdmittingAgent = Pick<Agent, 'member' | 'identity'> & {
  readonly operations: Pick<Agent['operations'], 'forget'>;
};

async function tokenFor(agent: AdmittingAgent, name: string, role: Role): Promise<string> {
  // A member that asks has lost its volume. `forget` refuses one that is alive, or that may hold
  // the last copy of the CA key.
  if ((await agent.member(name)) !== null)
    await agent.operations.forget(name, { owner: 'kubernetes: new volume', force: false });
  const { token } = await agent
    .identity()
    .createToken({ role, name, zone: null, ttlMs: tokenTtlMs });
  return token;
}

export async function admitPods(api: ApiServer, agent: AdmittingAgent): Promise<void> {
  for (const { name, uid, role } of await listPods(api, 'Pending')) {
    if ((await readEntry(api, role, name)).request !== uid) continue;
    const answer = await tokenFor(agent, name, role).then(
      (token) => ({ token, request: null, refusal: null }),
      (thrown: unknown) => ({ refusal: asAgentError(thrown).message }),
    );
    await writeEntry(api, role, name, answer);
  }
}
