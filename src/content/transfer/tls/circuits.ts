/**
 * Joins two members that can't dial each other, such as two behind NAT, through a third that both
 * can dial. The third is the hub.
 *
 * One member sends `meet` on its link to the hub. The hub sends both a `call` with a secret token.
 * Each dials the hub again and presents the token, and the hub then passes the bytes between these
 * two legs. The result is an ordinary link. The hub vouches for who is at its other end, and could
 * read it, but as a member it may ask for any block anyway, and blocks are hashed on arrival.
 */
import { randomBytes } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import type { Ms } from '#base/brand.ts';
import type { SendLimit, Throttle } from '../send-limit.ts';
import { encodeHubCall, frameTypes, type HubCall, protocolError, tokenBytes } from './frames.ts';
import { readExactly, type Secured } from './handshake.ts';
import type { Link } from './link.ts';

/** Enough for every pair of the 32 members that keep a full mesh. */
const circuitsMax = 512;
/** Both legs must arrive within this time. */
export const circuitMsMax: Ms = 8000;
/** Both ends probe their link much more often, so an idle circuit has lost them. */
const idleMsMax: Ms = 60_000;
/** The hub's sign that both legs are there. */
const joined = Uint8Array.of(1);

/** Presents the token on a new connection to the hub. Resolves when the other leg is there too. */
export async function enterCircuit(socket: TLSSocket, { token }: HubCall): Promise<void> {
  socket.write(token);
  await readExactly(socket, joined.length);
}

export interface HubDeps {
  readonly limit: SendLimit;
  /** A direct link to this peer, if its release knows circuits. */
  readonly linkFrom: (peer: string) => Link | null;
}

export interface Hub {
  /** Calls both ends of a new circuit, or tells `from` that it can't. */
  meet(from: Link, peer: string): void;
  /** Takes a connection that was dialled as a leg. */
  enter(leg: Secured): Promise<void>;
  /** Ends the circuits that have such a peer at one end. */
  close(isGone: (peer: string) => boolean): void;
}

interface Circuit {
  readonly ends: readonly string[];
  readonly legs: Map<string, TLSSocket>;
  readonly timer: NodeJS.Timeout;
}

/** Copies one direction of a circuit, a slice at a time, until a socket ends. */
async function pass(source: TLSSocket, target: TLSSocket, throttle: Throttle): Promise<void> {
  for await (const chunk of source as AsyncIterable<Buffer>)
    for (let rest = chunk; rest.length > 0;) {
      const slice = rest.subarray(0, Math.min(rest.length, throttle.sliceBytes()));
      rest = rest.subarray(slice.length);
      await throttle.turn(slice.length);
      await new Promise((resolve) => target.write(slice, resolve));
    }
}

export function createHub({ limit, linkFrom }: HubDeps): Hub {
  const circuits = new Map<string, Circuit>();

  function end(token: string): void {
    const circuit = circuits.get(token);
    circuits.delete(token);
    clearTimeout(circuit?.timer);
    for (const socket of circuit?.legs.values() ?? []) socket.destroy();
  }

  function meet(from: Link, peer: string): void {
    // A pair has one circuit. If both ask at once, the calls for the first answer the second too.
    for (const [key, { ends, legs }] of circuits) {
      if (peer === from.peer || !ends.includes(peer) || !ends.includes(from.peer)) continue;
      if (legs.size < ends.length) return;
      end(key);
    }
    const to = linkFrom(peer);
    if (to === null || peer === from.peer || circuits.size >= circuitsMax) {
      from.signal(frameTypes.unmet, Buffer.from(peer));
      return;
    }
    const token = randomBytes(tokenBytes);
    const key = token.toString('hex');
    const timer = setTimeout(end, circuitMsMax, key).unref();
    circuits.set(key, { ends: [from.peer, peer], legs: new Map(), timer });
    from.signal(frameTypes.call, encodeHubCall({ token, flags: to.flags, peer }));
    to.signal(frameTypes.call, encodeHubCall({ token, flags: from.flags, peer: from.peer }));
  }

  function join(token: string, { legs, timer }: Circuit): void {
    clearTimeout(timer);
    const over = (): void => end(token);
    for (const [peer, socket] of legs) {
      socket.write(joined);
      socket.setTimeout(idleMsMax, over);
      for (const source of legs.values())
        if (source !== socket) pass(source, socket, limit.throttleOf(peer)).then(over, over);
    }
  }

  async function enter({ socket, peer }: Secured): Promise<void> {
    const token = (await readExactly(socket, tokenBytes)).toString('hex');
    const circuit = circuits.get(token);
    if (!circuit?.ends.includes(peer) || circuit.legs.has(peer))
      throw protocolError('it was not called');
    circuit.legs.set(peer, socket);
    socket.once('close', () => end(token));
    if (circuit.legs.size === circuit.ends.length) join(token, circuit);
  }

  return {
    meet,
    enter,
    close: (isGone) => {
      for (const [token, { ends }] of circuits) if (ends.some(isGone)) end(token);
    },
  };
}
