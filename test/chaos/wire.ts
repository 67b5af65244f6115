/**
 * Sends the packets between the nodes of network.ts through wire.c, so that TCP itself meets the
 * delay, the loss and the queue of a long link. The nodes use CUBIC, as most Linux systems do.
 */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { line, sh } from './shell.ts';

export interface Wire {
  /** Sets the round trip between all nodes, and the share of packets that each direction loses. */
  distance(roundTripMs: number, loss?: number): void;
  between(a: number, b: number, roundTripMs: number): void;
  /** Limits what a node sends; 0 lifts the limit. Its router queues packets for `queueMs`. */
  uplink(node: number, kilobits: number, queueMs?: number): void;
  close(): void;
}

export interface WiredNode {
  readonly link: string;
  readonly namespace: string;
  readonly gateway: string;
}

export async function createWire(nodes: readonly WiredNode[]): Promise<Wire> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-wire-'));
  const program = join(dir, 'wire');
  await sh('cc', '-O2', '-o', program, join(import.meta.dirname, 'wire.c'), '-lm');
  await line('ip tuntap add wire0 mode tun');
  await line('ip link set wire0 txqueuelen 10000 up');
  await line('ip route add default dev wire0 table 100');
  // Packets return from the wire with the source address of a node.
  for (const device of ['all', 'wire0'])
    writeFileSync(`/proc/sys/net/ipv4/conf/${device}/rp_filter`, '0');
  for (const { link, namespace, gateway } of nodes) {
    await line(`ip rule add iif ${link} table 100`);
    await line(`ip -n ${namespace} route replace default via ${gateway} congctl cubic`);
  }
  const child = spawn(program, { stdio: ['pipe', 'ignore', 'inherit'] });
  child.once('spawn', () => rmSync(dir, { recursive: true }));
  const tell = (...words: unknown[]): void => void child.stdin.write(`${words.join(' ')}\n`);
  return {
    distance: (roundTripMs, loss = 0) => {
      for (const from of nodes.keys())
        for (const to of nodes.keys()) tell('path', from, to, roundTripMs / 2, loss);
    },
    between: (a, b, roundTripMs) => {
      tell('path', a, b, roundTripMs / 2, 0);
      tell('path', b, a, roundTripMs / 2, 0);
    },
    uplink: (node, kilobits, queueMs = 1000) => tell('uplink', node, kilobits, queueMs),
    close: () => void child.stdin.end(),
  };
}
