/** The usage route, and rules in batches, on a real catalog. */
import { expect, test } from 'vitest';
import type { Agent } from '#api/http/agent.ts';
import { AgentError } from '#base/error.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { nobodysCid } from '../../../../conformance/content.ts';
import { allocate, cidOf } from '../../../cluster/catalog/log-writer.ts';
import { useNodes } from '../../../files/names/cluster.ts';

const nodeOf = useNodes();
const hourMs = 3_600_000;
const members = [
  { name: 'growing', role: 'master', tags: { disk: 'ssd' } },
  { name: 'new', role: 'worker', tags: { disk: 'ssd' } },
  { name: 'shrinking', role: 'worker', tags: {} },
  { name: 'silent', role: 'worker', tags: {} },
  { name: 'witness', role: 'witness', tags: {} },
].map((member) => ({ ...member, peerId: `peer-${member.name}`, zone: 'z' }));
const hourly = (bytesAt: (hour: number) => number) =>
  Array.from({ length: 48 }, (_, hour) => [hour * hourMs, bytesAt(hour)]);
const histories: Record<string, number[][]> = {
  growing: hourly((hour) => 1000 * hour),
  new: [0, 1].map((minute) => [minute * 60_000, minute * 1e9]),
  shrinking: hourly((hour) => 1e6 - hour),
};

function setUp() {
  const node = nodeOf();
  node.agent.members = members;
  const stores = {
    ...node.agent.stores(),
    upkeep: async (peer: string) => {
      if (peer === 'peer-silent') throw new AgentError('timeout', 'no answer');
      return { bytesStored: 48_000, bytesFree: 72_000 };
    },
  };
  const history = async ({ node }: { node: string }) => histories[node];
  node.agent.stores = () => stores as unknown as ReturnType<typeof node.agent.stores>;
  node.agent.monitoring = () => ({ history }) as unknown as ReturnType<Agent['monitoring']>;
  return node;
}

test('only a store that has grown for some time has a forecast', async () => {
  const { nodes } = (await setUp().call('GET', '/v1/usage')).body;
  expect(nodes).toMatchObject([
    { node: 'growing', bytesPerDay: 24_000, fullInMs: 72 * hourMs },
    { node: 'new', bytesFree: 72_000, bytesPerDay: null, fullInMs: null },
    { node: 'shrinking', bytesPerDay: -24, fullInMs: null },
    { node: 'silent', bytesStored: null, bytesFree: null, fullInMs: null },
  ]);
});

test('usage counts the pins of each node, and the bytes of each label but not of rules', async () => {
  const { bench, call } = setUp();
  for (const [n, peers] of [['peer-growing'], ['peer-growing', 'peer-new']].entries()) {
    bench.run(pinPut(cidOf(n), { min: 1, labels: { team: 'a' }, on: ['disk=ssd'] }, { bytes: 10 }));
    bench.run(allocate(cidOf(n), peers, 0));
  }
  const { nodes, labels } = (await call('GET', '/v1/usage')).body;
  expect(nodes.map(({ pins }: { pins: number }) => pins)).toEqual([2, 1, 0, 0]);
  expect(labels).toEqual([{ key: 'team', value: 'a', pins: 2, bytes: 20, bytesWithCopies: 30 }]);
});

test('a batch sets the rules that can be met, and names the cause for the others', async () => {
  const { call, pinOf } = setUp();
  const cids = [1, 2, 3].map(nobodysCid);
  const pin = [['disk=ssd'], ['disk=tape'], ['witness']].map((on, at) => ({ cid: cids[at], on }));
  const { body } = await call('POST', '/v1/pins/batch', { pin });
  expect(body.results).toMatchObject([
    { ok: true },
    { ok: false, detail: expect.stringContaining('the tags are disk=ssd') },
    { ok: false, detail: expect.stringContaining('is a witness and holds no copies') },
  ]);
  expect(cids.map((cid) => pinOf(cid)?.on)).toEqual([['disk=ssd'], undefined, undefined]);
});
