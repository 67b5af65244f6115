/**
 * Chooses a daemon's ports: those of its last start, else the configured ones, else the next free
 * ones. A process that holds a port is reported and left alone. Reserved ports are skipped, as are
 * those of this agent's other daemons, even while they are down. A port that also carries UDP
 * (QUIC) must be free in both protocols.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { basename } from 'node:path';
import { systemCode } from '#base/error.ts';
import { CauseError } from './cause.ts';
import { ownerOf, type ProcessInfo, type Protocol } from './proc.ts';

const triesMax = 200;
/** Used only if configured explicitly. A follower's proxy, if there is one, listens here. */
const reserved: ReadonlySet<number> = new Set([9098]);

export interface ChosenPorts {
  readonly ports: Readonly<Record<string, number>>;
  /** Messages about ports that differ from the configured ones. */
  readonly notes: readonly string[];
}

/** Whether the bind failed because the port is in use or forbidden to this user. */
const isTaken = (thrown: unknown): boolean => ['EADDRINUSE', 'EACCES'].includes(systemCode(thrown));

/** A machine without IPv6 has no listener there. */
const lacksFamily = (thrown: unknown): boolean =>
  ['EAFNOSUPPORT', 'EADDRNOTAVAIL'].includes(systemCode(thrown));

/** Whether the port is free on all addresses. A listener may hold it in IPv6 alone. */
async function isFreeTcp(port: number): Promise<boolean> {
  for (const host of ['0.0.0.0', '::']) {
    const server = createServer();
    try {
      server.listen({ port, host, ipv6Only: host === '::', exclusive: true });
      await once(server, 'listening');
      await once(server.close(), 'close');
    } catch (thrown) {
      if (isTaken(thrown)) return false;
      if (!lacksFamily(thrown)) throw thrown;
    }
  }
  return true;
}

async function isFreeUdp(port: number): Promise<boolean> {
  const socket = createSocket({ type: 'udp4', reuseAddr: false });
  try {
    socket.bind({ port, address: '0.0.0.0', exclusive: true });
    await once(socket, 'listening');
    return true;
  } catch (thrown) {
    if (isTaken(thrown)) return false;
    throw thrown;
  } finally {
    socket.close();
  }
}

export interface PortRequests {
  readonly title: string;
  readonly wanted: Readonly<Record<string, number>>;
  /** Names of the ports that it uses for UDP as well. */
  readonly udp?: readonly string[];
  /** The ports of its last start, if the same ports were requested then. */
  readonly last: Readonly<Record<string, number>> | null;
  /** Belongs to another daemon of this agent. */
  readonly claimed: (port: number) => boolean;
  /** Reserves it on this machine; false: another agent was first. */
  readonly reserve?: (port: number) => Promise<boolean>;
  /** Whether this agent started the process for this daemon, although no note describes it. */
  readonly isOrphan: (owner: ProcessInfo) => boolean;
}

/** Returns the protocol in which the port is in use, or null if it is free. */
async function takenIn(port: number, udp: boolean): Promise<Protocol | null> {
  if (!(await isFreeTcp(port))) return 'tcp';
  return udp && !(await isFreeUdp(port)) ? 'udp' : null;
}

async function noteFor(name: string, port: number, requests: PortRequests): Promise<string> {
  if (!requests.claimed(port) && (await requests.reserve?.(port)) === false)
    return `${requests.title}: ${name} port ${port} belongs to another managed daemon`;
  const taken = await takenIn(port, requests.udp?.includes(name) === true);
  const at = `${requests.title}: ${name} port ${port}${taken === 'udp' ? ' (UDP)' : ''}`;
  if (requests.claimed(port) || taken === null)
    return `${at} belongs to another daemon of this agent`;
  const owner = await ownerOf(port, taken);
  if (owner === null) return `${at} is held by a process that this user cannot inspect`;
  const [command = 'unknown', ...rest] = owner.argv;
  const line = [basename(command), ...rest].join(' ').slice(0, 200);
  const orphan = requests.isOrphan(owner)
    ? ', left behind by an earlier run of this agent that kept no record of it'
    : '';
  return `${at} is held by pid ${owner.pid} (${line})${orphan}`;
}

export async function choosePorts(requests: PortRequests): Promise<ChosenPorts> {
  const ports: Record<string, number> = {};
  const notes: string[] = [];
  const usable = async (name: string, port: number): Promise<boolean> =>
    !requests.claimed(port) &&
    !Object.values(ports).includes(port) &&
    // First, because the test of a port binds it for a moment.
    (await requests.reserve?.(port)) !== false &&
    (await takenIn(port, requests.udp?.includes(name) === true)) === null;
  for (const [name, wanted] of Object.entries(requests.wanted)) {
    const last = requests.last?.[name];
    if (last !== undefined && (await usable(name, last))) {
      ports[name] = last;
      if (last !== wanted) notes.push(`${requests.title}: ${name} stays on port ${last}`);
      continue;
    }
    let port = wanted;
    // A reserved port is allowed if it was requested explicitly.
    const kept = (): boolean => port !== wanted && reserved.has(port);
    for (let tries = 0; kept() || !(await usable(name, port)); tries++) {
      if (tries === 0) notes.push(await noteFor(name, port, requests));
      if (tries === triesMax || port === 65_535)
        throw new CauseError('port-in-use', `no free port from ${wanted} to ${port} for ${name}`);
      port += 1;
    }
    ports[name] = port;
    if (port !== wanted) notes.push(`${requests.title}: ${name} takes port ${port} instead`);
  }
  return { ports, notes };
}
