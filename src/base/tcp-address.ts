/** Formats a host and port as a multiaddr. */
export function tcpAddress(host: string, port: number | string): string {
  const bare = host.replace(/^\[|\]$/g, '');
  const kind = bare.includes(':') ? 'ip6' : /^[\d.]+$/.test(bare) ? 'ip4' : 'dns';
  return `/${kind}/${bare}/tcp/${port}`;
}
