/**
 * One round of the profile `fleet`. Three services and a follower take pins and unpins under
 * faults. They are judged after healing, after a backup and a restore, and after one more add.
 * main.ts starts it in namespaces of its own, with the round as JSON.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { present } from '#base/assert.ts';
import { createPrng } from '#base/prng.ts';
import { until } from '../../e2e/ask.ts';
import { judgeLeaders } from '../checker.ts';
import type { ChaosNode } from '../cluster.ts';
import { createPredictions } from '../predictions.ts';
import type { Round, RoundResult } from '../round.ts';
import { startClients } from './clients.ts';
import { addNamedFile, unpinAndCollect } from './collection.ts';
import { type FleetFault, fleetFaults, powerCutOfAll, withCutPorts } from './faults.ts';
import { createFile, type FleetFile, markUnnotedPins, record } from './files.ts';
import { judge, unreadyDaemons } from './judge.ts';
import { createFleet } from './machines.ts';
import { pinAndUnpinQuietly } from './quiet.ts';
import { createRequests } from './requests.ts';
import { backUp, restore } from './restore.ts';
import type { Engine } from './rules.ts';
import { catalogOf, pinsetOf } from './stores.ts';
import { subjectOf } from './subject.ts';

const enginesInTurn: readonly Engine[] = ['ipfs-cluster', 'kubo', 'ipfs-cluster', 'embedded'];
/** The second fault cuts the power of all machines, and so does every fifth from there. */
const [powerCutAt, powerCutEvery] = [1, 5];
/** The faults begin when every master and worker lists so many pins. */
const warmPins = 8;
const deadlineMs = 120_000;

const round = JSON.parse(process.argv[2] ?? '{}') as Round;
const engine =
  round.fleet?.engine ?? present(enginesInTurn[round.seed % enginesInTurn.length], 'an engine');
const prng = createPrng(round.seed);
const files: FleetFile[] = [];
const fleet = await createFleet(round.dir, engine, (node) => markUnnotedPins(files, node));
const { say } = fleet;
const requests = createRequests(fleet);
const users = { fleet, requests, files, prng: prng.fork() };
const faults: Record<string, number> = {};
const predictions = createPredictions(subjectOf(fleet, files), createPrng(round.seed + 5));

async function untilDaemonsRun(): Promise<void> {
  const seen = async () =>
    (await Promise.all(fleet.nodes.map((node) => unreadyDaemons(fleet, node)))).flat();
  const allRun = async () => (await seen()).length === 0 || null;
  await until('all daemons run', allRun, { deadlineMs, everyMs: 500, seen });
}

async function untilWarm(): Promise<void> {
  const listOf = fleet.hasPeers ? pinsetOf : catalogOf;
  const seen = () =>
    Promise.all(
      fleet.services.map(async (node) => (await listOf(fleet, node).catch(() => null))?.size),
    );
  const isWarm = async () => (await seen()).every((size = 0) => size >= warmPins) || null;
  await until('the first pins are listed', isWarm, { deadlineMs, everyMs: 500, seen });
}

/** A shuffled list, so that a round repeats no fault before it has had the others. */
function* schedule(): Generator<FleetFault> {
  const named = (name: string) =>
    present(
      fleetFaults.find((fault) => fault.name === name),
      name,
    );
  const others = fleetFaults
    .filter(({ name, needsPeers }) => name !== powerCutOfAll && (fleet.hasPeers || !needsPeers))
    .filter(({ needsOnePinset }) => engine === 'ipfs-cluster' || !needsOnePinset)
    .map(({ name }) => name);
  const waiting: string[] = [];
  for (let i = 0; ; i++) {
    if (waiting.length === 0) waiting.push(...prng.shuffle(round.directed?.faults ?? others));
    const isDue = i % powerCutEvery === powerCutAt;
    yield named(isDue ? powerCutOfAll : present(waiting.pop(), 'a fault'));
  }
}

/** Half of the faults hit the leader. */
async function pickTarget(): Promise<ChaosNode> {
  const any = prng.pick(fleet.nodes);
  if (prng.chance(0.5)) return any;
  const pages = await Promise.all(fleet.nodes.map(fleet.cluster.page));
  return fleet.nodes.find((_, i) => pages[i]?.election.acting) ?? any;
}

async function burn(named: FleetFile): Promise<void> {
  const endMs = performance.now() + round.seconds * 1000;
  for (const fault of schedule()) {
    const node = await pickTarget();
    const strike = { fleet, prng: prng.fork(), node, named, ms: 2000 + prng.int(10_000) };
    say(`${fault.name}; ${node.name}, ${strike.ms} ms`);
    const hit = () => fault.strike(strike);
    const isDone = await (prng.chance(0.25) ? withCutPorts(strike, hit) : hit());
    if (isDone !== false) faults[fault.name] = (faults[fault.name] ?? 0) + 1;
    // Most faults meet daemons that run, and the others a fleet that is still recovering.
    if (prng.chance(0.7) || fault.name === powerCutOfAll) await untilDaemonsRun();
    if (performance.now() > endMs && powerCutOfAll in faults) return;
    await wait(prng.range(500, 5000));
  }
}

async function backUpAndRestore(pinned: ReadonlySet<string>): Promise<void> {
  await backUp(fleet);
  for (const file of files) {
    record(file, { type: 'restored', isPinned: pinned.has(file.cid) }, 'on empty machines');
    file.ownPinOn = null;
    file.sourceOn = null;
  }
  await restore(fleet);
}

async function addOneMore(): Promise<void> {
  const file = await createFile(users.prng);
  files.push(file);
  const isAdded = async () => (await requests.add(file, fleet.first)) || null;
  await until('the restored cluster takes an add', isAdded, { deadlineMs, everyMs: 500 });
}

async function play(): Promise<void> {
  say(`round ${round.seed} on the engine ${engine}`);
  for (const node of fleet.nodes) fleet.cluster.start(node);
  await fleet.cluster.leader(deadlineMs);
  await untilDaemonsRun();
  const named = await addNamedFile(users);
  say('the clients begin');
  const stopClients = startClients(users);
  await untilWarm()
    .then(() => burn(named))
    .finally(stopClients);
  await judge(fleet, files, { name: 'after the faults', postponed: 'not freed' });
  if (round.predictions) {
    await predictions.carryOutSome(round.predictions);
    await judge(fleet, files, { name: 'after the predictions', postponed: 'not freed' });
  }
  if (engine === 'ipfs-cluster') {
    await pinAndUnpinQuietly(users);
    say('an unpin and a collection in ipfs-cluster');
    const isDone = async () => (await unpinAndCollect(fleet, named, fleet.first)) || null;
    await until('ipfs-cluster unpins and collects', isDone, { deadlineMs, everyMs: 500 });
  }
  const [machine] = await judge(fleet, files, { name: 'before the backup' });
  say('backing up and restoring');
  await backUpAndRestore(present(machine, 'a reading').catalog);
  await judge(fleet, files, { name: 'after the restore' });
  await addOneMore();
  await judge(fleet, files, { name: 'after one more add' });
  say('passed');
}

const findings = await play().then(
  () => [],
  (thrown: Error) => thrown.message.split('\n'),
);
fleet.nodes.forEach(fleet.logs.keep);
const history = files.map(({ data: _data, blocks: _blocks, ...told }) => told);
writeFileSync(join(round.dir, 'history.json'), JSON.stringify(history, null, 1));
const steps = files.flatMap((file) => file.steps).filter((step) => 'outcome' in step);
const leaders = judgeLeaders(fleet.nodes, [...fleet.cluster.ends, ...fleet.powerCuts]);
const result: RoundResult & { engine: Engine } = {
  seed: round.seed,
  engine,
  findings: [...findings, ...leaders.findings, ...fleet.cluster.surprises],
  nodes: fleet.nodes.map(({ name }) => name),
  faults,
  predictions: predictions.counts,
  operations: steps.length,
  acknowledged: steps.filter(({ outcome }) => outcome !== 'unknown').length,
  answers: requests.answers,
  ...leaders.counts,
};
// The round has a process namespace of its own, so its agents and daemons end with it.
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit(0);
