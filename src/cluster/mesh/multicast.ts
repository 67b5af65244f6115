/**
 * The mDNS sockets, one per network interface and IP version. Interfaces change, and a firewall or
 * another program may block the port, so a failure is reported and retried at the next refresh.
 */
import { createSocket, type Socket } from 'node:dgram';
import type { NetworkInterfaceInfo } from 'node:os';
import { systemCode } from '#base/error.ts';
import { networkedCards } from '#base/network-cards.ts';

const port = 5353;
const groups = {
  IPv4: { type: 'udp4', group: '224.0.0.251' },
  IPv6: { type: 'udp6', group: 'ff02::fb' },
} as const;

export interface MulticastDeps {
  readonly onPacket: (packet: Buffer) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Multicast {
  /** Listens on exactly these interfaces, given as by `os.networkInterfaces()`. */
  look(cards: Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>): void;
  /** Sends a packet on all of them. */
  send(packet: Uint8Array): void;
  close(): void;
}

interface Endpoint {
  readonly type: 'udp4' | 'udp6';
  readonly group: string;
  /** The card as the system calls it: by an address, or by its name. */
  readonly via: string;
}

function endpointsOf(cards: Parameters<Multicast['look']>[0]): Endpoint[] {
  return networkedCards(cards).flatMap(([name, addresses]) => {
    const ip4 = addresses.find(({ family }) => family === 'IPv4');
    const ip6 = addresses.find(({ family }) => family === 'IPv6');
    return [
      ...(ip4 ? [{ ...groups.IPv4, via: ip4.address }] : []),
      ...(ip6 ? [{ ...groups.IPv6, via: `::%${name}` }] : []),
    ];
  });
}

/** Repeated, because an interface that was removed and added again has left its groups. */
function join(socket: Socket, { group, via }: Endpoint): void {
  socket.setMulticastInterface(via);
  try {
    socket.addMembership(group, via);
  } catch (error) {
    // The socket has already joined the group.
    if (systemCode(error) !== 'EADDRINUSE') throw error;
  }
}

export function createMulticast({ onPacket, onFailure }: MulticastDeps): Multicast {
  const open = new Map<string, { readonly socket: Socket; readonly place: Endpoint }>();

  const tell = ({ via }: Endpoint, error: unknown): void =>
    onFailure(`mDNS does not work on ${via}`, error);

  function drop({ via }: Endpoint): void {
    open.get(via)?.socket.close();
    open.delete(via);
  }

  function tryToJoin(socket: Socket, place: Endpoint): void {
    try {
      join(socket, place);
    } catch (error) {
      drop(place);
      tell(place, error);
    }
  }

  function listen(place: Endpoint): void {
    const { type, via } = place;
    const socket = createSocket({ type, reuseAddr: true, ipv6Only: type === 'udp6' });
    open.set(via, { socket, place });
    socket.on('message', onPacket);
    socket.on('error', (error) => {
      drop(place);
      tell(place, error);
    });
    socket.bind(port, () => tryToJoin(socket, place));
  }

  return {
    look: (cards) => {
      const places = new Map(endpointsOf(cards).map((place) => [place.via, place]));
      for (const { place } of open.values()) if (!places.has(place.via)) drop(place);
      for (const place of places.values()) {
        const known = open.get(place.via);
        if (known === undefined) listen(place);
        else tryToJoin(known.socket, place);
      }
    },
    send: (packet) => {
      for (const { socket, place } of open.values())
        socket.send(packet, port, place.group, (error) => {
          if (error !== null) tell(place, error);
        });
    },
    close: () => {
      for (const { place } of open.values()) drop(place);
    },
  };
}
