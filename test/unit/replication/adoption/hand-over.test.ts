/** Which kubo pins a node takes when the adoption finishes. The catalog is real. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { expect, onTestFinished, test } from 'vitest';
import type { Command } from '#base/wire/cluster/command.ts';
import { adoptionProgress, adoptionState } from '#base/wire/replication/adoption-rows.ts';
import { queries } from '#cluster/catalog/queries.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createHandOver } from '#replication/adoption/hand-over.ts';
import { intakeOf } from '#replication/adoption/intake.ts';
import { createBench } from '../../cluster/catalog/log-writer.ts';

const cidOf = (n: number): CID =>
  CID.createV0(create(0x12, createHash('sha256').update(`${n}`).digest()));
const v0 = (n: number): string => `${cidOf(n)}`;
const v1 = (n: number): string => `${cidOf(n).toV1()}`;
const ours = 'bellwether:c1';

/** Serves recursive pins, as CIDs with their names. */
async function serveKubo(pins: Map<string, string>): Promise<string> {
  const server = createServer((request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://kubo');
    const Cid = query.get('arg') ?? '';
    if (pathname.endsWith('pin/add')) pins.set(Cid, query.get('name') ?? '');
    const Name = query.get('type') === 'direct' ? undefined : pins.get(Cid);
    if (pathname.endsWith('pin/rm')) pins.delete(Cid);
    if (Name === undefined) response.writeHead(500).end(`{"Message":"${Cid} is not pinned"}`);
    else response.end(`${JSON.stringify({ Cid, Name })}\n`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("only the peer's pins are taken, and none while it alone protects a wanted copy", async () => {
  const bench = createBench();
  const nodes = new Map([
    ['here', 'a'],
    ['there', 'b'],
  ]);
  for (const n of [1, 2, 3, 4, 5]) {
    const factors = { replication_factor_min: 1, replication_factor_max: 1 };
    const pin = { cid: v0(n), name: '', ...factors, allocations: [n === 5 ? 'there' : 'here'] };
    const context = { nodes, usual: { min: 1, max: 1 }, term: 1, nowMs: 0 };
    for (const known of queries['clusterPins.get'](bench.db, { cids: [v1(n)] }))
      bench.run({ type: 'batch', commands: [...intakeOf([pin], known, context).commands] });
  }
  bench.run({ type: 'pin.rm', cid: v1(3), expectedVersion: null });
  const peers = [{ id: 'here', name: '', kubo: 'k', addresses: [], node: 'a' }];
  const value = { peers, isFinishing: true };
  bench.run({ type: 'index.put', ...adoptionState.at(), value, expectedVersion: null });
  const stay = {
    [v0(2)]: '', // our own pin is missing
    [v0(4)]: 'mine',
    [v1(4)]: ours,
    [v0(5)]: '', // allocated to another peer
    [v0(6)]: '', // not in the pinset
  };
  const pins = new Map(Object.entries({ [v0(1)]: '', [v1(1)]: ours, [v0(3)]: '', ...stay }));
  const endpoint = { url: await serveKubo(pins), authorization: null, tls: null };
  const query = async (name: 'stats', args: never) => ({ value: queries[name](bench.db, args) });
  const proposer = { propose: async (command: Command) => bench.run(command) };
  const node = {
    self: 'a',
    stores: { catalog: { query } },
    replica: { proposer },
    peers: { serve: () => undefined },
  };
  const handOver = createHandOver({
    engine: 'kubo',
    node: () => node as unknown as Node,
    daemons: () => ({ one: () => ({ endpoint: () => endpoint }) }) as unknown as Daemons,
    onFailure: (_text, error) => expect.fail(String(error)),
  });
  handOver.start();
  onTestFinished(handOver.stop);
  await expect
    .poll(() => queries['index.get'](bench.db, adoptionProgress.at('a'))?.value)
    .toMatchObject({ taken: 1, removed: 1, left: 1, isDone: false });
  expect(Object.fromEntries(pins)).toEqual({ [v0(1)]: ours, ...stay });
});
