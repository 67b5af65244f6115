/**
 * What `agent --kubernetes` does beside the agent's own work. The leader publishes its address, and
 * masters admit new pods. A failure is reported and retried, and never stops the agent.
 */

import type { Agent } from '#api/http/agent.ts';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { createMutex } from '#base/system/mutex.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { Config } from '#cluster/config/config.ts';
import { createFailureLog } from '#cluster/telemetry/failure-log.ts';
import type { Io } from '../io.ts';
import { type ApiServer, createApiServer, ownPod } from './api-server.ts';
import { publishLeader } from './leader-endpoint.ts';
import { listPods, readEntry, recordCluster, writeJoinEntry } from './objects.ts';

const everyMs = { publish: 2000, admit: 2000, record: 30_000 } as const;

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

/**
 * A master's answer to the pods that ask for a join token. The token's name and role come from the
 * pod as Kubernetes lists it, never from the request, which any pod of that role can write.
 */
export async function admitPods(api: ApiServer, agent: AdmittingAgent): Promise<void> {
  for (const { name, uid, role } of await listPods(api, 'Pending')) {
    if ((await readEntry(api, role, name)).request !== uid) continue;
    const answer = await tokenFor(agent, name, role).then(
      (token) => ({ token, request: null, refusal: null }),
      (thrown: unknown) => ({ refusal: asAgentError(thrown).message }),
    );
    await writeJoinEntry(api, role, name, answer);
  }
}

/** Returns the function that ends the duties. */
export function startDuties(agent: Agent, config: Config, io: Io): () => void {
  const api = createApiServer(io.env);
  const pod = ownPod(io.env);
  const stop = new AbortController();
  const failed = createFailureLog({
    clock: createSystemClock(),
    count: () => undefined,
    report: (what, { detail }) => io.err(`kubernetes: ${what}: ${detail}\n`),
  });

  /** Repeats the work, and returns a function that also runs it at once. */
  function repeat(ms: Ms, failure: string, work: () => Promise<void>) {
    const exclusive = createMutex();
    const run = () => exclusive(work).catch((thrown: unknown) => failed(failure, thrown));
    void (async () => {
      for (; !stop.signal.aborted; await pause(ms, stop.signal)) await run();
    })();
    return run;
  }

  const ports = { http: config.httpPort, mcp: config.mcp.port };
  const isActing = (): boolean => agent.leader().acting;
  const publish = repeat(everyMs.publish, 'the leader Service was not updated', () =>
    publishLeader(api, { pod, ports, isActing }),
  );
  agent.onEvent(({ type }) => {
    if (type === 'acting-changed') void publish();
  });

  const isReadyMaster = (): boolean => agent.role === 'master' && agent.readiness().ready;
  repeat(everyMs.admit, 'new pods were not admitted', async () => {
    // While a master leads, the other masters leave this to it.
    if (isReadyMaster() && (isActing() || agent.leader().leader?.role !== 'master'))
      await admitPods(api, agent);
  });
  repeat(everyMs.record, 'the cluster was not recorded', async () => {
    if (isReadyMaster()) await recordCluster(api, (await agent.status()).cluster.id);
  });
  return () => stop.abort();
}
