/**
 * The troubles. Each hits a kubo, a service and a follower on different machines, checks that they
 * are healed or named, and removes the cause. The caller then checks that all work again.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeBinary } from '../../e2e/program.ts';
import { fill, makeRoom } from '../../e2e/small-disk.ts';
import type { Operator } from './external.ts';
import { daemonsOf, type Machines, type Target } from './machines.ts';
import {
  add,
  allWork,
  costsNothing,
  eventually,
  inTime,
  isNamed,
  leader,
  takesPin,
  works,
} from './verdicts.ts';

export interface Scene {
  readonly machines: Machines;
  /** null while the agents manage the daemons. */
  readonly operator: Operator | null;
  readonly targets: readonly Target[];
}

export const spare = 'worker-3';
const replaced = 'worker-2';

const each = ({ targets }: Scene, step: (target: Target) => Promise<unknown>) =>
  Promise.all(targets.map(step));

async function pidOf({ machines, operator }: Scene, target: Target): Promise<number> {
  const pid = operator?.pidOf(target) ?? (await machines.view(target)).pid;
  assert(pid, `${target.type} of ${target.name} does not run`);
  return pid;
}

const isReplaced = (scene: Scene, target: Target, pid: number): Promise<void> =>
  eventually(async () => assert.notEqual(await pidOf(scene, target), pid));

/** Waits until another process of the daemon does its job. */
async function isHealed(scene: Scene, target: Target, pid: number): Promise<void> {
  await isReplaced(scene, target, pid);
  await eventually(async () => assert(await works(scene.machines, target)));
}

async function command({ machines }: Scene, name: string, words: string): Promise<void> {
  const args = [...words.split(' '), '--data', machines.node(name).data];
  await machines.inside(name, [nodeBinary(), machines.program, ...args]);
}

const restart = (scene: Scene, target: Target): Promise<void> =>
  scene.operator?.restart(target) ??
  command(scene, target.name, `daemon restart ${target.type} --force`);

const restartInVain = (scene: Scene, target: Target): Promise<void> =>
  scene.operator?.restart(target) ?? assert.rejects(restart(scene, target), { exitCode: 1 });

/** Starts the daemon's agent again, with these settings. */
async function startWith(
  { machines }: Scene,
  target: Target,
  settings?: object,
  signal: NodeJS.Signals = 'SIGTERM',
): Promise<void> {
  machines.configure(target, { ...machines.optionsOf(target), settings });
  await machines.signal(target.name, signal);
  machines.start(target.name);
}

const signalled = (signal: NodeJS.Signals) => (scene: Scene) =>
  each(scene, async (target) => {
    const pid = await pidOf(scene, target);
    process.kill(pid, signal);
    if (scene.operator === null) return inTime(target, () => isHealed(scene, target, pid));
    await inTime(target, () => isNamed(scene.machines, target, 'daemon-down'));
    await restart(scene, target);
  });

/** The agents can't know which peers an external follower should have. */
function isNamedApart({ machines, operator }: Scene, target: Target): Promise<void> {
  if (operator !== null && target.type === 'ipfs_cluster_follow')
    return isNamed(machines, target, 'daemon-problem-lasts', /no trusted peer.*swarm port/);
  return isNamed(machines, target, 'daemon-cut-off', /swarm port .*to .*master-1/);
}

async function cutOff(scene: Scene): Promise<void> {
  const filter = (verb: string) =>
    each(scene, ({ name, type }) => {
      const rule = `INPUT -p tcp -m multiport --ports ${type === 'ipfs' ? 4001 : '9096,9196'}`;
      return scene.machines.inside(name, `iptables -w ${verb} ${rule} -j DROP`.split(' '));
    });
  await filter('-A');
  await each(scene, (target) => inTime(target, () => isNamedApart(scene, target)));
  await filter('-D');
}

async function fullKubo(scene: Scene, kubo: Target): Promise<void> {
  const { machines, operator } = scene;
  while (await takesPin(machines, kubo));
  if (operator === null)
    await inTime(kubo, () => isNamed(machines, kubo, 'daemon-unwritable', /disk is full/));
  makeRoom(machines.diskOf(kubo));
  await inTime(kubo, async () => {
    // Only real work shows it in an external kubo.
    if (operator !== null) await eventually(() => assert.rejects(add(machines, kubo.name)));
    await isNamed(machines, kubo, 'daemon-unwritable', /takes no pin.*restart/);
  });
  await operator?.restart(kubo);
}

const fullDisk = (scene: Scene) =>
  each(scene, async (target) => {
    const { machines, operator } = scene;
    fill(machines.diskOf(target), 0);
    if (target.type === 'ipfs') return fullKubo(scene, target);
    // ipfs-cluster writes into space that it has reserved, so it fails only at its next start.
    process.kill(await pidOf(scene, target), 'SIGKILL');
    await operator?.restart(target);
    await inTime(target, () => isNamed(machines, target, 'daemon-down'));
    makeRoom(machines.diskOf(target));
    await operator?.restart(target);
  });

/** Starts the daemon again, with these settings. An external one takes them as variables. */
const restartWith = (scene: Scene, target: Target, settings?: object): Promise<void> =>
  scene.operator?.restart(target, settings) ?? startWith(scene, target, settings);

/** Starts the daemon with these settings until that is named, and then without them. */
async function trySettings(
  scene: Scene,
  target: Target,
  settings: object,
  named: () => Promise<void>,
): Promise<void> {
  await restartWith(scene, target, settings);
  await inTime(target, named);
  await restartWith(scene, target);
}

/** Starts kubo with a changed file of its repository until that is named, and restores the file. */
async function tryFile(
  scene: Scene,
  kubo: Target,
  change: { readonly file: string; readonly from: RegExp; readonly to: string },
  named: () => Promise<void>,
): Promise<void> {
  const file = join(scene.machines.folderOf(kubo), change.file);
  const right = readFileSync(file, 'utf8');
  writeFileSync(file, right.replace(change.from, change.to));
  await inTime(kubo, () => restartInVain(scene, kubo).then(named));
  writeFileSync(file, right);
  await scene.operator?.restart(kubo);
}

const wrongSecret = (scene: Scene) =>
  each(scene, (target) => {
    // With the same wrong secret, the service and the follower would find each other.
    const secret = randomBytes(32).toString('hex');
    const apart = () => isNamedApart(scene, target);
    if (target.type !== 'ipfs')
      return trySettings(scene, target, { CLUSTER_SECRET: secret }, apart);
    // The agent does not start a private kubo with another key.
    const named = scene.operator ? apart : () => isNamed(scene.machines, target, 'daemon-down');
    return tryFile(scene, target, { file: 'swarm.key', from: /[0-9a-f]{64}/, to: secret }, named);
  });

const badSetting = (scene: Scene) =>
  each(scene, (target) => {
    const down = () => isNamed(scene.machines, target, 'daemon-down');
    if (target.type !== 'ipfs')
      return trySettings(scene, target, { CLUSTER_MONITORPINGINTERVAL: 'often' }, down);
    if (scene.operator === null)
      return trySettings(scene, target, { 'Import.CidVersion': 2 }, down);
    const change = { file: 'config', from: /"CidVersion": \w+/, to: '"CidVersion": 2' };
    return tryFile(scene, target, change, down);
  });

function replacedBinary(scene: Scene): Promise<unknown> {
  const { machines, operator } = scene;
  const replace = () =>
    each(scene, (target) =>
      inTime(target, async () => {
        const pid = await pidOf(scene, target);
        appendFileSync(machines.binaryOf(target), '# another release\n');
        // Of an external daemon's upgrade, the agent sees only the restart.
        const pending = operator ? [] : ['its program was replaced'];
        await eventually(async () =>
          assert.deepEqual((await machines.view(target)).pendingRestart, pending),
        );
        await restart(scene, target);
        await isHealed(scene, target, pid);
      }),
    );
  return operator ? replace() : costsNothing(machines, replace);
}

const agentKilled = (scene: Scene) =>
  each(scene, (target) =>
    inTime(target, async () => {
      const { machines } = scene;
      const pid = await pidOf(scene, target);
      await machines.signal(target.name, 'SIGKILL');
      machines.start(target.name);
      await allWork(machines);
      assert.equal(await pidOf(scene, target), pid);
    }),
  );

const agentKilledWithNewSettings = (scene: Scene) =>
  each(scene, async (target) => {
    const { machines } = scene;
    const isKubo = target.type === 'ipfs';
    const settings = isKubo
      ? { 'Version.AgentSuffix': 'renamed', 'Swarm.ConnMgr.HighWatr': 50 }
      : { CLUSTER_PEERNAME: 'renamed', CLUSTER_CONCURRENT_PINS: 3 };
    await startWith(scene, target, settings, 'SIGKILL');
    await eventually(async () =>
      assert.match(`${(await machines.view(target)).pendingRestart}`, /changed: settings/),
    );
    await eventually(async () => {
      assert.match(`${await machines.ask(target, 'id')}`, /renamed/);
      assert.match(
        `${(await machines.view(target)).notes}`,
        isKubo ? /HighWatr/ : /CLUSTER_SECRET.*CLUSTER_CONCURRENT_PINS/,
      );
    });
  });

/** On these members, every daemon of these types is restarted because of the change, at no cost. */
async function rollsOut(
  scene: Scene,
  types: RegExp,
  change: () => Promise<unknown>,
  names: readonly string[] = scene.machines.running(),
  codes: readonly string[] = [],
): Promise<void> {
  const all = names.flatMap(daemonsOf).filter(({ type }) => types.test(type));
  const pids = await Promise.all(all.map((target) => pidOf(scene, target)));
  const work = async (): Promise<void> => {
    await change();
    for (const [i, target] of all.entries()) await isReplaced(scene, target, pids[i] ?? 0);
  };
  await costsNothing(scene.machines, work, names, codes);
}

const joined = (scene: Scene) =>
  rollsOut(scene, /cluster/, async () => scene.machines.start(spare));

/** The daemons of a removed member still have the fleet's keys. */
const afterRemoval = ['keys-exposed'];

/** Stops the agent of a worker, and removes it from the cluster. */
async function forget(scene: Scene): Promise<void> {
  await scene.machines.signal(replaced, 'SIGTERM');
  await eventually(() => command(scene, leader, `forget ${replaced}`));
}

async function memberReplaced(scene: Scene): Promise<void> {
  const { machines, operator } = scene;
  const { term } = (await machines.status(leader))?.election ?? {};
  await forget(scene);
  await operator?.move({ from: replaced, to: spare });
  machines.start(spare);
  const worksSoon = (target: Target) =>
    inTime(target, () => eventually(async () => assert(await works(machines, target))));
  await Promise.all(daemonsOf(spare).map(worksSoon));
  await allWork(machines, afterRemoval);
  assert.equal((await machines.status(leader))?.election.term, term);
}

/** The stopped member is rightly an incident until it is forgotten, and then its keys are. */
async function forgotten(scene: Scene): Promise<void> {
  const others = scene.machines.running().filter((name) => name !== replaced);
  await rollsOut(scene, /cluster/, () => forget(scene), others, afterRemoval);
}

/** These hit managed and external daemons alike. */
export const troubles = {
  killed: signalled('SIGKILL'),
  frozen: signalled('SIGSTOP'),
  cutOff,
  fullDisk,
  wrongSecret,
  badSetting,
  replacedBinary,
  agentKilled,
  memberReplaced,
};

export const rows = {
  ...troubles,
  agentKilledWithNewSettings,
  joined,
  forgotten,
  keyRotated: (scene: Scene) =>
    rollsOut(scene, /^ipfs$/, () => command(scene, leader, 'network-key rotate')),
  allRestarted: (scene: Scene) =>
    rollsOut(scene, /^ipfs$/, () => command(scene, leader, 'daemon restart ipfs --all')),
};
export type Row = keyof typeof rows;

/** The incidents that a row rightly leaves. */
export const incidentsAfter: Partial<Record<Row, readonly string[]>> = {
  memberReplaced: afterRemoval,
  forgotten: afterRemoval,
};
