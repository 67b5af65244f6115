// Three agents hold 10,000 pins (--count), and a fourth is empty. Rebalancing is turned on: the rate
// of moves, the copies moved, the leader's memory, and the rate of adds beside it. Then it watches
// for ten minutes that nothing moves. With --seconds it stops after that time.
import { randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { createCluster, getJson, until } from '../../test/e2e/cluster.ts';
import { row } from '../harness/figures.mjs';
import { clients, countOf, hourMs, memoryMB, postAll, secondsOf } from './pins-load.mjs';
import { blockBytes, seedPins } from './pins-seed.mjs';

const names = ['master-1', 'master-2', 'master-3', 'worker-1'];
export const secondsUsual = 3600;
const adds = 1500;
const patient = { deadlineMs: hourMs };

const addRate = async (node) =>
  adds /
  (await secondsOf(() =>
    postAll(node, {
      count: adds,
      lanes: clients,
      type: 'application/octet-stream',
      requestOf: () => ({ path: '/v1/content?name=f', body: randomBytes(blockBytes) }),
    }),
  ));

async function setRebalance(cluster, value) {
  const answer = await fetch(`${cluster.node(names[0]).url}/v1/settings/replication.rebalance`, {
    method: 'PUT',
    headers: {
      authorization: `Bearer ${cluster.token(names[0])}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ value }),
  });
  if (!answer.ok) throw new Error(await answer.text());
}

async function startSeeded(cluster, count) {
  cluster.startAll();
  await cluster.leader();
  const pages = [];
  for (const { url } of cluster.nodes) {
    const page = () => getJson(`${url}/status`);
    const withEngine = async () => ((await page())?.replication ? page() : null);
    pages.push(await until('an engine', withEngine, patient));
  }
  await setRebalance(cluster, false);
  const { commitIndex } = (await cluster.status(await cluster.leader())).log;
  for (const name of names) {
    const hasApplied = async () => (await cluster.status(name))?.log.appliedIndex >= commitIndex;
    await until('the setting', async () => (await hasApplied()) || null, patient);
  }
  await Promise.all(names.map((name) => cluster.signal(name, 'SIGKILL')));
  const peers = pages.slice(0, 3).map(({ node }) => node.peerId);
  seedPins(cluster.nodes, peers, count);
  cluster.startAll();
  // A worker that wins the first election hands over to a master.
  const master = async () => ((await cluster.leader()) === names.at(-1) ? null : cluster.leader());
  const node = cluster.node(await until('a master that leads', master, patient));
  return { ...node, statusUrl: node.url };
}

export async function run({ count: given, seconds, say }) {
  const count = countOf(given, 10_000);
  // The stores are small, so that the bytes of these tiny pins matter.
  const content = { storeBytesMax: Math.max(2 ** 20, 4 * count * blockBytes) };
  const cluster = await createCluster({ names, logLevel: 'warn', configOf: () => ({ content }) });
  try {
    return await measure(await startSeeded(cluster, count), { cluster, count, seconds, say });
  } finally {
    await cluster.stop();
  }
}

async function measure(leader, { cluster, count, seconds, say }) {
  const page = () => getJson(`${leader.url}/status`);
  const where = (what, holds) =>
    until(what, async () => holds((await page())?.replication ?? {}) || null, patient);
  const metrics = async () => (await fetch(`${leader.url}/metrics`)).text();
  const changes = async () =>
    Number(/^bellwether_plan_actions_total (\d+)/m.exec(await metrics())[1]);
  const newPins = async () => (await getJson(`${leader.url}/v1/usage`)).nodes.at(-1).pins;
  await where('all pins', (all) => all.pins === count && all.underReplicated + all.checking === 0);
  await addRate(leader);
  const restingRate = await addRate(leader);
  say(`${count} pins are verified; rebalancing begins`);
  await wait(5000);
  const restingMB = memoryMB(leader);
  const before = { term: (await page()).election.term, pins: await newPins() };
  const changesBefore = await changes();
  await setRebalance(cluster, true);
  await where('moves', ({ rebalance }) => rebalance?.state === 'moving');
  const begunMs = performance.now();
  const peak = { megabytes: 0, short: 0 };
  const sampler = setInterval(() => {
    peak.megabytes = Math.max(peak.megabytes, memoryMB(leader));
  }, 200);
  const busyRate = await addRate(leader);
  say(`adds: ${restingRate.toFixed()} a second at rest, ${busyRate.toFixed()} beside the moves`);
  await where('the adds', ({ underReplicated }) => underReplicated === 0);
  await where('balance', ({ rebalance, underReplicated = 0 }) => {
    peak.short = Math.max(peak.short, underReplicated);
    return rebalance?.state === 'balanced' || performance.now() - begunMs > 1000 * seconds;
  }).finally(() => clearInterval(sampler));
  // Each move is two changes of an allocation.
  const moves = ((await changes()) - changesBefore) / 2;
  const share = (3 / 4) * (count + 3 * adds);
  const rows = [
    ['moves', 'a second', (1000 * moves) / (performance.now() - begunMs)],
    ["the fourth node's part of its share", '1', (await newPins()) / share],
    ['copies moved, to those that it lacked', '1', moves / (share - before.pins)],
    ['most pins below their minimum', '1', peak.short],
    ['adds at rest', 'a second', restingRate],
    ['adds beside the moves', 'a second', busyRate],
    ["leader's memory at rest", 'MB', restingMB],
    ["leader's memory at most", 'MB', peak.megabytes],
    ['elections', '1', (await page()).election.term - before.term],
  ].map(([what, unit, ours]) => row({ what, unit, ours }));
  say(rows.map(({ what, ours }) => `${what}: ${ours}`).join('\n'));
  const restMs = Math.min(600_000, 1000 * seconds - (performance.now() - begunMs));
  if (restMs > 0) {
    const changesBalanced = await changes();
    await wait(restMs);
    const what = `changes in the next ${(restMs / 1000).toFixed()} s`;
    rows.push(row({ what, unit: '1', ours: (await changes()) - changesBalanced }));
  }
  return { rows, count, profileText: `${count} pins` };
}
