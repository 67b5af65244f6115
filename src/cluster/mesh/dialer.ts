/**
 * Dials peers by their known addresses, and bare addresses to learn the peer id. Success is decided
 * by whether a connection exists afterwards, because libp2p reports a refused dial under several
 * error names.
 */
import { connect } from 'node:net';
import type { Connection } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { addressDialTimeoutMs, type Host } from './host.ts';
import { dialTargets } from './pnet/dial-options.ts';

/** After this many attempts without any response, the address counts as unreachable. */
const silencesMax = 2;

export const withoutPeer = (address: string): string => address.replace(/\/p2p\/[^/]+$/, '');

/**
 * Drops a peer's addresses that lead back to this node. Loopback and container bridge addresses are
 * the same on every machine.
 */
export function awayFrom(host: Host, addresses: readonly string[]): string[] {
  const own = new Set(host.services.ownAddresses.list().map(withoutPeer));
  return addresses.filter((address) => !own.has(withoutPeer(address)));
}

/** Connects to `peer`; without usable addresses it falls back to those from identify. */
export async function dialPeer(
  host: Host,
  peer: PeerId,
  addresses: readonly string[],
): Promise<void> {
  const targets = addresses.flatMap((address) => dialTargets(address, peer));
  await host.dial(targets.length > 0 ? targets : peerIdFromString(peer));
}

interface FreshDial {
  readonly addresses: readonly string[];
  readonly timeoutMs: Ms;
}

/** A new connection beside those that exist; null if the peer can't be dialled from here. */
export async function dialAnew(
  host: Host,
  peer: PeerId,
  how: FreshDial,
): Promise<Connection | null> {
  const targets = awayFrom(host, how.addresses).flatMap((address) => dialTargets(address, peer));
  if (targets.length === 0) return null;
  const signal = AbortSignal.timeout(how.timeoutMs);
  return host.dial(targets, { force: true, signal }).catch(() => null);
}

/** Whether a connection of its own comes about; it is closed again. */
export async function reachesPeer(host: Host, peer: PeerId, how: FreshDial): Promise<boolean> {
  const connection = await dialAnew(host, peer, how);
  await connection?.close().catch((error: Error) => connection.abort(error));
  return connection !== null;
}

/**
 * Dials an address and returns the peer id there. libp2p reports a handshake that it timed out as a
 * failed one. That means a busy node, not another network, so it is retried while time remains. An
 * address that does not respond at all is retried once.
 */
export async function dialAddress(host: Host, address: string, timeoutMs: Ms): Promise<PeerId> {
  let target: Multiaddr;
  try {
    target = multiaddr(address);
  } catch (cause) {
    throw new AgentError('bad-request', `not a multiaddr: ${address}`, { cause });
  }
  const patience = AbortSignal.timeout(timeoutMs);
  for (let silences = 0; ;) {
    const givenUp = AbortSignal.timeout(addressDialTimeoutMs);
    try {
      const connection = await host.dial(target, { signal: patience });
      return connection.remotePeer.toString();
    } catch (cause) {
      // Not even connected: what takes longer is a handshake.
      const silent = !givenUp.aborted && cause instanceof Error && cause.name === 'TimeoutError';
      if (silent) silences += 1;
      const again = silent ? silences < silencesMax : givenUp.aborted;
      if (again && !patience.aborted) continue;
      if (cause instanceof Error && cause.name === 'InvalidPeerIdError')
        throw new AgentError('conflict', `${address} is this node itself`, { cause });
      // Another key is refused by the other side, at once.
      const refused = !silent && !patience.aborted;
      if (refused && (await probeTcp(target, Math.min(timeoutMs, 1000), 'data')) === 'taken')
        throw new AgentError(
          'network-key-mismatch',
          `${address} answers but refuses the handshake: is its network key the same?`,
          { cause },
        );
      const reason = errorText(cause);
      throw new AgentError('unavailable', `nobody answers at ${address}: ${reason}`, { cause });
    }
  }
}

/**
 * Whether a peer's port is open. `refused` on all addresses that have a route shows that the
 * process is gone, and `accepted` on one that it runs. This takes a millisecond, while each libp2p
 * dial takes several.
 */
export async function probePorts(
  addresses: readonly string[],
  timeoutMs: Ms,
): Promise<'accepted' | 'refused' | 'unknown'> {
  const targets = addresses.flatMap((address) => {
    try {
      return [multiaddr(address)];
    } catch {
      // It came from gossip or config; what doesn't parse can't be dialled either.
      return [];
    }
  });
  const probes = targets.map((target) => probeTcp(target, timeoutMs, 'connect'));
  const all = Promise.all(probes);
  // One silent address must not delay the answer of another.
  const first = probes.map((probe) =>
    probe.then((answer) => (answer === 'taken' ? [answer] : all)),
  );
  const answers = await Promise.race([...first, all]);
  if (answers.includes('taken')) return 'accepted';
  return answers.includes('refused') && !answers.includes('silent') ? 'refused' : 'unknown';
}

/** `unroutable`: this machine can't send there, as to IPv6 if it has only IPv4. */
type ProbeAnswer = 'taken' | 'refused' | 'silent' | 'unroutable';

const answerOfError = new Map<string | undefined, ProbeAnswer>([
  ['ECONNREFUSED', 'refused'],
  ['ENETUNREACH', 'unroutable'],
  ['EAFNOSUPPORT', 'unroutable'],
]);

/**
 * Opens a TCP connection to `target` and closes it at once. It counts as accepted when `sign`
 * happens. Waiting for data tells an agent, which sends a nonce, from a port forwarder that accepts
 * the connection and sends nothing.
 */
function probeTcp(
  target: Multiaddr,
  timeoutMs: Ms,
  sign: 'connect' | 'data',
): Promise<ProbeAnswer> {
  const parts = target.getComponents();
  const host = parts.find((part) => /^(ip4|ip6|dns|dns4|dns6)$/.test(part.name))?.value;
  const port = Number(parts.find((part) => part.name === 'tcp')?.value);
  if (host === undefined || !Number.isInteger(port)) return Promise.resolve('silent');
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: timeoutMs });
    const done = (answer: ProbeAnswer): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.once(sign, () => done('taken'));
    socket.once('timeout', () => done('silent'));
    socket.once('close', () => done('silent'));
    socket.once('error', (error: NodeJS.ErrnoException) =>
      done(answerOfError.get(error.code) ?? 'silent'),
    );
  });
}
