/**
 * The troubles. Each hits a kubo, a service and a follower on different machines, checks that they
 * are healed or named, and removes the cause. The caller then checks that all work again.
 */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { nodeBinary } from '../../e2e/program.ts';
import { fill, makeRoom } from '../../e2e/small-disk.ts';
import type { Operator } from './external.ts';
import { daemonsOf, type Machines, type Target } from './machines.ts';
import { add, allWork, costsNothing, eventually, isNamed, leader, takesPin } from './verdicts.ts';

export interface Scene {
  readonly machines: Machines;
  /** null while the agents manage the daemons. */
  readonly operator: Operator | null;
  readonly targets: readonly Target[];
}

export const spare = 'worker-3';

const each = ({ targets }: Scene, step: (target: Target) => Promise<unknown>) =>
  Promise.all(targets.map(step));

async function pidOf({ machines, operator }: Scene, target: Target): Promise<number> {
  const pid = operator?.pidOf(target) ?? (await machines.view(target)).pid;
  assert(pid, `${target.type} of ${target.name} does not run`);
  return pid;
}

const isReplaced = (scene: Scene, target: Target, pid: number): Promise<void> =>
  eventually(async () => assert.notEqual(await pidOf(scene, target), pid));

async function command({ machines }: Scene, name: string, words: string): Promise<void> {
  const args = [...words.split(' '), '--data', machines.node(name).data];
  await machines.inside(name, [nodeBinary(), machines.program, ...args]);
}

const restart = (scene: Scene, target: Target): Promise<void> =>
  scene.operator?.restart(target) ??
  command(scene, target.name, `daemon restart ${target.type} --force`);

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
    if (scene.operator === null) return isReplaced(scene, target, pid);
    await isNamed(scene.machines, target, 'daemon-down');
    await restart(scene, target);
  });

async function cutOff(scene: Scene): Promise<void> {
  const filter = (verb: string) =>
    each(scene, ({ name, type }) => {
      const rule = `INPUT -p tcp -m multiport --ports ${type === 'ipfs' ? 4001 : '9096,9196'}`;
      return scene.machines.inside(name, `iptables -w ${verb} ${rule} -j DROP`.split(' '));
    });
  await filter('-A');
  await each(scene, (target) =>
    isNamed(scene.machines, target, 'daemon-cut-off', /swarm port .*to .*master-1/),
  );
  await filter('-D');
}

async function fullKubo(scene: Scene, kubo: Target): Promise<void> {
  const { machines, operator } = scene;
  while (await takesPin(machines, kubo));
  if (operator === null) await isNamed(machines, kubo, 'daemon-unwritable', /disk is full/);
  makeRoom(machines.diskOf(kubo));
  // Only real work shows it in an external kubo.
  if (operator !== null) await eventually(() => assert.rejects(add(machines, kubo.name)));
  await isNamed(machines, kubo, 'daemon-unwritable', /takes no pin.*restart/);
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
    await isNamed(machines, target, 'daemon-down');
    makeRoom(machines.diskOf(target));
    await operator?.restart(target);
  });

async function badSetting(scene: Scene): Promise<void> {
  const badFor = ({ type }: Target) =>
    type === 'ipfs' ? { 'Import.CidVersion': 2 } : { CLUSTER_MONITORPINGINTERVAL: 'often' };
  await each(scene, (target) => startWith(scene, target, badFor(target)));
  await each(scene, (target) => isNamed(scene.machines, target, 'daemon-down'));
  await each(scene, (target) => startWith(scene, target));
}

const replacedBinary = (scene: Scene) =>
  costsNothing(scene.machines, () =>
    each(scene, async (target) => {
      const { machines } = scene;
      appendFileSync(machines.binaryOf(target), '# another release\n');
      await eventually(async () =>
        assert.deepEqual((await machines.view(target)).pendingRestart, [
          'its program was replaced',
        ]),
      );
      await restart(scene, target);
    }),
  );

async function agentKilled(scene: Scene): Promise<void> {
  const { machines } = scene;
  const pids = await each(scene, (target) => pidOf(scene, target));
  await each(scene, ({ name }) =>
    machines.signal(name, 'SIGKILL').then(() => machines.start(name)),
  );
  await allWork(machines);
  assert.deepEqual(await each(scene, (target) => pidOf(scene, target)), pids);
}

const agentKilledWithNewSettings = (scene: Scene) =>
  each(scene, async (target) => {
    const { machines } = scene;
    const isKubo = target.type === 'ipfs';
    const settings = isKubo
      ? { 'Version.AgentSuffix': 'renamed', 'Swarm.ConnMgr.HighWatr': 50 }
      : { CLUSTER_PEERNAME: 'renamed' };
    await startWith(scene, target, settings, 'SIGKILL');
    await eventually(async () =>
      assert.match(`${(await machines.view(target)).pendingRestart}`, /changed: settings/),
    );
    await eventually(async () => {
      assert.match(`${await machines.ask(target, 'id')}`, /renamed/);
      assert.match(
        `${(await machines.view(target)).notes}`,
        isKubo ? /HighWatr/ : /CLUSTER_SECRET/,
      );
    });
  });

/** Every daemon of these types is restarted because of the change, at no cost. */
async function rollsOut(
  scene: Scene,
  types: RegExp,
  change: () => Promise<unknown>,
): Promise<void> {
  const all = scene.machines
    .running()
    .flatMap(daemonsOf)
    .filter(({ type }) => types.test(type));
  const pids = await Promise.all(all.map((target) => pidOf(scene, target)));
  await costsNothing(scene.machines, async () => {
    await change();
    for (const [i, target] of all.entries()) await isReplaced(scene, target, pids[i] ?? 0);
  });
}

async function memberReplaced(scene: Scene): Promise<void> {
  const { machines } = scene;
  await rollsOut(scene, /cluster/, async () => machines.start(spare));
  const { term } = (await machines.status(leader))?.election ?? {};
  const service: Target = { name: leader, type: 'ipfs_cluster_service' };
  const pid = await pidOf(scene, service);
  await machines.signal('worker-2', 'SIGTERM');
  await eventually(() => command(scene, leader, 'forget worker-2'));
  await isReplaced(scene, service, pid);
  await allWork(machines);
  assert.equal((await machines.status(leader))?.election.term, term);
}

export const rows = {
  killed: signalled('SIGKILL'),
  frozen: signalled('SIGSTOP'),
  cutOff,
  fullDisk,
  badSetting,
  replacedBinary,
  agentKilled,
  agentKilledWithNewSettings,
  memberReplaced,
  keyRotated: (scene: Scene) =>
    rollsOut(scene, /^ipfs$/, () => command(scene, leader, 'network-key rotate')),
  leadersKuboRestarted: (scene: Scene) =>
    costsNothing(scene.machines, () => restart(scene, { name: leader, type: 'ipfs' })),
};
export type Row = keyof typeof rows;
