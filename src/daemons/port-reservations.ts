/**
 * Keeps the agents of one machine from choosing the same port. A daemon binds its ports seconds
 * after they were chosen, and two kubos would even share a swarm port without an error.
 *
 * A reservation is an abstract socket: like a port it belongs to one network namespace, and it ends
 * with its process. Only Linux has them.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { systemCode } from '#base/error.ts';

export interface PortReservations {
  /** Returns false if another daemon has reserved the port. */
  reserve(port: number): Promise<boolean>;
  /** Ends all reservations but those of these ports. */
  keep(ports: readonly number[]): void;
}

export function createPortReservations(): PortReservations {
  const held = new Map<number, Server>();
  return {
    reserve: async (port) => {
      if (held.has(port) || process.platform !== 'linux') return true;
      const server = createServer((socket) => socket.destroy()).unref();
      try {
        await once(server.listen(`\0bellwether-port-${port}`), 'listening');
        held.set(
          port,
          server.on('error', () => undefined),
        );
        return true;
      } catch (thrown) {
        // Where such sockets are forbidden, the daemon starts without a reservation.
        return systemCode(thrown) !== 'EADDRINUSE';
      }
    },
    keep: (ports) => {
      for (const [port, server] of held)
        if (!ports.includes(port)) {
          server.close();
          held.delete(port);
        }
    },
  };
}
