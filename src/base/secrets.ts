/**
 * Masks secrets in texts that others read: errors, logs, events and the status. Such texts are also
 * stored in the shared index, and so reach every member and every backup.
 */
export const mask = '***';

const login = /:\/\/[^\s/"']*@/g;
const query = /(:\/\/[^?\s]{0,2048})\?\S*/g;

/** Masks the user and the password of each URL. A user alone is often a token. */
export const hideCredentials = (text: string): string => text.replace(login, `://${mask}@`);

/** Also masks the query of each URL, where signed URLs have their key. */
export const hideUrlSecrets = (text: string): string =>
  hideCredentials(text).replace(query, `$1?${mask}`);

/** Masks secrets that were sent to a server, since its refusal may quote them. */
export function hideQuoted(text: string, secrets: readonly string[]): string {
  return secrets
    .filter((secret) => secret !== '')
    .flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)])
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, mask), text);
}

/** The secrets in the value of an `Authorization` header, as sent and as decoded. */
export function secretsIn(authorization: string | null): string[] {
  const [scheme, sent = ''] = authorization?.split(' ') ?? [];
  if (scheme !== 'Basic') return [sent];
  const [user = '', ...rest] = Buffer.from(sent, 'base64').toString('utf8').split(':');
  return [sent, rest.join(':') || user];
}
