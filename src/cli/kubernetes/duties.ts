/**
 * What `agent --kubernetes` does beside the agent's own work. The leader publishes its address, and
 * masters admit new pods. A failure is reported and retried, and never stops the agent.
 */

import type { Ms } from '../../base/brand.ts';
import type { Agent } from '../../http/agent.ts';
import type { Config } from '../../node/config/config.ts';
import { createFailureLog } from '../../node/telemetry/failure-log.ts';
import { pause } from '../../system/deadline.ts';
import { createMutex } from '../../system/mutex.ts';
import { createSystemClock } from '../../system/system-clock.ts';
import type { Io } from '../io.ts';
import { admitPods } from './admit-pods.ts';
import { createApiServer, ownPod } from './api-server.ts';
import { publishLeader } from './leader-endpoint.ts';
import { recordCluster } from './objects.ts';

const everyMs = { publish: 2000, admit: 2000, record: 30_000 } as const;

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
