/** The real leader over nodes that fetch at once, drop when released, and collect 30 s later. */
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Limits } from '#replication/machine/limits.ts';
import { pinStatus } from '../fake-engine.ts';
import { startLeader } from './test-leader.ts';

const collectMs = 30_000;

interface Setting {
  /** By default every byte matters, so that small pins move. */
  readonly limits?: Partial<Limits>;
  readonly zones?: Record<string, string>;
  /** The part of a copy that its node shares with no other. */
  readonly ownShare?: number;
}

export function startFleet(
  capacities: Record<string, number>,
  pins: readonly PinRecord[],
  { zones = {}, ownShare = 1, limits = { notableBytes: 0 } }: Setting = {},
) {
  const names = Object.keys(capacities);
  const roles = Object.fromEntries(names.map((name) => [name, 'master' as const]));
  const leader = startLeader(pins, { roles, zones, limits });
  const sizes = new Map(pins.map(({ cid, bytes }) => [cid, bytes ?? 0]));
  const disks = names.map((name) => ({
    name,
    held: new Set<string>(),
    strays: new Set<string>(),
    fetching: new Set<string>(),
    failed: new Set<string>(),
    garbage: [] as { atMs: number; bytes: number }[],
    stored: 0,
  }));
  const tally = { bytes: 0, returns: 0, fewestCopies: Infinity };
  const left = new Set<string>();
  /** Pins whose new copies never finish. */
  const slow = new Set<string>();
  /** Nodes that cannot store new copies. */
  const broken = new Set<string>();
  let applied = 0;

  function follow(cid: string, peers: readonly string[], isMove: boolean): void {
    for (const disk of disks) {
      const isWanted = peers.includes(disk.name);
      if (!isWanted) disk.failed.delete(cid);
      if (!isWanted && disk.held.has(cid)) disk.strays.add(cid);
      if (!isWanted || disk.strays.delete(cid) || disk.held.has(cid)) continue;
      if (broken.has(disk.name)) disk.failed.add(cid);
      if (disk.failed.has(cid)) continue;
      if (slow.has(cid)) disk.fetching.add(cid);
      disk.held.add(cid);
      disk.stored += sizes.get(cid) ?? 0;
      if (isMove) tally.bytes += sizes.get(cid) ?? 0;
      if (left.has(`${disk.name} ${cid}`)) tally.returns += 1;
    }
  }

  function second(): void {
    const nowMs = leader.clock.monoMs;
    for (const entry of leader.seen.entries.slice(applied))
      for (const one of entry.type === 'batch' ? entry.commands : [entry])
        if (one.type === 'allocation.set') follow(one.cid, one.peers, true);
    applied = leader.seen.entries.length;
    for (const disk of disks) {
      const node = leader.node(disk.name);
      for (const cid of node.released.filter((one) => disk.strays.delete(one))) {
        disk.held.delete(cid);
        left.add(`${disk.name} ${cid}`);
        disk.garbage.push({ atMs: nowMs, bytes: ownShare * (sizes.get(cid) ?? 0) });
        const copies = disks.filter(({ held }) => held.has(cid)).length;
        tally.fewestCopies = Math.min(tally.fewestCopies, copies);
      }
      while (nowMs - (disk.garbage[0]?.atMs ?? nowMs) >= collectMs)
        disk.stored -= disk.garbage.shift()?.bytes ?? 0;
      node.bytesStored = disk.stored;
      node.bytesFree = Math.max(0, (capacities[disk.name] ?? 0) - disk.stored);
      node.garbageForMs = disk.garbage[0] && nowMs - disk.garbage[0].atMs;
      const listed = [
        ...[...disk.strays].map((cid) => pinStatus(cid, 'pinned')),
        ...[...disk.fetching].map((cid) => pinStatus(cid, 'fetching')),
        ...[...disk.failed].map((cid) => pinStatus(cid, 'failed')),
      ];
      if (listed.length + node.listed.length > 0) node.listed = listed;
      node.sizeOf = (cid) => {
        const bytes = sizes.get(cid) ?? 0;
        return disk.held.has(cid) ? { bytes, ownBytes: ownShare * bytes } : null;
      };
    }
    leader.settle(1000);
  }

  function run(seconds: number): void {
    for (let i = 0; i < seconds; i++) second();
  }

  const progress = () => leader.machine.summary()?.rebalance;

  /** Runs until the leader has called the nodes balanced for a minute. */
  function rest(): void {
    for (let calm = 0, seconds = 0; calm < 60; seconds++) {
      if (seconds === 3000) throw new Error(`no rest: ${JSON.stringify(progress())}`);
      second();
      calm = progress()?.state === 'balanced' ? calm + 1 : 0;
    }
  }

  for (const { cid, allocation } of pins) follow(cid, allocation.peers, false);
  const stored = () => Object.fromEntries(disks.map(({ name, stored }) => [name, stored]));
  return { ...leader, run, rest, progress, tally, stored, slow, broken, disks };
}
