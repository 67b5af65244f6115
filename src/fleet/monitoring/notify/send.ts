/**
 * Sends one notification to one receiver. It is loaded with the first notification. Its errors are
 * shown to users, so they hold neither the URL nor an HTTP answer, which may repeat it.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText, systemCode } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { withHttpClient } from '#base/system/http-client.ts';
import { timeText } from '#base/system/time-text.ts';
import { version } from '#base/system/version.ts';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';
import type { Alert, Trials } from '../api.ts';
import { alertmanagerBodyOf, type Notification, slackMessageOf } from './message.ts';
import { receiverNameOf as nameOf } from './receivers.ts';
import type { Refusal } from './refusal.ts';
import { refusalText } from './refusal.ts';
import { type NotifyTarget, receiverTargetOf } from './target.ts';

/** OpenSSL's texts for an unknown CA. Node appends advice that is no use to an operator. */
const unknownCa = /(self[- ]signed certificate|unable to (verify the first|get local issuer))[^;]*/;

function post(
  { url, user, secret, ca }: NotifyTarget,
  body: object,
  signal: AbortSignal,
): Promise<void> {
  const basic = `Basic ${Buffer.from(`${user}:${secret}`).toString('base64')}`;
  const authorization = user === '' ? `Bearer ${secret}` : basic;
  return withHttpClient({ ca }, async (client) => {
    const response = await client.request(url, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'user-agent': `bellwether/${version}`,
        ...(user === '' && secret === '' ? {} : { authorization }),
      },
      body: JSON.stringify(body),
      signal,
    });
    // The status decides. A body that never ends must not make the notification look undelivered.
    response.body.on('error', () => undefined).destroy();
    if (response.statusCode >= 300) throw new Error(`HTTP status ${response.statusCode}`);
  });
}

function bodyOf({ type }: ReceiverConfig, notification: Notification): object {
  if (type === 'slack') return slackMessageOf(notification);
  return type === 'alertmanager' ? alertmanagerBodyOf(notification, Date.now()) : notification;
}

/** Returns the recipients of a mail that did not get it, if others did. */
export async function sendNotification(
  receiver: ReceiverConfig,
  notification: Notification,
  signal: AbortSignal,
): Promise<Refusal[]> {
  const target = await receiverTargetOf(receiver);
  const { url } = target;
  if (receiver.type === 'alertmanager')
    url.pathname = url.pathname.replace(/(\/api\/v2\/alerts)?\/?$/, '/api/v2/alerts');
  try {
    if (receiver.type === 'email')
      return await (await import('./mail.ts')).mail(target, receiver, notification);
    await post(target, bodyOf(receiver, notification), signal);
    return [];
  } catch (cause) {
    const problem = cause instanceof Error ? unknownCa.exec(cause.message)?.[0] : undefined;
    if (problem === undefined) throw cause;
    throw new Error(`${problem}; the receiver's caFile must name the server's CA`, { cause });
  }
}

/** A user waits for the answer. */
const trialMsMax: Ms = 10_000;

/** Sends a notification that stands for no alert, to show whether a receiver works. */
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
      sendNotification(config, { alerts: [alert], cluster, sender }, signal),
    ).then(
      (refusals) => (refusals.length > 0 ? refusalText(refusals) : null),
      (thrown: unknown) => errorText(thrown) || systemCode(thrown),
    );
    return { receiver, type: config.type, ok: problem === null, detail: problem ?? 'delivered' };
  });
  return { trials: await Promise.all(trials) };
}
