/**
 * Schemas of the addresses in the configuration. libp2p parses an address only when it first uses
 * it, which is after the start and after a join token has been spent.
 */
import { isIP, isIPv6 } from 'node:net';
import { type Component, multiaddr } from '@multiformats/multiaddr';
import { z } from 'zod';

/** An IPv6 address may be written in brackets. */
export const bareHost = (host: string): string => host.replace(/^\[(.*:.*)\]$/, '$1');

const isName = (text: string): boolean =>
  /^[\p{L}\p{N}_-]+(\.[\p{L}\p{N}_-]+)*\.?$/u.test(text) && !/^[\d.]+$/.test(text);

const isHost = (text: string): boolean => isIP(bareHost(text)) !== 0 || isName(text);

function componentsOf(text: string): Component[] | null {
  try {
    // Ports and peer ids are only checked on the way to bytes.
    return multiaddr(multiaddr(text).bytes).getComponents();
  } catch {
    return null;
  }
}

const tcpForm = 'must be a multiaddr such as /ip4/192.0.2.1/tcp/4101 or /dns4/HOST/tcp/4101';

/** What is wrong with a multiaddr of any transport, or null. */
export function multiaddrProblem(text: string): string | null {
  const [, protocol = '', host = ''] = text.split('/');
  if (/^ip[46]$/.test(protocol) && isName(host))
    return `/${protocol}/ takes an IP address; for a name, write /dns${protocol.at(-1)}/${host}/`;
  const isBadName = protocol.startsWith('dns') && (!isHost(host) || isIPv6(host));
  return isBadName || !text.startsWith('/') || componentsOf(text) === null ? tcpForm : null;
}

/** The mesh speaks only TCP. */
function meshProblem(text: string): string | null {
  const names = componentsOf(text)?.map(({ name }) => name) ?? [];
  const isTcp = /^(ip6zone )?(ip[46]|dns[46]?) tcp\b|^dnsaddr\b/.test(names.join(' '));
  return multiaddrProblem(text) ?? (isTcp ? null : tcpForm);
}

function peerProblem(text: string): string | null {
  if (text.startsWith('/')) return meshProblem(text);
  const [, host = '', port] = /^(.+):(\d+)$/.exec(text) ?? [];
  const isValid = isHost(host) && Number(port) >= 1 && Number(port) <= 65_535;
  return isValid ? null : 'must be a multiaddr or host:port';
}

const checkedBy = (problemOf: (text: string) => string | null) =>
  z
    .string()
    .max(512, { abort: true })
    .superRefine((input, context) => {
      const message = problemOf(input);
      if (message !== null) context.addIssue({ code: 'custom', message, input });
    });

export const announcedAddress = checkedBy(meshProblem);
export const peerAddress = checkedBy(peerProblem);
export const listenHost = checkedBy((text) =>
  isHost(text) ? null : 'must be an IP address or a host name, without a scheme or a port',
);
export const headerHost = checkedBy((text) =>
  /^[^\s/]{1,253}$/.test(text) ? null : 'must be a host name, without a scheme or a path',
);
