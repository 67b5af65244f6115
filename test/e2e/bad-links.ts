/**
 * Agents whose connections lose every packet, as behind a NAT that has forgotten them, or are very
 * slow. Ends with 0 if they cope. It changes the packet filter and the loopback card, so it must
 * run in a network of its own (run-bad-links.ts). Takes a scenario.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { networkInterfaces } from 'node:os';
import { line } from '../chaos/shell.ts';
import { type Cluster, createCluster, getJson, type Page, until } from './cluster.ts';
import { fetchAsOwner } from './owner.ts';
import { addFile, copiesOn, pinOf } from './pins.ts';

const [scenario = ''] = process.argv.slice(2);
const contentPorts = new Map([
  ['master-1', 4201],
  ['worker-1', 4202],
  ['worker-2', 4203],
  ['leecher-1', 4204],
]);
const replacedWithinMs = 30_000;
const patience = { deadlineMs: 120_000, everyMs: 250 };

async function start(names: readonly string[]): Promise<Cluster> {
  const configOf = (name: string) => ({ content: { port: contentPorts.get(name) } });
  const cluster = await createCluster({ names, configOf });
  started.push(cluster);
  cluster.startAll();
  await cluster.leader();
  return cluster;
}

/** The open connections between two agents, each as the port of its dialler. */
async function connectionsOf(
  cluster: Cluster,
  names: readonly [string, string],
  kind: 'content' | 'mesh',
): Promise<number[]> {
  const rows = (await line('ss -Htnp state established')).split('\n');
  const [ofFirst = [], ofSecond = []] = names.map((name) =>
    rows
      .filter((row) => row.includes(`pid=${cluster.node(name).pid()},`))
      .map((row) => [...row.matchAll(/:(\d+) /g)].map(([, port]) => Number(port))),
  );
  const isContent = (port: number): boolean => [...contentPorts.values()].includes(port);
  const listening = await line('ss -Htln');
  return ofFirst
    .filter(([own, other]) => ofSecond.some(([a, b]) => a === other && b === own))
    .filter((ports) => ports.some(isContent) === (kind === 'content'))
    .flatMap((ports) => ports.filter((port) => !listening.includes(`:${port} `)))
    .sort();
}

async function dropPacketsOf(ports: readonly number[]): Promise<void> {
  ok(ports.length > 0, 'the two agents are connected');
  for (const port of ports)
    await line(`iptables -w -A INPUT -p tcp -m multiport --ports ${port} -j DROP`);
}

interface Troubles {
  readonly incidents: readonly {
    readonly code: string;
    readonly nodes: string[];
    readonly text: string;
  }[];
  readonly health: { readonly state: string };
}

const troublesOn = (cluster: Cluster, name: string): Promise<Troubles | null> =>
  getJson<Troubles>(`${cluster.node(name).url}/status`);

/** Waits until the status of a node has an incident that begins so, or has none that does. */
function untilTold(cluster: Cluster, name: string, words: string, isTold: boolean) {
  const seen = () => troublesOn(cluster, name);
  const ask = async () => {
    const page = await seen();
    return page?.incidents.some(({ text }) => text.startsWith(words)) === isTold ? page : null;
  };
  const what = `${name} ${isTold ? 'says' : 'no longer says'} "${words}"`;
  return until(what, ask, { deadlineMs: replacedWithinMs, everyMs: 250, seen });
}

async function reads(cluster: Cluster, name: string, cid: string): Promise<true | null> {
  const headers = { authorization: `Bearer ${cluster.token(name)}` };
  const response = await fetch(`${cluster.node(name).url}/v1/content/${cid}`, { headers });
  return (await response.arrayBuffer()).byteLength === 50_000 && response.ok ? true : null;
}

/** A leecher keeps nothing, so each of its reads needs the connection to the master. */
async function forgottenContentConnection(): Promise<void> {
  const pair = ['master-1', 'leecher-1'] as const;
  const cluster = await start(pair);
  const first = await addFile(cluster, 'master-1', 1, 1);
  const second = await addFile(cluster, 'master-1', 1, 1);
  await until('the first read', () => reads(cluster, 'leecher-1', first), patience);

  await dropPacketsOf(await connectionsOf(cluster, pair, 'content'));
  const words = 'On leecher-1: no answer on the content connection to master-1.';
  const [page] = await Promise.all([
    untilTold(cluster, 'leecher-1', words, true),
    until('a read', () => reads(cluster, 'leecher-1', second), {
      deadlineMs: replacedWithinMs,
      everyMs: 250,
    }),
  ]);
  equal(page.health.state, 'degraded');
  await untilTold(cluster, 'leecher-1', words, false);
}

/** The third agent still reaches both, so neither counts as down. */
async function forgottenMeshConnection(): Promise<void> {
  const cluster = await start(['master-1', 'worker-1', 'worker-2']);
  await cluster.voters(3);
  const pair = ['worker-1', 'worker-2'] as const;
  const headers = { authorization: `Bearer ${cluster.token('worker-1')}` };
  /** worker-1 asks worker-2 for its usage over the mesh. */
  async function isAnswered(): Promise<true | null> {
    const response = await fetch(`${cluster.node('worker-1').url}/v1/usage`, { headers });
    const { nodes = [] } = (await response.json()) as { nodes?: { bytesFree: unknown }[] };
    return typeof nodes.at(-1)?.bytesFree === 'number' ? true : null;
  }
  await until('the first answer', isAnswered, patience);

  await dropPacketsOf(await connectionsOf(cluster, pair, 'mesh'));
  const words = 'On worker-1: no answer on the mesh connection to worker-2.';
  await Promise.all([
    untilTold(cluster, 'worker-1', words, true),
    until('an answer', isAnswered, { deadlineMs: replacedWithinMs, everyMs: 250 }),
  ]);
  await untilTold(cluster, 'worker-1', words, false);
}

/** The leader reaches both followers, so nothing is wrong until it stops. */
async function cutBetweenFollowers(): Promise<void> {
  const cluster = await start(['master-1', 'worker-1', 'worker-2']);
  await cluster.voters(3);
  await cluster.leads('master-1');
  const pair = ['worker-1', 'worker-2'] as const;
  const { url } = cluster.node('master-1');
  const untilStopIs = (status: number): Promise<string> =>
    until(
      `safe-to-stop answers ${status}`,
      async () => {
        const response = await fetchAsOwner(`${url}/safe-to-stop`);
        const text = await response.text();
        return response.status === status ? text : null;
      },
      patience,
    );
  const linksOf = async (name: string) =>
    (await cluster.status(name))?.members.map((member) => `${member.name} ${member.state}`);
  await untilStopIs(200);

  type Listed = { members: { name: string; addresses: string[] }[] };
  const { members = [] } = (await getJson<Listed>(`${url}/status`)) ?? {};
  for (const { name, addresses } of members.filter((one) => one.name !== 'master-1')) {
    const port = /\/tcp\/(\d+)/.exec(addresses[0] ?? '')?.[1];
    ok(port, `${name} has an address`);
    await line(`iptables -w -A INPUT -p tcp --syn --dport ${port} -j DROP`);
  }
  await dropPacketsOf(await connectionsOf(cluster, pair, 'mesh'));
  const page = await until(
    'the leader names the cut',
    async () => {
      const status = await getJson<Troubles & Page>(`${url}/status`);
      return status?.incidents.some(({ code }) => code === 'link-cut') ? status : null;
    },
    { deadlineMs: 2 * replacedWithinMs, everyMs: 250, seen: () => Promise.all(pair.map(linksOf)) },
  );
  const incident = page.incidents.find(({ code }) => code === 'link-cut');
  deepEqual(incident?.nodes.toSorted(), pair);
  equal(page.election.failureTolerance, 0);
  match(await untilStopIs(503), /no link between worker-\d and worker-\d/);

  await line('iptables -w -F INPUT');
  await untilStopIs(200);
  await cluster.voters(3);
}

/** One block takes twice as long as a connection may be silent. */
async function slowContentConnection(): Promise<void> {
  const pair = ['master-1', 'worker-1'] as const;
  const cluster = await start(pair);
  const isCopied = async (cid: string): Promise<true | null> =>
    copiesOn(await pinOf(cluster, 'master-1', cid)).length === 2 ? true : null;
  const small = await addFile(cluster, 'master-1', 1, 2);
  await until('the first copy', () => isCopied(small), patience);

  await line('tc qdisc add dev lo root handle 1: htb');
  await line('tc class add dev lo parent 1: classid 1:1 htb rate 200kbit');
  await line('tc qdisc add dev lo parent 1:1 bfifo limit 30000');
  for (const port of contentPorts.values())
    for (const end of ['sport', 'dport'])
      await line(
        `tc filter add dev lo parent 1: protocol ip u32 match ip ${end} ${port} 0xffff flowid 1:1`,
      );
  const before = await connectionsOf(cluster, pair, 'content');
  ok(before.length > 0, 'the two agents are connected');
  const begunMs = performance.now();
  const large = await addFile(cluster, 'master-1', 1, 2, 1024 * 1024);
  const seen = () => Promise.all([pinOf(cluster, 'master-1', large), line('ss -Htn')]);
  await until('the slow copy', () => isCopied(large), { ...patience, seen });
  ok(performance.now() - begunMs > replacedWithinMs, 'the link was slow');
  const after = await connectionsOf(cluster, pair, 'content');
  deepEqual(
    before.filter((port) => !after.includes(port)),
    [],
    'no connection was cut',
  );
}

const scenarios = {
  content: forgottenContentConnection,
  mesh: forgottenMeshConnection,
  cut: cutBetweenFollowers,
  slow: slowContentConnection,
};
export type Scenario = keyof typeof scenarios;
const started: Cluster[] = [];

deepEqual(Object.keys(networkInterfaces()), [], 'this is a new network');
// Packets of the usual size, which fit into the queue of a slow link.
await line('ip link set lo up mtu 1500 gso_max_segs 1');
const run = scenarios[scenario as Scenario];
ok(run, `no scenario ${scenario}`);
try {
  await run();
} finally {
  await Promise.all(started.map((cluster) => cluster.stop()));
}
