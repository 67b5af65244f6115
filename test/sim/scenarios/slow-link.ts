/** Directed scenarios of a large write on a link that needs many election timeouts to carry it. */
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import { createSimProposer } from '../proposer.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import {
  acting,
  broken,
  masters,
  otherThan,
  runFor,
  runUntil,
  type Scenario,
  withLeader,
} from './setup.ts';

/** 2 Mbit/s. */
const bytesPerMs = 250;
const rows = 16;
const rowBytes = 50_000;
const writeMsMax = 20_000;

function isLarge(message: Message): boolean {
  if (message.type === 'append') return message.entries.some(({ data }) => data.length > rowBytes);
  return message.type === 'propose' && message.items.some(({ data }) => data.length > rowBytes);
}

/** Begins a batch of 0.8 MB at `node`. The returned function tells whether it was applied. */
function beginLargeWrite(world: World, node: SimNode): () => boolean {
  const commands = Array.from({ length: rows }, (_, row) => ({
    type: 'index.put' as const,
    index: 'content_metadata' as const,
    key: `row-${row}`,
    value: { text: 'x'.repeat(rowBytes) },
    expectedVersion: null,
  }));
  let isApplied = false;
  const proposer = createSimProposer(world, world.prng.fork(), () => [node], writeMsMax);
  proposer.run({ type: 'batch', commands }, 1, (result) => {
    isApplied = result?.ok === true;
  });
  return () => isApplied;
}

function largeWrite(seed: number): boolean {
  return withLeader(seed, masters(3), (world, leader) => {
    runFor(world, 1000);
    for (const { number } of world.nodes) world.network.setRate(number, bytesPerMs);
    const used = new Set<string>();
    world.observer.tap((from, to, message) => {
      if (!isLarge(message)) return;
      const link = `${from.id} to ${to}`;
      if (used.has(link)) broken(world, 'sent-twice', `the write went twice from ${link}`);
      used.add(link);
    });
    const isApplied = beginLargeWrite(world, otherThan(leader, world.nodes));
    runUntil(world, writeMsMax, () => isApplied() || acting(world) !== leader);
    if (acting(world) !== leader) broken(world, 'lease-lost', `a write stopped ${leader.id}`);
    if (!isApplied()) broken(world, 'write-stuck', `no answer within ${writeMsMax} ms`);
    return true;
  });
}

export const slowLinkScenarios: readonly Scenario[] = [
  { name: 'a large write crosses each slow link once, and the leader acts', play: largeWrite },
];
