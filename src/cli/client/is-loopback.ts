/**
 * Whether a URL surely leads to this machine. Only its address can tell: who answers to a name is
 * up to whoever answers for names.
 */
import { networkInterfaces } from 'node:os';
import { isLoopback } from '../../http/access.ts';

export function isOwnUrl(url: string, interfaces = networkInterfaces()): boolean {
  const host = new URL(url).hostname.replace(/^\[(.*)\]$/, '$1');
  if (isLoopback(host)) return true;
  return Object.values(interfaces).some((own) => own?.some(({ address }) => address === host));
}
