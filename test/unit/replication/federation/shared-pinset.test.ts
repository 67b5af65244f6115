/** Which of the pins that a peer no longer lists are removed here. The catalog is real. */
import { createHash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { expect, onTestFinished, test } from 'vitest';
import { pinPut } from '../../../../src/catalog/pin-request.ts';
import { queries } from '../../../../src/catalog/queries.ts';
import type { ClusterAllocation } from '../../../../src/daemons/cluster/rest.ts';
import type { DaemonClient } from '../../../../src/daemons/daemon-client.ts';
import type {
  MirrorChanges,
  Target,
} from '../../../../src/replication/federation/mirror-changes.ts';
import { readServicePinset } from '../../../../src/replication/federation/service-pinset.ts';
import { createSharedPinset } from '../../../../src/replication/federation/shared-pinset.ts';
import { takeOver } from '../../../../src/wire/adoption-rows.ts';
import type { Command } from '../../../../src/wire/command.ts';
import { createBench } from '../../catalog/log-writer.ts';

const cidOf = (n: number): string =>
  CID.createV1(0x55, create(0x12, createHash('sha256').update(`${n}`).digest())).toString();
const record = {
  secret: 's',
  peers: [{ node: 'a', kind: 'ipfs_cluster_service' as const, peerId: 'peer', addresses: [] }],
};

async function setUp(count: number, { isForeign = true, wallMs = 0 } = {}) {
  const bench = createBench();
  const cids = Array.from({ length: count }, (_, n) => cidOf(n));
  const copies = { replication_factor_min: 1, replication_factor_max: 1, allocations: ['peer'] };
  /** The pinset of the leader's peer, and what the other peers have besides. */
  const theirs = new Map<string, ClusterAllocation>(
    cids.map((cid) => [cid, { cid, name: '', ...copies }]),
  );
  const peers = structuredClone(record.peers);
  const elsewhere = new Set<string>();
  const query = async (name: 'stats', args: never) => ({ value: queries[name](bench.db, args) });
  const node = {
    stores: { catalog: { query } },
    directory: { isMember: () => true },
    replica: {
      mayAct: () => ({ term: 1 }),
      proposer: { propose: async (command: Command) => bench.run(command) },
    },
  };
  const client = {
    each: async (_schema: unknown, _ask: unknown, visit: (pin: ClusterAllocation) => void) =>
      theirs.forEach((pin) => void visit(pin)),
  } as unknown as DaemonClient;
  const change = {
    readPin: async (_to: Target, cid: string) => theirs.get(cid) ?? null,
    unpinShared: async (_to: Target, cid: string) => theirs.delete(cid),
    withdraw: async (_to: Target, cid: string) => theirs.delete(cid),
  } as unknown as MirrorChanges;
  const shared = createSharedPinset({
    change,
    isForeign,
    proofs: { isDue: () => true },
    copiesDefault: { min: 2, max: 3 },
    nowMs: () => 0,
    wallMs: () => wallMs,
    goneElsewhere: async (asked) => new Set(asked.filter((cid) => !elsewhere.has(cid))),
    onFailure: (_text, error) => expect.fail(String(error)),
  });
  const ours = (): string[] => cids.filter((cid) => queries['pins.get'](bench.db, { cid }));

  /** `meanwhile` runs after the pinset was listed. Returns the pins to add there. */
  async function round(meanwhile = (): unknown => null): Promise<string[]> {
    const there = await readServicePinset(client, AbortSignal.any([]), () => undefined);
    onTestFinished(there.close);
    meanwhile();
    const to = { client, node } as unknown as Target;
    const total = ours().length;
    const how = {
      to,
      record: { ...record, peers },
      there,
      cids,
      total,
      absent: total - there.size(),
      mayChange: () => true,
    };
    return (await shared.compare(how)).map(({ cid }) => cid);
  }

  await round();
  expect(ours()).toEqual(cids);
  return { bench, cids, theirs, elsewhere, shared, ours, round, peers };
}

test('a removal is followed only once no peer has the pin', async () => {
  const { theirs, elsewhere, ours, round } = await setUp(3);
  const pin = theirs.get(cidOf(0)) as ClusterAllocation;
  theirs.delete(pin.cid);
  await round(() => theirs.set(pin.cid, pin));
  theirs.delete(pin.cid);
  elsewhere.add(pin.cid);
  expect(await round()).toEqual([]);
  expect(ours()).toHaveLength(3);
  elsewhere.clear();
  await round();
  expect(ours()).toEqual([cidOf(1), cidOf(2)]);
});

test.each([
  ['the whole pinset is', 3, 3],
  ['more pins than the guard allows are', 150, 101],
])('if %s gone, all stay and are counted', async (_what, count, gone) => {
  const { cids, theirs, shared, ours, round } = await setUp(count);
  for (const cid of cids.slice(0, gone)) theirs.delete(cid);
  expect(await round()).toEqual([]);
  expect([ours().length, shared.held()]).toEqual([count, gone]);
});

test('a pin that was made again is not taken for the one that they removed', async () => {
  const { bench, theirs, ours, round } = await setUp(2);
  theirs.delete(cidOf(0));
  bench.run({ type: 'pin.rm', cid: cidOf(0), expectedVersion: null });
  bench.run(pinPut(cidOf(0), {}));
  await round();
  expect(await round()).toEqual([cidOf(0)]);
  expect(ours()).toHaveLength(2);
});

test('our removal reaches them, unless they pin it again meanwhile', async () => {
  const { bench, cids, theirs, ours, round } = await setUp(2);
  for (const cid of cids) bench.run({ type: 'pin.rm', cid, expectedVersion: null });
  const again = { ...theirs.get(cidOf(1)), timestamp: '2030-01-01T00:00:00Z' } as ClusterAllocation;
  await round(() => theirs.set(again.cid, again));
  await round();
  expect([[...theirs.keys()], ours()]).toEqual([[again.cid], [again.cid]]);
});

test("a withdrawal is never taken for a removal, and spares a user's pin", async () => {
  const { cids, theirs, ours, round, peers } = await setUp(2);
  const mirrored = {
    ...theirs.get(cidOf(0)),
    metadata: { bellwether: 'pin' },
  } as ClusterAllocation;
  theirs.set(mirrored.cid, mirrored);
  for (const peer of peers) peer.node = 'no-holder';
  await round();
  expect(theirs.size).toBe(2);
  await round();
  expect([...theirs.keys()]).toEqual([cidOf(1)]);
  expect(await round()).toEqual([]);

  // The holder has a service again, and the next leader's peer learns of the withdrawal late.
  for (const peer of peers) peer.node = 'a';
  theirs.set(mirrored.cid, mirrored);
  await round();
  theirs.delete(mirrored.cid);
  await round();
  expect([await round(), ours()]).toEqual([[mirrored.cid], cids]);
});

test.each([
  ["a new pin in the agents' federation", { isForeign: false }, false],
  ['an old pin that a service brings along', { isForeign: false, wallMs: 86_400_000 }, true],
  ["a pin of the operator's own cluster", { isForeign: true }, true],
])('whether rebalancing waits for the operator after %s', async (_what, how, waits) => {
  const { bench } = await setUp(1, how);
  expect(queries['index.get'](bench.db, takeOver.at()) !== null).toBe(waits);
});
