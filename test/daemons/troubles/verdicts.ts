/** Compares what the agents say of a daemon with what the daemon does. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Status } from '../../../src/client/index.ts';
import { daemonTitle } from '../../../src/wording/daemon-text.ts';
import { addFile } from '../add-file.ts';
import { daemonsOf, type Machines, type Target } from './machines.ts';

export const leader = 'master-1';

/** Repeats the check until it passes. The deadline leaves room for a busy machine. */
export async function eventually(check: () => Promise<unknown>): Promise<void> {
  const endMs = performance.now() + 90_000;
  for (;;) {
    const [result] = await Promise.allSettled([check()]);
    if (result.status === 'fulfilled') return;
    if (performance.now() > endMs) throw result.reason;
    await wait(500);
  }
}

async function statusOf(machines: Machines, name: string): Promise<Status> {
  const page = await machines.get<Status>(name, '/status');
  assert(page, `${name} does not answer`);
  return page;
}

export const add = (machines: Machines, name = leader, min = 2): Promise<string> =>
  addFile(machines, name, randomUUID(), { min, max: 3 });

export const takesPin = async (machines: Machines, kubo: Target): Promise<boolean> =>
  (await machines.ask(kubo, `pin/add?arg=bafkqaaa&name=${randomUUID()}`)) !== null;

/** Whether the daemon itself answers and has a peer, and a kubo takes a pin. */
async function works(machines: Machines, target: Target): Promise<boolean> {
  const isKubo = target.type === 'ipfs';
  const answer = JSON.parse((await machines.ask(target, isKubo ? 'swarm/peers' : 'id')) ?? '{}');
  return isKubo
    ? answer.Peers?.length > 0 && takesPin(machines, target)
    : answer.cluster_peers?.length > 1;
}

/** Every member has the incident, and the score, the probe and the daemon agree with it. */
export const isNamed = (machines: Machines, target: Target, code: string, says = /./) =>
  eventually(async () => {
    const { name, type } = target;
    const subject = `${daemonTitle(type)} on ${name}`;
    for (const member of machines.running()) {
      const { incidents } = await statusOf(machines, member);
      const isTold = incidents.some(
        (one) => one.code === code && one.text.startsWith(subject) && says.test(one.text),
      );
      assert(isTold, `${member} lacks ${code} of ${subject}: ${JSON.stringify(incidents)}`);
    }
    assert(
      ((await statusOf(machines, name)).daemons[type]?.score ?? 100) < 85,
      `score of ${subject}`,
    );
    assert.equal((await machines.request(name, `/readyz/${type}`)).status, 503);
    assert(!(await works(machines, target)), `${subject} works`);
  });

/** Every daemon works, scores 100 and learns of a new pin, and no member has an incident. */
export async function allWork(machines: Machines): Promise<void> {
  const all = machines.running().flatMap(daemonsOf);
  await eventually(async () => {
    for (const name of machines.running()) {
      const { incidents, daemons } = await statusOf(machines, name);
      assert.deepEqual(incidents, []);
      for (const target of daemonsOf(name)) {
        const view = await machines.view(target);
        assert.equal(daemons[target.type]?.score, 100, JSON.stringify(view));
        assert.deepEqual(view.pendingRestart, []);
        assert.equal((await machines.request(name, `/readyz/${target.type}`)).status, 200);
      }
    }
    for (const target of all) assert(await works(machines, target), JSON.stringify(target));
  });
  const cid = await add(machines);
  for (const peer of all.filter(({ type }) => type !== 'ipfs'))
    await eventually(async () =>
      assert(await machines.ask(peer, `allocations/${cid}`), `${peer.name} lacks ${cid}`),
    );
}

/** Runs the work under adds. No member may see an election or an incident, or lose an add. */
export async function costsNothing(
  machines: Machines,
  work: () => Promise<unknown>,
): Promise<void> {
  const { term } = (await statusOf(machines, leader)).election;
  const names = machines.running();
  const added: string[] = [];
  let isDone = false;
  const meanwhile = async (step: () => Promise<unknown>, everyMs: number): Promise<void> => {
    while (!isDone) await Promise.all([step(), wait(everyMs)]);
  };
  await Promise.all([
    work()
      .then(() => allWork(machines))
      .finally(() => {
        isDone = true;
      }),
    // With a higher minimum, a stream of new pins can look like one lasting lack of copies.
    meanwhile(async () => added.push(await add(machines, leader, 1)), 1500),
    ...names.map((name) =>
      meanwhile(async () => {
        const { election, incidents } = await statusOf(machines, name);
        assert.deepEqual({ term: election.term, incidents }, { term, incidents: [] });
      }, 300),
    ),
  ]);
  for (const cid of added) assert((await machines.request(leader, `/v1/content/${cid}`)).ok, cid);
}
