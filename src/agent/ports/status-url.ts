/**
 * The URL of the HTTP API that an agent advertises. A wildcard address such as 0.0.0.0 is replaced
 * by an address of this machine.
 */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { NetworkInterfaceInfo } from 'node:os';
import { bareHostOf, isLoopback } from '#base/system/loopback.ts';

type Interfaces = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>;

const loopbackOf: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** The first address beyond loopback; IPv4 before IPv6, which a port on `::` answers as well. */
function ownAddress(everywhere: string, interfaces: Interfaces): string | undefined {
  const found = Object.values(interfaces)
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'));
  const four = found.find(({ family }) => family === 'IPv4');
  const six = everywhere === '::' ? found.find(({ family }) => family === 'IPv6') : undefined;
  return (four ?? six)?.address;
}

export function statusUrlOf(
  host: string,
  port: number,
  interfaces: Interfaces,
  scheme: 'http' | 'https' = 'http',
): string {
  const loopback = loopbackOf[host];
  const told = loopback === undefined ? host : (ownAddress(host, interfaces) ?? loopback);
  return `${scheme}://${told.includes(':') ? `[${told}]` : told}:${port}`;
}

/**
 * The same URL under a name that the certificate covers, because clients would refuse any other.
 * `names` come before the certificate's own.
 */
export function certifiedUrlOf(
  url: string,
  leaf: X509Certificate,
  names: readonly string[],
): string {
  const named = new URL(url);
  const host = bareHostOf(named);
  const own = [...(leaf.subjectAltName ?? '').matchAll(/(?:^|, )DNS:([\w.-]+)(?=,|$)/g)];
  const found = [host, ...names, ...own.map(([, name = '']) => name)].find(
    (name) =>
      isLoopback(name) === isLoopback(host) &&
      (isIP(name) === 0 ? leaf.checkHost(name) : leaf.checkIP(name)) !== undefined,
  );
  if (found !== undefined) named.hostname = isIP(found) === 6 ? `[${found}]` : found;
  return named.origin;
}
