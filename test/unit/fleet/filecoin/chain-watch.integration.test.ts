/** What an agent reports of a stand-in for Lotus, and when a balancer may use that node. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { type ChainReport, chainReportSchema } from '#base/wire/fleet/chain-report.ts';
import type { DaemonView } from '#daemons/api.ts';
import { createDaemonClient } from '#daemons/daemon-client.ts';
import { createLotus } from '#daemons/lotus/lotus.ts';
import { offView } from '#daemons/off-daemon.ts';
import { balancerReadinessOf } from '#daemons/readiness.ts';
import { createChainWatch } from '#fleet/filecoin/chain-watch.ts';
import { createRollCall } from '#fleet/filecoin/roll-call.ts';
import { chainIncidents } from '#fleet/monitoring/rules/chain-incidents.ts';
import {
  type Answering,
  followingMethods,
  rpcToken,
  startRpcServer,
} from '../../daemons/lotus/rpc-server.ts';

/** `reports` has those of the members `a` and `b` that have arrived. */
async function watching(changes: Record<string, Answering> = {}) {
  const server = await startRpcServer(new Map([...followingMethods(), ...Object.entries(changes)]));
  const endpoint = { url: server.url, authorization: `Bearer ${rpcToken}`, tls: null };
  const client = createDaemonClient(endpoint);
  onTestFinished(() => client.close().then(server.close));
  const signal = AbortSignal.timeout(20_000);
  const finding = await createLotus().check(client, signal, null);
  const view: DaemonView = { ...offView('lotus'), mode: 'external', state: 'running', finding };
  const reports = new Map<string, ChainReport>();
  const members = ['self', 'a', 'b'].map((peerId) => ({ peerId }));
  const recordOf = (peer: string) =>
    reports.has(peer) ? { daemons: [], chain: reports.get(peer) } : null;
  const watch = createChainWatch({
    daemon: { view: () => view, endpoint: () => endpoint } as never,
    restarts: { inTurn: async () => expect.fail('a restart') },
    others: () => [...reports.values()],
    rollCall: createRollCall({
      node: { self: 'self', directory: { configuration: () => ({ members }) } },
      health: { of: (peer: string) => ({ state: 'alive', record: recordOf(peer) }) },
    } as never),
    hasContentHost: () => true,
    signal,
    onFailure: (text) => expect.fail(text),
  });
  return {
    reports,
    look: async (): Promise<ChainReport> => {
      await watch.look();
      return chainReportSchema.parse(watch.report());
    },
    unmet: () => balancerReadinessOf(view, offView('ipfs'), watch.isCompared()).unmet,
  };
}

const scheduling = (ForkUpgradeParams: object): Record<string, Answering> => ({
  'Filecoin.StateGetNetworkParams': { result: { ForkUpgradeParams } },
});

test('an upgrade that one node lacks is an incident, and placeholders are no upgrades', async () => {
  const due = Math.floor(Date.now() / 1000) + 5.5 * 3600;
  const old = {
    BreezeGasTampingDuration: due + 1,
    UpgradeSmokeHeight: -2,
    UpgradeTeepHeight: 4_878_840,
    UpgradeXxHeight: 999_999_999_999_999,
    UpgradeDisabledHeight: 2 ** 63,
  };
  const forest = { 'Filecoin.Version': { result: { Version: '0.39.0', Agent: 'forest' } } };
  const programs = [
    scheduling({ ...old, UpgradeNextHeight: due }),
    scheduling(old),
    {},
    { ...scheduling(old), ...forest },
  ];
  const reports = await Promise.all(programs.map(async (one) => (await watching(one)).look()));
  expect(reports.map(({ upgrades }) => upgrades?.heights)).toEqual([
    [due],
    [],
    undefined,
    undefined,
  ]);
  const nodes = reports.map((report, place) => ({ ...report, name: `w${place}`, command: String }));
  expect(chainIncidents(nodes)).toMatchObject([
    { code: 'lotus-upgrade', nodes: ['w1'], text: expect.stringMatching(`epoch ${due}, .* 5 h`) },
  ]);
});

test("the members' nodes are no outside peers, also while their agents are down", async () => {
  const peers = ['managed', 'external', 'stranger', 'stranger'].map((ID) => ({ ID }));
  const { look, reports } = await watching({ 'Filecoin.NetPeers': { result: peers } });
  const { peerId, ...older } = await look();
  expect([peerId, older.outsidePeers]).toEqual([expect.stringMatching(/^12D3/), undefined]);
  reports.set('a', { ...older, addresses: ['/ip4/10.0.0.1/tcp/1347/p2p/managed'] });
  reports.set('b', { ...older, peerId: 'external' });
  expect((await look()).outsidePeers).toBe(1);
  reports.clear();
  expect((await look()).outsidePeers).toBe(1);
});

test("a new agent's node serves only after the comparison, which finds a fork at once", async () => {
  const { look, reports, unmet } = await watching();
  expect(unmet()).toEqual(['chain']);
  const own = await look();
  expect([own.state, unmet()]).toEqual(['synced', ['chain']]);
  const marks = own.marks.map((mark) => ({ ...mark, key: 'other' }));
  for (const peer of ['a', 'b']) reports.set(peer, { ...own, marks, outsidePeers: 9 });
  expect((await look()).state).toBe('forked');
});

test('a member that never reports delays that by 10 s at most', async () => {
  const { look, unmet } = await watching();
  const laterMs = performance.now() + 10_000;
  const clock = vi.spyOn(performance, 'now').mockReturnValue(laterMs);
  onTestFinished(() => clock.mockRestore());
  await look();
  expect(unmet()).toEqual([]);
});

test('marks carry the weight of the chain', async () => {
  const tipset = { Height: 1, Cids: [{ '/': 'a' }], Blocks: [{ ParentWeight: '116013147118' }] };
  const { look } = await watching({ 'Filecoin.ChainGetTipSetByHeight': { result: tipset } });
  expect((await look()).marks[0]?.weight).toBe(116_013_147_118);
});
