/** Locks through failovers, an outage and a forced epoch, judged by the jobs' own timestamps. */
import { expect, onTestFinished, test } from 'vitest';
import { lockTtlMsMax } from '#base/wire/fleet/lock.ts';
import { needs } from '../machine.ts';
import { type Cluster, createCluster } from './cluster.ts';
import { runCommand } from './command.ts';
import { jobsUnder } from './jobs-under.ts';
import { overlapsIn } from './locked-jobs.ts';
import { command, startCluster } from './operator.ts';
import { send } from './requests.ts';
import { fill, pathInside } from './small-disk.ts';

const poll = <T>(ask: () => T, timeout = 60_000) => expect.poll(ask, { timeout, interval: 100 });

function lock(cluster: Cluster, node: string, ...words: string[]) {
  const { url, data } = cluster.node(node);
  return runCommand(cluster.program, ['lock', '--url', url, '--data', data, ...words]);
}

test('ten failovers interrupt no job', async () => {
  const cluster = await startCluster(['master-1', 'master-2', 'master-3', 'worker-1'], 3);
  const jobs = jobsUnder(cluster, 'job');
  const holder = jobs.start('worker-1', '--ttl', '10s');
  await poll(() => jobs.runs().length).toBe(1);
  jobs.start('master-3');
  const leaderNow = async () => (await cluster.status('worker-1'))?.election.leader?.name;
  for (let round = 0; round < 10; round++) {
    await poll(() => cluster.leader()).toMatch(/^master/);
    const leader = await cluster.leader();
    const isKilled = round % 2 === 0;
    await cluster.signal(leader, isKilled ? 'SIGKILL' : 'SIGSTOP');
    const struckMs = Date.now();
    await poll(async () => (await leaderNow()) ?? leader).not.toBe(leader);
    if (isKilled) cluster.start(leader);
    else await cluster.signal(leader, 'SIGCONT');
    // Only a renewal through the next leader lets the job run for so long.
    await poll(() => jobs.runs()[0]?.toMs).toBeGreaterThan(struckMs + 11_000);
    await cluster.voters(3);
    expect(jobs.runs(), `round ${round}`).toHaveLength(1);
  }
  expect(holder.child.exitCode).toBeNull();
  holder.child.kill('SIGKILL');
  await poll(() => jobs.runs().length).toBe(2);
  expect(overlapsIn(jobs.runs())).toEqual([]);
});

test('--hold outlasts a killed command, and an agent that is away when the job ends', async () => {
  const cluster = await startCluster(['master-1'], 1);
  const flags = ['--ttl', '5s', '--hold', '1h'];
  const jobs = jobsUnder(cluster, 'killed');
  const killed = jobs.start('master-1', ...flags);
  await poll(() => jobs.runs().length).toBe(1);
  killed.child.kill('SIGKILL');
  const killAgent = ['kill', '-KILL', String(cluster.node('master-1').pid())];
  expect(
    await lock(cluster, 'master-1', 'away', ...flags, '--', 'sh', '-c', killAgent.join(' ')),
  ).toMatchObject({ exit: 0, err: expect.stringContaining('may stay') });
  cluster.start('master-1');
  for (const name of ['killed', 'away'])
    await poll(() => lock(cluster, 'master-1', name, '--no-wait', '--', 'true')).toMatchObject({
      exit: 9,
      err: expect.stringContaining('is kept until'),
    });
});

test('a node with a full disk takes, renews and releases locks', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const names = ['master-1', 'master-2', 'worker-1'];
  const cluster = await createCluster({ names, diskMegabytes: 320 });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.voters(3);
  const before = jobsUnder(cluster, 'before');
  before.start('worker-1', '--ttl', '8s');
  await poll(() => before.runs().length).toBe(1);
  const { data, pid } = cluster.node('worker-1');
  fill(pathInside(Number(pid()), data), 0);
  await poll(() => cluster.status('worker-1')).toMatchObject({ degradedReason: 'store-failed' });
  expect(
    (await runCommand(cluster.program, ['status', '--url', cluster.node('worker-1').url])).out,
  ).toContain('view may be stale');
  const failedMs = Date.now();
  const job = ['after', '--no-wait', '--ttl', '5s', '--', 'sleep'];
  expect(await lock(cluster, 'worker-1', ...job, '9')).toMatchObject({ exit: 0, err: '' });
  expect(await lock(cluster, 'master-1', ...job, '0')).toMatchObject({ exit: 0 });
  expect(before.runs()[0]?.toMs).toBeGreaterThan(failedMs + 8000);
  // Its own catalog will never show this release.
  const waiting = lock(cluster, 'worker-1', 'before', '--', 'true');
  process.kill(-Number(before.runs()[0]?.guard), 'SIGKILL');
  expect(await waiting).toMatchObject({ exit: 0 });
  await poll(() => Date.now() - Number(before.runs()[0]?.toMs)).toBeGreaterThan(2000);
});

test('a burst of takes is refused in part, and cuts no job short', async () => {
  const cluster = await startCluster(['master-1', 'master-2', 'worker-1'], 3);
  const at = { url: cluster.node('worker-1').url, token: cluster.token('worker-1') };
  const jobs = jobsUnder(cluster, 'job');
  const holder = jobs.start('worker-1', '--ttl', '5s');
  await poll(() => jobs.runs().length).toBe(1);
  const take = (_: unknown, n: number) => send(at, `POST /v1/locks/n${n}`, { body: {} });
  const answers = await Promise.all(Array.from({ length: 600 }, take));
  const overMs = Date.now();
  expect(answers.map(({ json }) => json.detail)).toContainEqual(
    expect.stringContaining('is taking 32 locks'),
  );
  await poll(() => jobs.runs()[0]?.toMs).toBeGreaterThan(overMs + 5000);
  expect(holder.child.exitCode).toBeNull();
});

test('a --leader job that ignores SIGTERM is killed, and the command says why', async () => {
  const cluster = await startCluster(['master-1', 'master-2', 'worker-1'], 3);
  await poll(() => cluster.leader()).toMatch(/^master/);
  const leader = await cluster.leader();
  const jobs = jobsUnder(cluster, 'job');
  const holder = jobs.start(leader, '--leader');
  await poll(() => jobs.runs().length).toBe(1);
  await command(cluster, leader, 'switchover', '--to', 'worker-1');
  expect(await holder.ended).toMatchObject({
    exit: 7,
    err: expect.stringContaining('did not end within 30 s'),
  });
});

test('a forced epoch grants no lock while a job of the old one may run', async () => {
  const cluster = await startCluster(['master-1', 'master-2', 'worker-1'], 3);
  const [known, unknown] = [jobsUnder(cluster, 'known'), jobsUnder(cluster, 'unknown')];
  const onSurvivor = known.start('worker-1', '--ttl', '5m');
  await poll(() => known.runs().length).toBe(1);
  // The survivor never hears of this grant.
  await cluster.signal('worker-1', 'SIGKILL');
  const onLost = unknown.start('master-1', '--ttl', '5m');
  await poll(() => unknown.runs().length).toBe(1);
  for (const name of ['master-1', 'master-2']) await cluster.signal(name, 'SIGKILL');
  cluster.start('worker-1');
  await poll(() => cluster.status('worker-1')).toMatchObject({ mode: 'degraded' });
  const recovery = ['recover', '--force-new-epoch', '--yes-old-epoch', '1'];
  expect(await command(cluster, 'worker-1', ...recovery)).toMatchObject({ exit: 0 });
  const forcedMs = Date.now();
  await cluster.leader();
  expect(await cluster.status('worker-1')).toMatchObject({ locks: [{ name: 'known' }] });
  expect(await lock(cluster, 'worker-1', 'unknown', '--no-wait', '--', 'true')).toMatchObject({
    exit: 9,
    err: expect.stringContaining('a new epoch grants no lock'),
  });

  for (const jobs of [known, unknown]) jobs.start('worker-1');
  expect(await onSurvivor.ended).toMatchObject({
    exit: 7,
    err: expect.stringContaining('has lost the lock'),
  });
  expect(await onLost.ended).toMatchObject({ exit: 7 });
  expect(unknown.runs()[0]?.toMs).toBeGreaterThan(forcedMs);
  for (const jobs of [known, unknown]) {
    await poll(() => jobs.runs().length, lockTtlMsMax).toBe(2);
    expect(overlapsIn(jobs.runs())).toEqual([]);
  }
});
