/**
 * Reads how many bytes of each TCP connection the peer has not acknowledged. The kernel takes
 * megabytes at once, so a write that has ended says little about a slow link. Only Linux tells.
 */
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';

/** The local port, the remote port and the send queue of an established connection, in hex. */
const rowPattern = /^ *\d+: \w+:(\w{4}) \w+:(\w{4}) 01 (\w{8}):/gm;

export const portsOf = (socket: Pick<Socket, 'localPort' | 'remotePort'>): string =>
  `${socket.localPort} ${socket.remotePort}`;

/** The bytes by `portsOf`. It never rejects, and is empty where the system does not tell. */
export async function readSendQueues(): Promise<ReadonlyMap<string, number>> {
  const queues = new Map<string, number>();
  for (const file of ['/proc/net/tcp', '/proc/net/tcp6']) {
    const text = await readFile(file, 'latin1').catch(() => '');
    for (const [, ...fields] of text.matchAll(rowPattern)) {
      const [localPort, remotePort, bytes = 0] = fields.map((hex) => Number.parseInt(hex, 16));
      const ports = portsOf({ localPort, remotePort });
      queues.set(ports, (queues.get(ports) ?? 0) + bytes);
    }
  }
  return queues;
}
