/** The script that `backup schedule` installs, run as cron runs it, on a real agent and Garage. */
import { chmodSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { installSchedule } from '#cli/backup/schedule.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { needs } from '../machine.ts';
import { createCluster } from './cluster.ts';
import { commandsOn } from './shared/backup-target.ts';
import { startGarage } from './shared/s3-servers.ts';

const node = 'master-1';
const cluster = await createCluster({
  names: [node],
  configOf: () => ({ index: { enabled: false } }),
});
const env: Record<string, string> = {};
const { json, keyFile, newFolder, startAlone } = commandsOn(cluster, env);
const { data } = cluster.node(node);

beforeAll(() => startAlone(node));
afterAll(cluster.stop);

/** Installs a user's job. Each of its pauses lasts until a line is written to its input. */
async function schedule(options: Record<string, unknown>, variables = {}) {
  const etc = newFolder();
  mkdirSync(etc);
  writeFileSync(join(etc, 'sleep'), '#!/bin/sh\nread line\n', { mode: 0o755 });
  let line = '';
  let warnings = '';
  async function crontab(argument: string) {
    if (argument !== '-l') line = readFileSync(argument, 'utf8').replace('20 2 * * * ', '');
    return { status: 0, stdout: '', stderr: '', failure: null, code: null };
  }
  const withoutRoot = { crontab, hasRootJob: false };
  const machine = {
    hasSystemd: false,
    units: etc,
    etc,
    systemctl: () => expect.unreachable(),
    withoutRoot,
  };
  const err = (text: string): void => {
    warnings += text;
  };
  const io = { out: () => undefined, err, watched: false, env: { HOME: etc, ...variables } };
  const { argv } = process;
  process.argv = [process.execPath, cluster.program];
  const { value } = await installSchedule({ keyFile, data, ...options }, io, machine).finally(
    () => {
      process.argv = argv;
    },
  );
  function startNight() {
    const night = execa('sh', ['-c', line], {
      extendEnv: false,
      env: { HOME: etc, PATH: `${etc}:/usr/bin:/bin` },
      reject: false,
    });
    onTestFinished(() => void night.stdin.end());
    return night;
  }
  return { value, warnings, startNight };
}

const expectOneSnapshot = async (target: string): Promise<void> =>
  expect(await json(node, 'backup', 'ls', '--from', target)).toMatchObject({
    snapshots: [{ complete: true }],
  });

test('a job that starts before the agent and the disk waits for both', async () => {
  const to = newFolder();
  const { startNight, value } = await schedule({ to });
  expect(value).toMatchObject({ pruneCommand: null });
  await cluster.signal(node, 'SIGKILL');
  renameSync(to, `${to}-away`);
  const night = startNight();
  for await (const line of night.iterable({ from: 'stderr' })) {
    if (line.includes('code 8;')) await startAlone(node);
    if (line.includes('code 9;')) renameSync(`${to}-away`, to);
    if (line.includes('trying again')) night.stdin.write('\n');
  }
  expect(await night).toMatchObject({
    exitCode: 0,
    stderr: expect.stringMatching(/code 8.*code 9/s),
  });
  await expectOneSnapshot(to);
});

test('--keep-for adds a prune', async () => {
  const to = newFolder();
  const { value, startNight } = await schedule({ to, keepFor: 30 * 86_400_000 });
  const files = ['--key-file', keyFile, '--data', data];
  const words = ['backup', 'prune', '--yes', '--from', to, ...files, '--keep-for', '30d'];
  expect(value).toMatchObject({ pruneCommand: [expect.any(String), cluster.program, ...words] });
  const night = startNight();
  night.stdin.end();
  expect(await night).toMatchObject({ exitCode: 0, stderr: '' });
  await expectOneSnapshot(to);
});

test('a token that will expire gets a warning', async () => {
  const words = ['api-token', 'create', '--scope', 'admin', '--ttl', '2d'];
  const tokenFile = newFolder();
  writeFileSync(tokenFile, (await json<{ token: string }>(node, ...words)).token);
  expect((await schedule({ to: newFolder(), tokenFile })).warnings).toContain('token expires at');
});

test("a share that refuses chown serves if the job's user can write there", async (context) => {
  needs("root's rights", context);
  const etc = newFolder();
  const to = join(etc, 'share');
  const program = join(etc, 'program');
  mkdirSync(etc);
  writeFileSync(program, '');
  writeFileSync(join(etc, 'chown'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  chmodSync(cluster.dir, 0o755);
  await execa('chown', ['nobody', program, keyFile, data]);
  const { argv } = process;
  const { PATH } = process.env;
  process.argv = [process.execPath, program];
  process.env.PATH = `${etc}:${PATH}`;
  onTestFinished(() => {
    process.argv = argv;
    process.env.PATH = PATH;
  });
  const io = { out: () => undefined, err: () => undefined, watched: false, env: { HOME: etc } };
  const systemctl = async () => ({ status: 0, stderr: '' });
  const install = () =>
    installSchedule({ to, keyFile, data }, io, { hasSystemd: true, units: etc, etc, systemctl });
  await expect(install()).rejects.toThrow(`read and write ${to}`);
  chmodSync(to, 0o777);
  await expect(install()).rejects.toThrow(`read and write ${to}/key.age`);
  chmodSync(join(to, 'key.age'), 0o666);
  mkdirSync(join(to, 'lost+found'), { mode: 0o700 });
  await install();
});

test('a job for a bucket has its key, which must not be temporary', async (context) => {
  Object.assign(env, (await startGarage(newFolder(), context)).env);
  const to = 's3://backups/nightly';
  await expect(schedule({ to }, { ...env, AWS_SESSION_TOKEN: 'x' })).rejects.toThrow('temporary');
  const night = (await schedule({ to }, env)).startNight();
  night.stdin.end();
  expect(await night).toMatchObject({ exitCode: 0, stderr: '' });
  await expectOneSnapshot(to);
  const target = await openTarget(to, env);
  onTestFinished(target.close);
  expect(await target.remove('key.age')).toEqual({ isOnlyHidden: false });
});
