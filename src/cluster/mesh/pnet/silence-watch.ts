/**
 * Gives every connection a deadline. When a NAT or firewall forgets a connection, TCP retransmits
 * for a quarter of an hour, and its keep-alive does not run while data is unacknowledged.
 *
 * A connection advances when bytes arrive, so a node that only receives sends probes too. Older
 * releases do not. For them it also counts when a write that had to wait ends, or when the kernel's
 * send queue shrinks. So a slow link is not cut, however long an answer waits in its queue.
 * Time is counted in ticks of a timer, so a stall of this process counts against no peer.
 */

import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import type { Ms } from '#base/brand.ts';

const tickMs: Ms = 1000;
/** A peer is probed after this long without traffic in one of the two directions. */
const probeMs: Ms = 6000;
/** A peer that has not answered its probe by now is reported. */
export const silentMsMin: Ms = 10_000;
/** This leaves ten seconds to dial again within half a minute. */
const quietMsMax: Ms = 20_000;
/**
 * A write counts as waiting from this size on. TLS holds even a small write until the next turn of
 * the event loop, and the kernel then takes it whether the peer is there or not.
 */
const blockedBytesMin = 16 * 1024;

export interface WatchedConnection {
  readonly peer: string;
  readonly socket: Pick<
    Socket,
    | 'bytesRead'
    | 'bytesWritten'
    | 'writableLength'
    | 'isPaused'
    | 'destroyed'
    | 'localPort'
    | 'remotePort'
  >;
  /** Sends a few bytes that a peer of any release answers. */
  probe(): void;
  /** Ends the connection without waiting for the peer. */
  cut(): void;
}

export interface SilenceWatch {
  /** Watches the connection until its socket is destroyed. */
  add(connection: WatchedConnection): void;
  /** For how long none of the peer's connections has advanced; null if it has none. */
  quietMsOf(peer: string): Ms | null;
  stop(): void;
}

/** The socket's counters at the last tick, and for how long they have stood still. */
interface Progress {
  read: number;
  flushed: number;
  wasBlocked: boolean;
  /** The kernel's send queue when it was last read, or 0. */
  queued: number;
  quietMs: Ms;
  unsentMs: Ms;
}

/** The local port, the remote port and the send queue of an established connection, in hex. */
const rowPattern = /^ *\d+: \w+:(\w{4}) \w+:(\w{4}) 01 (\w{8}):/gm;

const portsOf = (socket: Pick<Socket, 'localPort' | 'remotePort'>): string =>
  `${socket.localPort} ${socket.remotePort}`;

/**
 * Reads how many bytes of each TCP connection the peer has not acknowledged. The kernel takes
 * megabytes at once, so a write that has ended says little about a slow link. Only Linux tells. The
 * bytes by `portsOf`. It never rejects, and is empty where the system does not tell.
 */
async function readSendQueues(): Promise<ReadonlyMap<string, number>> {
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

export function createSilenceWatch(onTick?: () => void, sendQueues = readSendQueues): SilenceWatch {
  const peers = new Map<string, Map<WatchedConnection, Progress>>();
  let timer: NodeJS.Timeout | null = null;
  let isReading = false;

  function check(connection: WatchedConnection, last: Progress): void {
    const { socket } = connection;
    const flushed = socket.bytesWritten - socket.writableLength;
    const hasSent = flushed > last.flushed;
    // A socket that this process does not read can't show that its peer is there.
    const advances =
      socket.bytesRead > last.read || (last.wasBlocked && hasSent) || socket.isPaused();
    last.read = socket.bytesRead;
    last.flushed = flushed;
    last.wasBlocked = socket.writableLength >= blockedBytesMin;
    if (advances) last.queued = 0;
    last.quietMs = advances ? 0 : last.quietMs + tickMs;
    last.unsentMs = hasSent ? 0 : last.unsentMs + tickMs;
    if (last.quietMs >= quietMsMax) connection.cut();
    else if (last.quietMs === probeMs || last.unsentMs >= probeMs) {
      // A peer that only sends must hear from this side too.
      last.unsentMs = 0;
      connection.probe();
    }
  }

  /** Asks the kernel, which is done only while a probe is unanswered. */
  async function checkQueues(): Promise<void> {
    const overdue = [...peers.values()]
      .flatMap((connections) => [...connections])
      .filter(([, { quietMs }]) => quietMs > probeMs);
    if (isReading || overdue.length === 0) return;
    isReading = true;
    const queues = await sendQueues();
    isReading = false;
    for (const [{ socket }, last] of overdue) {
      const queued = queues.get(portsOf(socket)) ?? last.queued;
      if (queued < last.queued) last.quietMs = 0;
      last.queued = queued;
    }
  }

  function tick(): void {
    for (const [peer, connections] of peers) {
      for (const [connection, last] of connections)
        if (connection.socket.destroyed) connections.delete(connection);
        else check(connection, last);
      if (connections.size === 0) peers.delete(peer);
    }
    void checkQueues();
    onTick?.();
  }

  return {
    add: (connection) => {
      const connections = peers.get(connection.peer) ?? new Map<WatchedConnection, Progress>();
      connections.set(connection, {
        read: 0,
        flushed: 0,
        wasBlocked: false,
        queued: 0,
        quietMs: 0,
        unsentMs: 0,
      });
      peers.set(connection.peer, connections);
      timer ??= setInterval(tick, tickMs).unref();
    },
    quietMsOf: (peer) => {
      const open = [...(peers.get(peer) ?? [])].filter(([{ socket }]) => !socket.destroyed);
      return open.length === 0 ? null : Math.min(...open.map(([, { quietMs }]) => quietMs));
    },
    stop: () => {
      if (timer !== null) clearInterval(timer);
      timer = null;
      peers.clear();
    },
  };
}
