/** The calls that an update makes to the agent of its data folder. */

import type { Client } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { Reason } from '#fleet/operations/api.ts';
import type { UpdateRequest, UpdateStatus } from '#fleet/operations/update/api.ts';
import { nullIfMissing } from '../client/failure.ts';
import { withAgentClient } from '../connection.ts';
import { processIo } from '../io.ts';

const probeTimeoutMs = 5000;

/** Each call finds the agent anew, since its port may change. BELLWETHER_URL does not apply. */
const ask = <T>(data: string, call: (client: Client) => Promise<T>): Promise<T> =>
  withAgentClient({ data }, { ...processIo, env: {} }, call);

/** null if the agent's version has no automatic updates. */
const statusOf = (client: Client): Promise<UpdateStatus | null> =>
  client.getUpdateStatus().catch(nullIfMissing);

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
