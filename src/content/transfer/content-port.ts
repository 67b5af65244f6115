/** The content port. It listens, lists its addresses, and limits the handshakes under way. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { getNetConfig, getThinWaistAddresses } from '@libp2p/utils';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';

const handshakeMsMax: Ms = 10_000;
const handshakesMax = 1024;
/** A whole cluster behind one address may start at once. */
const handshakesPerHostMax = 128;
export const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 15_000 };

export interface PortOptions {
  readonly listen: readonly string[];
  /** Empty: the addresses that it listens on. */
  readonly announce: readonly string[];
}

export interface ContentPort {
  /** The current addresses. The machine's addresses may change while the port is open. */
  addresses(): string[];
  close(): void;
}

/** Resolves when the connection's handshake has ended. */
export type OnConnection = (socket: Socket) => Promise<void>;

export const remoteAddressOf = ({ remoteFamily, remoteAddress, remotePort }: Socket): string =>
  `/ip${remoteFamily === 'IPv6' ? 6 : 4}/${remoteAddress}/tcp/${remotePort}`;

export async function openContentPort(
  options: PortOptions,
  onConnection: OnConnection,
): Promise<ContentPort> {
  const servers = new Map<Server, Multiaddr>();
  const pending = new Map<Socket, string | undefined>();
  let listed: string[] = [];

  async function accept(socket: Socket): Promise<void> {
    // An error closes the socket, and its user notices that.
    socket.on('error', () => undefined);
    const ofHost = [...pending.values()].filter((host) => host === socket.remoteAddress).length;
    if (pending.size >= handshakesMax || ofHost >= handshakesPerHostMax)
      return void socket.destroy();
    pending.set(socket, socket.remoteAddress);
    const late = setTimeout(() => socket.destroy(), handshakeMsMax);
    try {
      await onConnection(socket);
    } catch {
      socket.destroy();
    } finally {
      clearTimeout(late);
      pending.delete(socket);
    }
  }

  function close(): void {
    for (const server of servers.keys()) server.close();
    for (const socket of pending.keys()) socket.destroy();
  }

  for (const text of options.listen) {
    try {
      const address = multiaddr(text);
      const { host, port, type } = getNetConfig(address);
      const server = createServer(socketOptions, (socket) => void accept(socket));
      await once(server.listen({ host, port, ipv6Only: type === 'ip6' }), 'listening');
      // A failed accept, as with too many open files, must not end the thread.
      server.on('error', () => undefined);
      servers.set(server, address);
    } catch (cause) {
      // Many machines have no IPv6.
      if (text.startsWith('/ip6/') && options.listen.some((one) => one.startsWith('/ip4/')))
        continue;
      close();
      const why = `content can't listen on ${text}: ${errorText(cause)}`;
      throw new AgentError('port-in-use', why, { cause });
    }
  }

  return {
    addresses: () => {
      if (options.announce.length > 0) return [...options.announce];
      try {
        listed = [...servers].flatMap(([server, address]) =>
          getThinWaistAddresses(address, (server.address() as AddressInfo).port).map(String),
        );
      } catch {
        // Listing interfaces needs a file descriptor; with none free, keep the last list.
      }
      return listed;
    },
    close,
  };
}
