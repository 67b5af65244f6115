/**
 * The preStop hook: waits for the pod's turn to stop, then transfers leadership. Kubernetes stops
 * the pod whatever the result, so the transfer is tried even if the turn never came.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { askUntil } from '../client/poll.ts';
import type { Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';

/** Time for the pod to stop and come back. The reservation ends as soon as it is back. */
const reservationMs = 180_000;
/** The pod keeps serving while the Services drop its address. */
const lingerMs = 3000;

export async function preStop({ client, options, print }: Context): Promise<void> {
  const ask = () => client.reserveStop({ body: { forMs: reservationMs } });
  const limitMs = options.wait as number;
  const turn = await askUntil(await ask(), { ask, done: ({ safe }) => safe, limitMs });
  const { acting } = await client.getLeader();
  if (acting) await client.transferLeadership({ body: {} });
  await wait(lingerMs);
  if (!turn.safe)
    throw new ExitError('not now', turn.reasons.map(({ detail }) => detail).join('\n'));
  print(turn, () => 'this pod may stop\n');
}
