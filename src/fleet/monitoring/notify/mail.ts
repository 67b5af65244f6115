/** Sends a notification as a mail, and reports the recipients that the server refuses. */
import { createTransport } from 'nodemailer';
import type { Ms } from '#base/brand.ts';
import { hideQuoted } from '#base/secrets.ts';
import { bareHostOf, isLoopback } from '#base/system/loopback.ts';
import { mailboxOf, type ReceiverConfig } from '#cluster/config/monitoring-schema.ts';
import { mailOf, type Notification } from './message.ts';
import { type Refusal, refusalText } from './refusal.ts';
import type { NotifyTarget } from './target.ts';

/** Below the notifier's deadline, so that a silent mail server's connection is closed. */
const silenceMsMax: Ms = 30_000;

/** What nodemailer adds to its result, and to its error if all recipients are refused. */
interface Rejections {
  readonly rejectedErrors?: { recipient?: string; response?: string; responseCode?: number }[];
}

function transportOf({ url, user, secret, ca }: NotifyTarget): ReturnType<typeof createTransport> {
  const host = bareHostOf(url);
  const secure = url.protocol === 'smtps:';
  // A local relay rarely has a valid certificate, and nobody can listen in on loopback.
  const isLocalRelay = isLoopback(host) && !secure && ca === null;
  return createTransport({
    host,
    port: Number(url.port) || (secure ? 465 : 587),
    secure,
    ...(user === '' ? {} : { auth: { user, pass: secret } }),
    requireTLS: !isLocalRelay && (user !== '' || ca !== null),
    opportunisticTLS: isLocalRelay,
    tls: { rejectUnauthorized: !isLocalRelay, ...(ca !== null && { ca }) },
    connectionTimeout: silenceMsMax,
    greetingTimeout: silenceMsMax,
    socketTimeout: silenceMsMax,
  });
}

/** Throws unless at least one recipient got the mail. */
export async function mail(
  target: NotifyTarget,
  { from = '', to = [] }: ReceiverConfig,
  notification: Notification,
): Promise<Refusal[]> {
  const { user, secret } = target;
  // The server may quote the login as either mechanism sends it.
  const sent = [secret, `\0${user}\0${secret}`].map((one) => Buffer.from(one).toString('base64'));
  const hide = (text: string): string => hideQuoted(text, [secret, ...sent]);
  const refusalsOf = ({ rejectedErrors = [] }: Rejections): Refusal[] =>
    rejectedErrors.map(({ recipient = '', response = '', responseCode = 0 }) => ({
      recipient: to.find((one) => mailboxOf(one).address === recipient) ?? recipient,
      reason: hide(response),
      isTemporary: responseCode < 500,
    }));
  const message = { from: mailboxOf(from), to: to.map(mailboxOf), ...mailOf(notification) };
  try {
    return refusalsOf((await transportOf(target).sendMail(message)) as Rejections);
  } catch (thrown) {
    if (!(thrown instanceof Error)) throw thrown;
    const refusals = refusalsOf(thrown as Rejections);
    thrown.message = refusals.length > 0 ? refusalText(refusals) : hide(thrown.message);
    throw thrown;
  }
}
