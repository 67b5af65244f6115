/** Locks through failovers, an outage and a forced epoch, judged by the jobs' own timestamps. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lockTtlMsMax } from '../../src/wire/lock.ts';
import type { Cluster } from './cluster.ts';
import { runCommand } from './command.ts';
import { jobsUnder } from './jobs-under.ts';
import { overlapsIn } from './locked-jobs.ts';
import { command, startCluster } from './operator.ts';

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

test('--hold is stored after an outage that outlasts a plain release', async () => {
  const cluster = await startCluster(['master-1'], 1);
  const file = (name: string) => join(cluster.dir, name);
  const script = 'touch "$0"; until [ -e "$1" ]; do sleep 0.05; done';
  const job = (name: string) => ['--', 'sh', '-c', script, file(name), file('end')];
  const held = lock(cluster, 'master-1', 'held', '--ttl', '2m', '--hold', '1h', ...job('held'));
  const plain = lock(cluster, 'master-1', 'plain', '--ttl', '2m', ...job('plain'));
  await poll(() => existsSync(file('held')) && existsSync(file('plain'))).toBe(true);
  await cluster.signal('master-1', 'SIGKILL');
  writeFileSync(file('end'), '');
  expect(await plain).toMatchObject({ exit: 0, err: expect.stringContaining('may stay') });
  cluster.start('master-1');
  expect(await held).toMatchObject({ exit: 0, err: expect.not.stringContaining('is lost') });
  expect(await lock(cluster, 'master-1', 'held', '--no-wait', '--', 'true')).toMatchObject({
    exit: 9,
    err: expect.stringContaining('is kept until'),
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
