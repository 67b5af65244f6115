/** Sends a notification that stands for no alert, to show whether a receiver works. */

import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText, systemCode } from '../../base/error.ts';
import type { ReceiverConfig } from '../../node/config/monitoring-schema.ts';
import { withDeadline } from '../../system/deadline.ts';
import { timeText } from '../../system/time-text.ts';
import type { Alert, Trials } from '../api.ts';
import { refusalText } from './refusal.ts';
import { send } from './send.ts';

/** Somebody waits for the answer. */
const trialMsMax: Ms = 10_000;

const nameOf = ({ name, url }: ReceiverConfig): string => name ?? new URL(url).host;

export async function tryReceivers(
  all: readonly ReceiverConfig[],
  wanted: string | null,
  { cluster, sender, wallMs }: { cluster: string; sender: string; wallMs: Ms },
): Promise<Trials> {
  const receivers = all.filter((receiver) => wanted === null || nameOf(receiver) === wanted);
  if (receivers.length === 0) {
    const known = all.length === 0 ? 'no alerts.receivers' : `only ${all.map(nameOf).join(', ')}`;
    throw new AgentError('not-found', `no such receiver: ${sender} has ${known}`);
  }
  const alert: Alert = {
    id: `test-${wallMs}`,
    rule: 'test',
    state: 'firing',
    severity: 'info',
    node: sender,
    since: timeText(wallMs),
    resolvedAt: null,
    detail: `a test of this receiver from ${sender}; nothing is wrong`,
    silenced: false,
  };
  const trials = receivers.map(async (config) => {
    const receiver = nameOf(config);
    const problem = await withDeadline(trialMsMax, receiver, (signal) =>
      send(config, { alerts: [alert], cluster, sender }, signal),
    ).then(
      (refusals) => (refusals.length > 0 ? refusalText(refusals) : null),
      (thrown: unknown) => errorText(thrown) || systemCode(thrown),
    );
    return { receiver, type: config.type, ok: problem === null, detail: problem ?? 'delivered' };
  });
  return { trials: await Promise.all(trials) };
}
