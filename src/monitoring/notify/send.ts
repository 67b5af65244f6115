/**
 * Sends one notification to one receiver. It is loaded with the first notification. Its errors are
 * shown to users, so they hold neither the URL nor the receiver's answer, which may repeat it.
 */
import { readFile } from 'node:fs/promises';
import { unescape as decodePercents } from 'node:querystring';
import type { Ms } from '../../base/brand.ts';
import { hideQuoted } from '../../base/secrets.ts';
import { systemReason } from '../../base/system-reason.ts';
import type { ReceiverConfig } from '../../node/config/monitoring-schema.ts';
import { version } from '../../system/version.ts';
import { alertmanagerBodyOf, mailOf, type Notification, slackMessageOf } from './message.ts';

/** Below the notifier's deadline, so that a silent mail server's connection is closed. */
const mailSilenceMsMax: Ms = 30_000;

interface Target {
  readonly url: URL;
  readonly user: string;
  /** The user's password, or a token if there is no user. */
  readonly secret: string;
}

async function targetOf({ url: text, secretFile }: ReceiverConfig): Promise<Target> {
  const url = new URL(text);
  const [user, password] = [decodePercents(url.username), decodePercents(url.password)];
  url.username = '';
  url.password = '';
  if (secretFile === undefined) return { url, user, secret: password };
  const secret = await readFile(secretFile, 'utf8').catch((cause: unknown) => {
    throw new Error(`${secretFile} can't be read: ${systemReason(cause)}`);
  });
  return { url, user, secret: secret.trim() };
}

async function post({ url, user, secret }: Target, body: object, signal: AbortSignal) {
  const { request } = await import('../../daemons/http-connection.ts');
  const basic = `Basic ${Buffer.from(`${user}:${secret}`).toString('base64')}`;
  const authorization = user === '' ? `Bearer ${secret}` : basic;
  const response = await request(url, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      'user-agent': `bellwether/${version}`,
      ...(user === '' && secret === '' ? {} : { authorization }),
    },
    body: JSON.stringify(body),
    reset: true,
    signal,
  });
  // The status decides. A body that never ends must not make the notification look undelivered.
  response.body.on('error', () => undefined).destroy();
  if (response.statusCode >= 300) throw new Error(`HTTP status ${response.statusCode}`);
}

async function mail(target: Target, { from, to }: ReceiverConfig, notification: Notification) {
  const { createTransport } = await import('nodemailer');
  const { url, user, secret } = target;
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const secure = url.protocol === 'smtps:';
  const transport = createTransport({
    host,
    port: Number(url.port) || (secure ? 465 : 587),
    secure,
    ...(user === '' ? {} : { auth: { user, pass: secret } }),
    // A local relay rarely has a valid certificate. A password leaves the machine only under TLS.
    ...(/^(localhost|127\.[\d.]+|::1)$/.test(host)
      ? { ignoreTLS: true }
      : { requireTLS: user !== '' }),
    connectionTimeout: mailSilenceMsMax,
    greetingTimeout: mailSilenceMsMax,
    socketTimeout: mailSilenceMsMax,
  });
  await transport.sendMail({ from, to, ...mailOf(notification) }).catch((thrown: unknown) => {
    // The error quotes the server, which may quote the login as either mechanism sends it.
    const sent = [secret, `\0${user}\0${secret}`].map((one) => Buffer.from(one).toString('base64'));
    if (thrown instanceof Error) thrown.message = hideQuoted(thrown.message, [secret, ...sent]);
    throw thrown;
  });
}

export async function send(
  receiver: ReceiverConfig,
  notification: Notification,
  signal: AbortSignal,
): Promise<void> {
  const target = await targetOf(receiver);
  if (receiver.type === 'email') return mail(target, receiver, notification);
  if (receiver.type === 'webhook') return post(target, notification, signal);
  if (receiver.type === 'slack') return post(target, slackMessageOf(notification), signal);
  const { url } = target;
  url.pathname = url.pathname.replace(/(\/api\/v2\/alerts)?\/?$/, '/api/v2/alerts');
  return post(target, alertmanagerBodyOf(notification, Date.now()), signal);
}
