/**
 * One round: a cluster of its own in namespaces of its own, burnt for a while, healed and judged.
 * Started by main.ts inside `unshare`, so that nothing of it can outlive this process. Takes the
 * round as JSON, prints what happens on standard error and one JSON object on standard output.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { CID } from 'multiformats/cid';
import { createPrng, type Prng } from '#base/prng.ts';
import { until } from '../e2e/cluster.ts';
import { storedBlocks } from '../e2e/stored-blocks.ts';
import { compare, createWriter, readIndex, type Writer } from '../e2e/writer.ts';
import { judgeLeaders } from './checker.ts';
import { type Clients, createClients } from './clients.ts';
import { type ChaosNode, type Cluster, createCluster, machineMs } from './cluster.ts';
import { type Directed, episode, type Scene } from './faults.ts';
import { createFileClients, createName } from './file-clients.ts';
import type { FileCall } from './file-linearizability.ts';
import { judgeFiles } from './file-linearizability.ts';
import type { Engine } from './fleet/rules.ts';
import { judgeHistory } from './linearizability.ts';
import { createNetwork } from './network.ts';
import type { Plant } from './plants.ts';
import { createPredictions, type Subject, voterIncidentsOf } from './predictions.ts';
import { createS3Clients } from './s3-clients.ts';
import { understated } from './staleness.ts';
import { machinesOf, nodeNamed } from './troubles.ts';

export interface Round {
  readonly dir: string;
  readonly seed: number;
  readonly seconds: number;
  readonly plant: Plant;
  /** The round of content-round.ts runs instead of this one. */
  readonly isContent: boolean;
  /** That round drains nodes, instead of damaging their stores. */
  readonly hasDrains?: boolean;
  /** The round of fleet/round.ts runs instead. Without an engine, the seed picks one. */
  readonly fleet?: { readonly engine: Engine | null };
  /** The nodes are far apart, and use the timing of the preset `wan`. */
  readonly isDistant?: boolean;
  /** How many predictions are carried out after the faults. */
  readonly predictions?: number;
  /** Three nodes rest without clients, and a prediction is carried out under each lasting fault. */
  readonly rests?: boolean;
  /** The round of lock-round.ts runs instead. */
  readonly hasLocks?: boolean;
  /** The faults to try, and where; null: by the seed. */
  readonly directed: Directed | null;
  /** A network that is bad all the time instead of faults that come and go. */
  readonly lossy: { readonly loss: number; readonly ms: number; readonly jitterMs: number } | null;
}

export interface RoundResult {
  readonly seed: number;
  readonly findings: readonly string[];
  readonly nodes: readonly string[];
  readonly faults: Readonly<Record<string, number>>;
  /** The predictions that were carried out, by their command. */
  readonly predictions: Readonly<Record<string, number>>;
  readonly operations: number;
  readonly acknowledged: number;
  readonly answers: Readonly<Record<string, number>>;
  readonly elections: number;
  /** Of a lossy network: elections after the first minute. */
  readonly electionsLate: number;
  readonly actingIntervals: number;
  readonly orders: number;
}

const clusters: readonly (readonly string[])[] = [
  ['master-1', 'master-2', 'worker-1'],
  ['master-1', 'master-2', 'worker-1', 'worker-2', 'leecher-1'],
  ['master-1', 'master-2', 'worker-1', 'worker-2', 'worker-3'],
];
const settleMsMax = 90_000;
const missingMsMax = 30_000;
const contentBytes = 200_000;
const pins = 3;
const timing = { holdMs: 2000, voterGraceMs: 8000, repairGraceMs: 5000 };
const wanTiming = { heartbeatMs: 300, leaseMs: 1500, electionMsMin: 1680, electionMsMax: 1900 };
const settledMs = 60_000;
/** A planted round goes on until there are so many lies, and at most so much longer. */
const [liesMin, lieMsMax] = [4, 120_000];

const say = (text: string): void => void process.stderr.write(`${text}\n`);

async function addContent(cluster: Cluster, node: ChaosNode): Promise<CID[]> {
  const cids: CID[] = [];
  for (let i = 1; i <= pins; i++) {
    const response = await fetch(`${node.url}/v1/content?name=pin-${i}&min=2&max=3`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token(node)}`,
        'content-type': 'application/octet-stream',
      },
      body: Buffer.alloc(contentBytes, i),
    });
    if (response.status !== 201) throw new Error(`content: ${await response.text()}`);
    cids.push(CID.parse(((await response.json()) as { cid: string }).cid));
  }
  return cids;
}

/** Each file of `addContent` is one block. */
function subjectOf({ cluster, network, cids }: World): Subject {
  const has = (name: string, cid: CID): boolean =>
    storedBlocks(nodeNamed(cluster, name).data, 'embedded').has(cid);
  return {
    ...machinesOf(cluster, network),
    say,
    takeAway: async (names) => {
      const nodes = names.map((name) => nodeNamed(cluster, name));
      await Promise.all(nodes.map(cluster.kill));
      return async () => nodes.forEach(cluster.start);
    },
    watchContent: () => (names) =>
      cids.filter((cid) => !names.some((name) => has(name, cid))).map(String),
  };
}

/** A bad network is no reason to blame a disk or the size of packets. */
async function expectNoVoterIncident({ cluster, finding }: Scene, endMs: number): Promise<void> {
  const texts = new Set<string>();
  for (; performance.now() < endMs; await wait(2000))
    for (const page of await Promise.all(cluster.nodes.map(cluster.page)))
      for (const text of voterIncidentsOf(page)) texts.add(text);
  for (const text of texts) finding(`false incident: ${text}`);
}

async function leaderOf(cluster: Cluster): Promise<ChaosNode | null> {
  const pages = await Promise.all(cluster.nodes.map(cluster.page));
  return cluster.nodes.find((_, i) => pages[i]?.election.acting === true) ?? null;
}

/**
 * Whether a node's copy has every acknowledged write, once. A slow machine catches up slowly: only
 * what comes no nearer for a while is missing.
 */
async function audit(
  cluster: Cluster,
  node: ChaosNode,
  writer: Writer,
  findings: string[],
): Promise<void> {
  let least = Number.POSITIVE_INFINITY;
  for (let nearerAtMs = performance.now(); ; await wait(200)) {
    const there = await readIndex(node.url, 'k', cluster.token(node)).catch(() => null);
    const { lost, doubled } =
      there === null
        ? { lost: ['it does not answer'], doubled: [] }
        : compare(writer.acknowledged, there);
    if (lost.length === 0) {
      if (doubled.length > 0)
        findings.push(`${node.name}: ${doubled.length} writes happened twice`);
      return;
    }
    if (there !== null && lost.length < least) {
      least = lost.length;
      nearerAtMs = performance.now();
    }
    if (performance.now() - nearerAtMs > missingMsMax) {
      const shown = lost.slice(0, 20).join(', ');
      findings.push(`not so: ${node.name} has every acknowledged write: ${shown}`);
      return;
    }
  }
}

/** Everything works again: one leader, everybody has everything, the copies are there. */
async function settle(cluster: Cluster, writer: Writer, findings: string[]): Promise<void> {
  await cluster.leader(settleMsMax);
  await writer.stop();
  await Promise.all(cluster.nodes.map((node) => audit(cluster, node, writer, findings)));
  await until(
    'all pins have their copies',
    async () => {
      const page = await leaderOf(cluster).then((node) =>
        node === null ? null : cluster.page(node),
      );
      const seen = page?.replication ?? null;
      const proved = seen?.underReplicated === 0 && seen.checking === 0;
      return proved && seen.pins >= pins ? true : null;
    },
    { deadlineMs: settleMsMax, everyMs: 200, seen: async () => leaderOf(cluster) },
  ).catch((thrown: Error) => findings.push(thrown.message));
}

/** The counter's acknowledgements, with one that never was where that is planted. */
function planted(writer: Writer, plant: Plant): Writer {
  if (plant !== 'lost-write') return writer;
  const acknowledged = new Map([...writer.acknowledged, ['k-never', 1] as const]);
  return { ...writer, acknowledged };
}

async function burn(
  round: Round,
  scene: Scene,
  lies: () => number,
  faults: Map<string, number>,
): Promise<void> {
  const endMs = performance.now() + round.seconds * 1000;
  if (round.lossy !== null) {
    // At a loss of a fifth, a voter may really store nothing for seconds.
    if (round.lossy.loss < 0.1) await expectNoVoterIncident(scene, endMs);
    else await wait(round.seconds * 1000);
    await scene.network.heal();
    scene.network.delay(0, 0);
    return;
  }
  // A judge is not tested by a client that had no time to lie.
  const lying = (): boolean => round.plant !== null && lies() < liesMin;
  while (performance.now() < endMs || (lying() && performance.now() < endMs + lieMsMax)) {
    for (const name of await episode(scene, say, round.directed))
      faults.set(name, (faults.get(name) ?? 0) + 1);
    await wait(scene.prng.range(200, 3000));
  }
}

interface Judged {
  readonly cluster: Cluster;
  readonly clients: Clients;
  readonly fileCalls: readonly FileCall[];
  readonly findings: string[];
  readonly settledAtMs: number;
}

function judge({ cluster, clients, fileCalls, findings, settledAtMs }: Judged) {
  const leaders = judgeLeaders(cluster.nodes, cluster.ends, settledAtMs);
  findings.push(...leaders.findings, ...cluster.surprises);
  for (const read of understated(clients.localReads(), clients.history()).slice(0, 3))
    findings.push(`staleMs was too low: ${JSON.stringify(read)}`);
  const verdicts = [judgeHistory(clients.history()), judgeFiles(fileCalls)];
  let operations = 0;
  for (const verdict of verdicts) {
    if (verdict.type === 'linearizable') operations += verdict.operations;
    else findings.push(JSON.stringify(verdict));
  }
  return { operations, ...leaders.counts };
}

async function worldOf(round: Round, prng: Prng) {
  const plain = round.lossy !== null || round.directed !== null || round.rests === true;
  const names = plain ? (clusters[0] ?? []) : prng.pick(clusters);
  const proxied = round.lossy !== null || (!plain && !round.isDistant && prng.chance(0.2));
  const near = proxied ? 'proxies' : 'router';
  const through = round.isDistant ? 'wire' : near;
  const network = await createNetwork({ nodes: names.length, through });
  const clocks = plain ? [] : [prng.pick(names)];
  const cluster = await createCluster({
    dir: round.dir,
    names,
    network,
    clocks,
    timing: { ...timing, ...(round.isDistant && wanTiming) },
  });
  say(`round ${round.seed}: ${names.join(', ')}; through the ${through}`);
  for (const node of cluster.nodes) cluster.start(node);
  await cluster.leader(settleMsMax);
  const cids = await addContent(cluster, cluster.nodes[0] as ChaosNode);
  await createName(cluster);
  if (round.lossy !== null) {
    network.delay(round.lossy.ms, round.lossy.jitterMs);
    await network.loss(round.lossy.loss);
  } else if (proxied) network.delay(prng.range(1, 40), prng.range(0, 20));
  network.wire?.distance(prng.range(40, 150), prng.pick([0, 0.01]));
  return { network, cluster, cids };
}

type World = Awaited<ReturnType<typeof worldOf>>;

async function playAtRest(round: Round): Promise<RoundResult> {
  const prng = createPrng(round.seed);
  const world = await worldOf(round, prng);
  const { cluster } = world;
  const subject = subjectOf(world);
  const predictions = createPredictions(subject, prng.fork());
  const findings: string[] = [];
  for (const trouble of [...subject.troubles, null])
    await predictions.carryOut(trouble).catch((thrown: Error) => findings.push(thrown.message));
  await cluster.stopAll();
  const leaders = judgeLeaders(cluster.nodes, cluster.ends);
  return {
    seed: round.seed,
    findings: [...findings, ...leaders.findings, ...cluster.surprises],
    nodes: subject.names,
    faults: Object.fromEntries(subject.troubles.map(({ name }) => [name, 1])),
    predictions: predictions.counts,
    operations: 0,
    acknowledged: 0,
    answers: {},
    ...leaders.counts,
  };
}

async function play(round: Round): Promise<RoundResult> {
  const prng = createPrng(round.seed);
  const findings: string[] = [];
  const faults = new Map<string, number>();
  const world = await worldOf(round, prng);
  const { network, cluster } = world;
  const settledAtMs = machineMs() + settledMs;
  const aimed: Scene['aimed'] = { at: null };
  const deps = { cluster, plant: round.plant, focus: () => aimed.at };
  const files = createFileClients({ ...deps, prng: createPrng(round.seed + 3) });
  const objects = await createS3Clients({ ...deps, prng: createPrng(round.seed + 4) });
  const clients = createClients({ ...deps, prng: createPrng(round.seed + 1) });
  const turns = createPrng(round.seed + 2);
  const writer = createWriter({
    target: () => {
      const node = turns.pick(cluster.nodes);
      return { url: node.url, token: cluster.token(node) };
    },
    prefix: 'k',
    lanes: 2,
  });
  const leader = () => leaderOf(cluster);
  const finding = (text: string): void => void findings.push(text);
  const scene: Scene = { cluster, network, prng, leader, finding, aimed };
  await burn(round, scene, () => clients.lies() + files.lies(), faults);
  const predictions = createPredictions(subjectOf(world), createPrng(round.seed + 5));
  await predictions
    .carryOutSome(round.predictions ?? 0)
    .catch((thrown: Error) => finding(thrown.message));
  const electionsEndMs = machineMs();
  await clients.stop();
  await files.goOn().catch((thrown: Error) => findings.push(thrown.message));
  await objects.goOn().catch((thrown: Error) => findings.push(thrown.message));
  await Promise.all([files.stop(), objects.stop()]);
  await settle(cluster, planted(writer, round.plant), findings).catch((thrown: Error) =>
    findings.push(thrown.message),
  );
  say(`settled ${Math.round(machineMs() - electionsEndMs)} ms after the faults`);
  for (const { readBack } of [files, objects])
    await readBack().catch((thrown: Error) => findings.push(thrown.message));
  const fileCalls = [...files.history, ...objects.history];
  say(`judging after ${Math.round(electionsEndMs - settledAtMs + settledMs)} ms`);
  await cluster.stopAll();
  network.close();
  const judged = judge({ cluster, clients, fileCalls, findings, settledAtMs });
  if (findings.length > 0) {
    writeFileSync(join(round.dir, 'history.json'), JSON.stringify(clients.history()));
    writeFileSync(join(round.dir, 'files.json'), JSON.stringify(fileCalls));
  }
  return {
    seed: round.seed,
    findings,
    nodes: cluster.nodes.map(({ name }) => name),
    faults: Object.fromEntries(faults),
    predictions: predictions.counts,
    acknowledged: writer.acknowledged.size,
    answers: Object.fromEntries([...clients.counts, ...files.counts, ...objects.counts]),
    ...judged,
  };
}

const round = JSON.parse(process.argv[2] ?? '{}') as Round;
mkdirSync(round.dir, { recursive: true });
const result = await (round.rests ? playAtRest(round) : play(round));
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit(0);
