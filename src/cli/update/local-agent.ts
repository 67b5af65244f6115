/** The calls that an update makes to the agent of its data folder. */
import { AgentError, errorText } from '../../base/error.ts';
import type { Client } from '../../client/index.ts';
import type { Reason } from '../../operations/api.ts';
import type { UpdateRequest, UpdateStatus } from '../../operations/update/api.ts';
import { within } from '../../system/deadline.ts';
import { clientOf } from '../connection.ts';
import { processIo } from '../io.ts';

const probeTimeoutMs = 5000;

/** Each call finds the agent anew, since its port may change. BELLWETHER_URL does not apply. */
async function ask<T>(data: string, call: (client: Client) => Promise<T>): Promise<T> {
  const client = clientOf({ data }, { ...processIo, env: {} });
  try {
    return await call(client);
  } finally {
    await client.close();
  }
}

/** null if the agent's version has no automatic updates. */
const statusOf = (client: Client): Promise<UpdateStatus | null> =>
  client.getUpdateStatus().catch((thrown: unknown) => {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  });

export const updateStatus = (data: string): Promise<UpdateStatus | null> => ask(data, statusOf);

export const beginUpdate = (data: string, body: UpdateRequest): Promise<readonly Reason[]> =>
  ask(data, async (client) => {
    return (await client.beginUpdate({ body })).reasons;
  });

export const clearRejection = (data: string, release: string): Promise<unknown> =>
  ask(data, (client) => client.clearUpdateRejection({ release }));

export const reportFailure = (data: string, detail: string): Promise<unknown> =>
  ask(data, (client) => client.reportUpdateFailure({ body: { detail } }));

export interface Probe {
  readonly state: 'ready' | 'unready' | 'broken';
  readonly detail: string;
}

/** Whether the agent is ready, and runs this release. */
export function probeAgent(data: string, release: string): Promise<Probe> {
  async function probe(client: Client): Promise<Probe> {
    const { ready, unmet } = await client.getReadiness();
    if (!ready) return { state: 'unready', detail: `/readyz lacks ${unmet.join(', ')}` };
    if ((await statusOf(client))?.release === release) return { state: 'ready', detail: '' };
    return { state: 'broken', detail: 'it has no automatic updates; install it by hand' };
  }
  return ask(data, (client) => within(probeTimeoutMs, '/readyz', probe(client))).catch(
    (thrown: unknown) => ({ state: 'broken', detail: errorText(thrown).split(';')[0] ?? '' }),
  );
}
