/** Formats a host and port as a multiaddr. */
export function tcpAddress(host: string, port: number | string): string {
  const bare = host.replace(/^\[|\]$/g, '');
  const kind = bare.includes(':') ? 'ip6' : /^[\d.]+$/.test(bare) ? 'ip4' : 'dns';
  return `/${kind}/${bare}/tcp/${port}`;
}

/** The wildcard of both families. A machine may lack IPv6, so IPv4 gets a listener of its own. */
export const anyHost = '::';

/** The multiaddrs on which to listen for a configured host. */
export function listenAddresses(host: string, port: number): string[] {
  const hosts = [anyHost, `[${anyHost}]`].includes(host) ? ['0.0.0.0', anyHost] : [host];
  return hosts.map((one) => tcpAddress(one, port));
}
