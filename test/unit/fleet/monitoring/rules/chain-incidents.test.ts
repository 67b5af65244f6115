/** The advice on Filecoin nodes, and the warning before a network upgrade. */
import { expect, test } from 'vitest';
import { type ChainNode, chainIncidents } from '#fleet/monitoring/rules/chain-incidents.ts';

const usual = {
  network: 'mainnet',
  genesis: 'main',
  height: 1000,
  epochsBehind: 0,
  marks: [],
  isMoving: true,
  state: 'synced',
  addresses: ['/ip4/10.0.0.1/tcp/1347/p2p/id'],
  canExport: true,
  command: String,
};

const textsOf = (...nodes: Partial<ChainNode>[]): string[] =>
  chainIncidents(nodes.map((node, place) => ({ ...usual, name: `w${place}`, ...node }))).map(
    ({ code, nodes: names, text }) => `${code} ${names}: ${text}`,
  );

const knowing = (...heights: number[]) => ({ upgrades: { heights, epochMs: 30_000 } });

test.for([{ state: 'forked' }, { state: 'stuck' }, { state: 'stuck', height: 0 }])(
  'the advice to renew %j says that a snapshot is fetched',
  (node) => {
    expect(textsOf(node, {})).toEqual([
      expect.stringContaining('daemon renew lotus, which fetches a snapshot'),
    ]);
  },
);

test('a dispute names the outside peers, and no incident advises a renewal meanwhile', () => {
  const side = (outsidePeers: number) => ({ state: 'disputed', outsidePeers });
  const texts = textsOf(side(30), side(0), { state: 'stuck' }, { state: 'forked' });
  expect(texts).toHaveLength(3);
  expect(texts[0]).toContain('w0 (mainnet, height 1000, 30 outside peers)');
  expect(texts.join()).not.toContain('renew');
});

test('a missed upgrade is named with its node, its epoch and the time left', () => {
  expect(textsOf(knowing(9640, 99_000), knowing(), knowing(9640, 99_000))).toEqual([
    expect.stringMatching(/^lotus-upgrade w1: Lotus on w1 .* epoch 9640, .* 3 days .* w0 and w2\./),
  ]);
});

test.for<[string, Partial<ChainNode>[], number]>([
  ['all know it', [knowing(2000), knowing(2000)], 0],
  ['a node does not tell', [knowing(2000), {}], 0],
  ['it is of another network', [knowing(2000), { ...knowing(), genesis: 'other' }], 0],
  ['one node has passed it', [{ ...knowing(1000), height: 999 }, knowing()], 0],
  ['both lag, and it is over', [{ ...knowing(2000), epochsBehind: 1000 }, knowing()], 0],
  ['its date was moved', [knowing(2000), knowing(3000)], 2],
])('the warnings of an upgrade if %s', ([, nodes, count]) => {
  expect(textsOf(...nodes)).toHaveLength(count);
});
