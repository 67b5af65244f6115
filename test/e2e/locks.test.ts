/** `bellwether lock` on real agents, judged by the jobs' own timestamps. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Lock } from '#api/client/index.ts';
import { locksMax } from '#base/wire/fleet/lock.ts';
import { listedInProc } from '#cli/lock/process-table.ts';
import { type Cluster, createCluster } from './cluster.ts';
import { runCommand } from './command.ts';
import { jobsUnder } from './jobs-under.ts';
import { overlapsIn, runsIn } from './locked-jobs.ts';
import { nodeBinary } from './program.ts';
import { send } from './requests.ts';

const names = ['master-1', 'master-2', 'worker-1', 'leecher-1'];
const poll = <T>(ask: () => T) => expect.poll(ask, { timeout: 60_000, interval: 50 });
let cluster: Cluster;

const on = (name: string) => ['--url', cluster.node(name).url, '--data', cluster.node(name).data];
const at = (name: string) => ({ url: cluster.node(name).url, token: cluster.token(name) });
const lock = (name: string, ...words: string[]) =>
  runCommand(cluster.program, ['lock', ...on(name), ...words], { input: 'from stdin' });

beforeAll(async () => {
  cluster = await createCluster({ names });
  cluster.startAll();
  await cluster.voters(3);
});
afterAll(() => cluster?.stop());

test("the job gets its words, input and a rising fence, and its exit code is the command's", async () => {
  const job = ['a', '--', 'sh', '-c', 'echo $BELLWETHER_FENCE "$0" $(cat); exit 42', '--json $x'];
  const [first, second] = [await lock('master-2', ...job), await lock('worker-1', ...job)];
  expect(first).toMatchObject({
    exit: 42,
    out: expect.stringMatching(/^\d+ --json \$x from stdin\n$/),
  });
  expect(Number.parseInt(second.out, 10)).toBeGreaterThan(Number.parseInt(first.out, 10));
  expect(await lock('master-1', 'a', '--', '/no/such')).toMatchObject({ exit: 127 });
});

test('the command waits for the work that a job leaves, and names what outlasts --linger', async () => {
  const out = join(cluster.dir, 'late.txt');
  const late = `(setsid sh -c 'sleep 2; echo done >${out}' &) >/dev/null 2>&1`;
  const endless = 'setsid sleep 600 >/dev/null 2>&1 & echo $!';
  const [waited, ended, signalled] = await Promise.all([
    lock('master-1', 'late', '--', 'sh', '-c', late),
    lock('master-1', 'endless', '--linger', '1s', '--', 'sh', '-c', endless),
    lock('master-1', 'real-time', '--', 'sh', '-c', 'kill -40 $$'),
  ]);
  expect(waited).toMatchObject({ exit: 0, err: '' });
  expect(readFileSync(out, 'utf8')).toBe('done\n');
  const pid = Number(ended.out);
  expect(ended).toMatchObject({ exit: 0, err: expect.stringContaining(`sleep (pid ${pid})`) });
  expect(listedInProc(pid)).toBeNull();
  expect(signalled.exit).toBe(255);
});

test('signals reach a job outside the process group, and an echo of a stop does not kill it', async () => {
  const file = join(cluster.dir, 'signals.txt');
  const heard = () => (existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []);
  const traps = ['HUP', 'USR1', 'TERM'].map((name) => `trap 'echo ${name} >>${file}' ${name}`);
  const job = `${traps.join('; ')}; echo $$ >${file}; while :; do sleep 0.1; done`;
  const words = ['lock', 'signals', ...on('master-1'), '--', 'setsid', '-f', 'sh', '-c', job];
  const command = spawn(nodeBinary(), [cluster.program, ...words], {
    detached: true,
    stdio: 'ignore',
  });
  onTestFinished(() => void command.kill('SIGKILL'));
  const ended = once(command, 'exit');
  await poll(heard).toHaveLength(1);
  for (const [at, signal] of (['SIGHUP', 'SIGHUP', 'SIGUSR1'] as const).entries()) {
    command.kill(signal);
    await poll(heard).toHaveLength(at + 2);
  }
  command.kill('SIGTERM');
  process.kill(-Number(command.pid), 'SIGTERM');
  await poll(heard).toHaveLength(5);
  command.kill('SIGUSR1');
  await poll(() => heard().slice(1)).toEqual(['HUP', 'HUP', 'USR1', 'TERM', 'USR1']);
  const isGone = () => listedInProc(Number(heard()[0])) === null;
  await poll(() => isGone() || !command.kill('SIGTERM')).toBe(true);
  expect(await ended).toEqual([143, null]);
});

test('a leecher, a bad name and a short time to live are refused', async () => {
  expect(await lock('leecher-1', 'a', '--', 'true')).toMatchObject({ exit: 6 });
  expect(await lock('master-1', 'a/b', '--', 'true')).toMatchObject({ exit: 2 });
  expect(await lock('master-1', 'a', '--ttl', '4s', '--', 'true')).toMatchObject({ exit: 2 });
});

test('--hold keeps the lock after a short job, and --no-wait gives up', async () => {
  const cron = ['cron', '--no-wait', '--hold', '1h', '--', 'echo', 'ran'];
  expect(await lock('master-1', ...cron)).toMatchObject({ exit: 0, out: 'ran\n' });
  expect(await lock('worker-1', ...cron)).toMatchObject({ exit: 9, out: '' });
  const status = await runCommand(cluster.program, ['status', ...on('worker-1')]);
  expect(status.out).toMatch(/^lock +cron: through master-1, ended, and is kept until/m);
  const { json } = await send(at('master-1'), 'GET /v1/locks/cron');
  expect(json).toMatchObject({ staleMs: expect.any(Number) });
  await send(at('master-1'), `DELETE /v1/locks/cron?fence=${json.fence}&endHold=true`);
  await poll(() => send(at('master-1'), 'GET /v1/locks/cron')).toMatchObject({ status: 404 });
});

test.each([
  ['command', 'SIGKILL', 'timeout 1h'],
  ['command', 'SIGSTOP', 'setsid --fork'],
  ['guard', 'SIGKILL', 'setsid'],
  ['both', 'SIGKILL', 'setsid'],
] as const)(
  'after the %s gets %s, the next job starts only when the first, under %s, is gone',
  async (who, signal, wrapper) => {
    const jobs = jobsUnder(cluster, `${who}-${signal}`, wrapper);
    const first = jobs.start('master-2', '--ttl', '5s');
    await poll(() => jobs.runs().length).toBe(1);
    jobs.start('worker-1');
    if (who !== 'guard') first.child.kill(signal);
    if (who !== 'command') process.kill(Number(jobs.runs()[0]?.guard), signal);
    await poll(() => jobs.runs().map(({ fromMs, toMs }) => toMs - fromMs)[1]).toBeGreaterThan(500);
    expect(overlapsIn(jobs.runs())).toEqual([]);
    first.child.kill('SIGCONT');
    expect([7, null]).toContain((await first.ended).exit);
  },
);

test('a frozen guard keeps a lock only for its hold, whether its job has ended or runs on', async () => {
  const freeze = 'kill -STOP $PPID';
  const orderly = `trap 'echo told; exit' TERM; ${freeze}; sleep 600 & wait`;
  const frozen = (name: string, job: string) =>
    lock('master-2', name, '--ttl', '5s', '--hold', '1h', '--', 'sh', '-c', job);
  const ends = await Promise.all([frozen('ended', freeze), frozen('running', orderly)]);
  for (const { err } of ends) expect(err).not.toContain('may stay');
  expect(ends).toMatchObject([
    { exit: 7, err: expect.stringContaining('its guard was stopped') },
    { exit: 7, out: 'told\n', err: expect.stringContaining('cut short') },
  ]);
  for (const name of ['ended', 'running'])
    await poll(() => send(at('master-2'), `GET /v1/locks/${name}`)).toMatchObject({
      json: { heldUntil: expect.any(String) },
    });
});

test('a failover interrupts no job, and a frozen agent ends it', async () => {
  const jobs = jobsUnder(cluster, 'failover');
  const leader = await cluster.leader();
  const [own = '', other = ''] = names.filter((name) => name !== leader);
  const first = jobs.start(own, '--ttl', '10s');
  await poll(() => jobs.runs().length).toBe(1);
  await cluster.signal(leader, 'SIGKILL');
  const killedMs = Date.now();
  await cluster.leader();
  cluster.start(leader);
  jobs.start(other);
  await poll(() => jobs.runs()[0]?.toMs).toBeGreaterThan(killedMs + 11_000);
  await cluster.voters(3);
  expect(jobs.runs()).toHaveLength(1);
  await cluster.signal(own, 'SIGSTOP');
  await poll(() => jobs.runs().length).toBe(2);
  await cluster.signal(own, 'SIGCONT');
  expect(await first.ended).toMatchObject({ exit: 7, err: expect.stringContaining('cut short') });
  expect(overlapsIn(jobs.runs())).toEqual([]);
  await cluster.voters(3);
});

test('with --leader the job runs beside the leader, and ends in good order when the lead moves', async () => {
  await poll(() => cluster.leader()).toMatch(/^master/);
  const leader = await cluster.leader();
  const heir = leader === 'master-1' ? 'master-2' : 'master-1';
  const flags = ['lead', '--leader', '--'];
  expect(await lock(heir, '--no-wait', ...flags, 'true')).toMatchObject({ exit: 9 });
  const file = join(cluster.dir, 'lead.txt');
  const orderly = `trap 'sleep 1; echo tidied >${file}; exit 3' TERM; echo "1 1 1" >${file}; sleep 600 & wait`;
  const first = lock(leader, ...flags, 'sh', '-c', orderly);
  await poll(() => runsIn(file).length).toBe(1);
  const second = lock(heir, ...flags, 'cat', file);
  await runCommand(cluster.program, ['switchover', '--to', heir, ...on(leader)]);
  expect([await first, await second]).toMatchObject([{ exit: 3 }, { exit: 0, out: 'tidied\n' }]);
});

test('the lock after the last of 256 is refused, until one is released', async () => {
  const ask = (request: string, body?: object) => send(at('master-1'), request, { body });
  const take = (name: string) => ask(`POST /v1/locks/${name}`, { ttlMs: '5m' });
  const held = async () => (await ask('GET /v1/locks')).json.locks as Lock[];
  // The locks of earlier tests would run out in between.
  for (const { name, fence } of await held())
    await ask(`DELETE /v1/locks/${name}?fence=${fence}&endHold=true`);
  async function takeThrough(node: string, name: string) {
    for (;;) {
      const answer = await send(at(node), `POST /v1/locks/${name}`, { body: { ttlMs: '5m' } });
      if (!String(answer.json.detail).includes('try again')) return answer;
    }
  }
  // Each line of takes goes on until the limit refuses it.
  const lines = Array.from({ length: 60 }, async (_, line) => {
    for (let count = 0; ; count++) {
      const answer = await takeThrough(names[line % 3] ?? '', `n${line}-${count}`);
      if (!answer.ok) return { count, detail: answer.json.detail };
    }
  });
  const ends = await Promise.all(lines);
  for (const { detail } of ends) expect(detail).toContain('256 locks are held');
  expect(ends.reduce((sum, { count }) => sum + count, 0)).toBe(locksMax);
  expect(await lock('master-1', 'more', '--no-wait', '--', 'true')).toMatchObject({
    exit: 9,
    err: expect.stringContaining('256 locks are held'),
  });
  const [{ name, fence }] = (await held()) as [Lock];
  expect(await ask(`POST /v1/locks/${name}/renew`, { fence })).toMatchObject({ status: 200 });
  await ask(`DELETE /v1/locks/${name}?fence=${fence}`);
  expect(await take('more')).toMatchObject({ status: 200 });
});
