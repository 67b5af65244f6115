/** Compares what the agents say of a daemon with what the daemon does. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Status } from '#api/client/index.ts';
import { daemonTitle } from '#base/wording/daemon-text.ts';
import { addFile } from '../add-file.ts';
import { daemonsOf, type Machines, type Target } from './machines.ts';

export const leader = 'master-1';

/** A trouble must be healed, or named on all members, within this time. */
const troubleMsMax = 60_000;

/** Runs `step` from a trouble's cause until it is healed or named, and prints its time. */
export async function inTime({ type }: Target, step: () => Promise<unknown>): Promise<void> {
  const begunMs = performance.now();
  await step();
  const tookMs = performance.now() - begunMs;
  const text = `${daemonTitle(type)} was healed or named after ${Math.round(tookMs / 1000)} s`;
  console.log(`  ${text}`);
  assert(tookMs <= troubleMsMax, text);
}

/** Repeats the check until it passes. ipfs-cluster may take a minute to dial a peer again. */
export async function eventually(check: () => Promise<unknown>): Promise<void> {
  const endMs = performance.now() + 90_000;
  for (;;) {
    const [result] = await Promise.allSettled([check()]);
    if (result.status === 'fulfilled') return;
    if (performance.now() > endMs) throw result.reason;
    await wait(1000);
  }
}

async function statusOf(machines: Machines, name: string): Promise<Status> {
  const page = await machines.get<Status>(name, '/status');
  assert(page, `${name} does not answer`);
  return page;
}

export const add = (machines: Machines, name = leader): Promise<string> =>
  addFile(machines, name, randomUUID(), { min: 2, max: 3 });

export const takesPin = async (machines: Machines, kubo: Target): Promise<boolean> =>
  (await machines.ask(kubo, `pin/add?arg=bafkqaaa&name=${randomUUID()}`)) !== null;

/** Whether the daemon itself answers and reaches a peer, and a kubo takes a pin. */
export async function works(machines: Machines, target: Target): Promise<boolean> {
  const isKubo = target.type === 'ipfs';
  const answer = JSON.parse((await machines.ask(target, isKubo ? 'swarm/peers' : 'id')) ?? '{}');
  if (!isKubo) return answer.cluster_peers?.length > 1;
  // kubo lists a peer long after its packets have ceased to arrive.
  const peer = answer.Peers?.[0]?.Peer;
  const pinged = peer && (await machines.ask(target, `ping?count=1&arg=${peer}`));
  return /Average latency/.test(`${pinged}`) && takesPin(machines, target);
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

/** Every daemon works, scores 100 and learns of a new pin. Each member has just these incidents. */
export async function allWork(machines: Machines, codes: readonly string[] = []): Promise<void> {
  const all = machines.running().flatMap(daemonsOf);
  await eventually(async () => {
    for (const name of machines.running()) {
      const { incidents, daemons } = await statusOf(machines, name);
      const raised = incidents.map(({ code }) => code);
      assert.deepEqual(raised, codes, JSON.stringify(incidents));
      for (const target of daemonsOf(name)) {
        const view = await machines.view(target);
        assert.equal(daemons[target.type]?.score, 100, JSON.stringify(view));
        assert.deepEqual(view.pendingRestart, []);
        assert.equal((await machines.request(name, `/readyz/${target.type}`)).status, 200);
      }
    }
    await Promise.all(
      all.map(async (one) => assert(await works(machines, one), JSON.stringify(one))),
    );
  });
  const cid = await add(machines);
  for (const peer of all.filter(({ type }) => type !== 'ipfs'))
    await eventually(async () =>
      assert(await machines.ask(peer, `allocations/${cid}`), `${peer.name} lacks ${cid}`),
    );
}

/**
 * Runs the work under adds. None of these members may see an election or an incident other than
 * `codes`, which the work must leave. No add may fail or get lost.
 */
export async function costsNothing(
  machines: Machines,
  work: () => Promise<unknown>,
  names: readonly string[] = machines.running(),
  codes: readonly string[] = [],
): Promise<void> {
  const { term } = (await statusOf(machines, leader)).election;
  const added: string[] = [];
  const leavers = machines.running().filter((name) => !names.includes(name));
  const isOfLeaver = ({ nodes }: Status['incidents'][number]): boolean =>
    nodes.length > 0 && nodes.every((name) => leavers.includes(name));
  let isDone = false;
  const meanwhile = async (step: () => Promise<unknown>, everyMs: number): Promise<void> => {
    while (!isDone) await Promise.all([step(), wait(everyMs)]);
  };
  await Promise.all([
    work()
      .then(() => allWork(machines, codes))
      .finally(() => {
        isDone = true;
      }),
    meanwhile(async () => added.push(await add(machines)), 1500),
    ...names.map((name) =>
      meanwhile(async () => {
        const { election, incidents } = await statusOf(machines, name);
        assert.equal(election.term, term);
        assert.deepEqual(
          incidents.filter((one) => !isOfLeaver(one) && !codes.includes(one.code)),
          [],
        );
      }, 300),
    ),
  ]);
  for (const cid of added) assert((await machines.request(leader, `/v1/content/${cid}`)).ok, cid);
}
