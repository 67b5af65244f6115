/**
 * Limits what one visitor takes of the public port: its connections, and its running requests. A
 * browser asks for many files at once, so further requests wait before any is refused.
 */

import { BlockList, isIPv6, type Socket, SocketAddress } from 'node:net';
import { ProblemError } from '#base/problem-error.ts';
import { createSemaphore, type Semaphore } from '#base/system/semaphore.ts';
import { createReadGate } from '../../server/read-gate.ts';

const connectionsPerVisitorMax = 128;
const waitingPerVisitorMax = 512;
const waitingMax = 8192;

/** An IPv6 visitor usually has a whole /64. */
export function visitorOf(address: string): string {
  const plain = address.replace(/^::ffff:(?=\d+\.)/i, '');
  if (!isIPv6(plain)) return plain;
  const canonical = new SocketAddress({ address: plain.replace(/%.*/, ''), family: 'ipv6' })
    .address;
  const [head = [], tail = []] = canonical
    .split('::')
    .map((half) => half.split(':').filter(Boolean));
  const zeros = Array<string>(8 - head.length - tail.length).fill('0');
  return [...head, ...zeros, ...tail].slice(0, 4).join(':');
}

/** Returns the listener for new connections. A proxy carries many visitors, and has no limit. */
export function limitConnections(proxies: readonly string[]): (socket: Socket) => void {
  const exempt = new BlockList();
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');
  for (const [address = '', bits] of proxies.map((proxy) => proxy.split('/')))
    exempt.addSubnet(address, Number(bits ?? (isIPv6(address) ? 128 : 32)), familyOf(address));
  const counts = new Map<string, number>();
  return (socket) => {
    const { remoteAddress: address = '' } = socket;
    if (exempt.check(address, familyOf(address))) return;
    const visitor = visitorOf(address);
    const count = counts.get(visitor) ?? 0;
    if (count >= connectionsPerVisitorMax) return void socket.destroy();
    counts.set(visitor, count + 1);
    socket.once('close', () => {
      const left = (counts.get(visitor) ?? 1) - 1;
      if (left === 0) counts.delete(visitor);
      else counts.set(visitor, left);
    });
  };
}

/** Calls `start` at the request's turn, which lasts until `ended` is aborted. Throws 429. */
export type TakeTurn = (address: string, ended: AbortSignal, start: () => void) => void;

export function createTurns(runningMax: number): TakeTurn {
  const visitors = new Map<string, { readonly turns: Semaphore; requests: number }>();
  let requests = 0;
  return (address, ended, start) => {
    const key = visitorOf(address);
    const visitor = visitors.get(key) ?? { turns: createSemaphore(runningMax), requests: 0 };
    const waiting = visitor.requests - runningMax;
    if (waiting >= waitingPerVisitorMax || (waiting >= 0 && requests >= waitingMax))
      throw new ProblemError('overloaded', 'too many requests at once', { status: 429 });
    visitors.set(key, visitor);
    visitor.requests += 1;
    requests += 1;
    const run = (): Promise<unknown> =>
      new Promise((resolve) => {
        ended.addEventListener('abort', resolve);
        if (ended.aborted) resolve(null);
        else start();
      });
    void visitor.turns
      .run(run, ended)
      .catch(() => undefined) // the visitor left before its turn
      .finally(() => {
        visitor.requests -= 1;
        requests -= 1;
        if (visitor.requests === 0) visitors.delete(key);
      });
  };
}

const smallBytesMax = 64 * 1024;
const smallPerTurn = 16;
const largePerTurn = 2;

/** Resolves with the block at its turn. Throws `overloaded`. */
export type BlockPace = (block: Uint8Array) => Promise<Uint8Array>;

/**
 * Hands few blocks to the responses of all visitors in each turn of the event loop. A limit for
 * each response would not do: the turn would grow with their number, and delay the heartbeats.
 * Small blocks have a queue of their own, so a page does not wait behind downloads.
 */
export function createBlockPace(): BlockPace {
  const small = createReadGate(smallPerTurn);
  const large = createReadGate(largePerTurn);
  return (block) =>
    new Promise((resolve, reject) => {
      const gate = block.length <= smallBytesMax ? small : large;
      gate((refusal) => (refusal ? reject(refusal) : resolve(block)));
    });
}
