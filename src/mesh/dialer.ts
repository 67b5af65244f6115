/**
 * Dials peers by their known addresses, and bare addresses to learn who is there. Success is a
 * connection, whatever error a failed attempt surfaced as: a refused redial comes under several
 * names.
 */
import { connect } from 'node:net';
import { peerIdFromString } from '@libp2p/peer-id';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { Ms, PeerId } from '../base/brand.ts';
import { AgentError, errorText } from '../base/error.ts';
import { addressDialTimeoutMs, type Host } from './host.ts';
import { dialTargets } from './pnet/dial-options.ts';

/** Nothing came back from an address so often: nobody is there. */
const silencesMax = 2;

export const withoutPeer = (address: string): string => address.replace(/\/p2p\/[^/]+$/, '');

/**
 * Those of another node's addresses that don't lead back to this one: on every machine agents
 * listen on loopback, and on the bridge of its containers, by the same address.
 */
export function awayFrom(host: Host, addresses: readonly string[]): string[] {
  const own = new Set(host.services.ownAddresses.list().map(withoutPeer));
  return addresses.filter((address) => !own.has(withoutPeer(address)));
}

/** Connects to `peer`; a list without usable addresses falls back to what identify told. */
export async function dialPeer(
  host: Host,
  peer: PeerId,
  addresses: readonly string[],
): Promise<void> {
  const targets = addresses.flatMap((address) => dialTargets(address, peer));
  await host.dial(targets.length > 0 ? targets : peerIdFromString(peer));
}

/** Whether a connection of its own comes about; it is closed again. */
export async function reachesPeer(
  host: Host,
  peer: PeerId,
  how: { readonly addresses: readonly string[]; readonly timeoutMs: Ms },
): Promise<boolean> {
  const targets = awayFrom(host, how.addresses).flatMap((address) => dialTargets(address, peer));
  if (targets.length === 0) return false;
  try {
    const signal = AbortSignal.timeout(how.timeoutMs);
    const connection = await host.dial(targets, { force: true, signal });
    await connection.close();
    return true;
  } catch {
    // Whatever stood in the way: it can't be dialled from here.
    return false;
  }
}

/**
 * Dials an address without knowing who is there, and answers who is. libp2p gives an address up
 * after a moment and reports the interrupted handshake as a failed one: a busy node, not another
 * network, and worth another try while there is time. Silence is worth one more.
 */
export async function dialAddress(host: Host, address: string, timeoutMs: Ms): Promise<PeerId> {
  let target: Multiaddr;
  try {
    target = multiaddr(address);
  } catch (cause) {
    throw new AgentError('bad-request', `not a multiaddr: ${address}`, { cause });
  }
  const patience = AbortSignal.timeout(timeoutMs);
  for (let silences = 0; ; ) {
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
 * Whether every one of these addresses refuses TCP connections: a process that is gone has no
 * listening socket. It tells so in a millisecond, where dialling takes several for each attempt.
 */
export async function allRefuse(addresses: readonly string[], timeoutMs: Ms): Promise<boolean> {
  const targets = addresses.flatMap((address) => {
    try {
      return [multiaddr(address)];
    } catch {
      // It came from gossip or config; what doesn't parse can't be dialled either.
      return [];
    }
  });
  const answers = await Promise.all(
    targets.map((target) => probeTcp(target, timeoutMs, 'connect')),
  );
  return answers.length > 0 && answers.every((answer) => answer === 'refused');
}

/**
 * What a TCP connection to `target` comes to; closed at once. Taken is one that says `sign`: both
 * sides of a private network begin by sending a nonce, while a port forwarder before an agent that
 * is not up yet takes the connection and says nothing.
 */
function probeTcp(
  target: Multiaddr,
  timeoutMs: Ms,
  sign: 'connect' | 'data',
): Promise<'taken' | 'refused' | 'silent'> {
  const parts = target.getComponents();
  const host = parts.find((part) => /^(ip4|ip6|dns|dns4|dns6)$/.test(part.name))?.value;
  const port = Number(parts.find((part) => part.name === 'tcp')?.value);
  if (host === undefined || !Number.isInteger(port)) return Promise.resolve('silent');
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: timeoutMs });
    const done = (answer: 'taken' | 'refused' | 'silent'): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.once(sign, () => done('taken'));
    socket.once('timeout', () => done('silent'));
    socket.once('close', () => done('silent'));
    socket.once('error', (error: NodeJS.ErrnoException) =>
      done(error.code === 'ECONNREFUSED' ? 'refused' : 'silent'),
    );
  });
}
