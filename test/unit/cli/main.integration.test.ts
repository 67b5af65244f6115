/** Commands as processes: what others on the machine see, and what they refuse to begin. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test, vi } from 'vitest';
import { encodeJoinToken } from '#base/wire/trust/join-token.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { writeCredentials } from '#cluster/trust/credentials.ts';
import { needs } from '../../machine.ts';
import { certify, clusterId, pair } from '../cluster/node/credentials.ts';

const program = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url));
const tokenOf = (cluster: string): string =>
  encodeJoinToken({
    clusterId: cluster,
    networkKey: 'ab'.repeat(32),
    authority: 'A'.repeat(43),
    id: '0'.repeat(16),
    secret: '1'.repeat(32),
    role: 'worker',
    addresses: ['/ip4/127.0.0.1/tcp/9'],
  });
const token = tokenOf(clusterId);

test('the join token, and with it the network key, is not in the list of processes', async (context) => {
  needs('/proc', context);
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-main-'));
  // A configuration that nobody writes: the program waits for it.
  const config = join(dir, 'config');
  execFileSync('mkfifo', [config]);
  const args = ['join', token, '--name', 'w1', '--data', join(dir, 'w1'), '--config', config];
  const child = spawn(process.execPath, [program, ...args], { stdio: 'ignore' });
  try {
    await vi.waitFor(
      () => {
        const words = readFileSync(`/proc/${child.pid}/cmdline`, 'utf8');
        expect(words).toMatch(/^bellwether join bw1_\.\.\. --name w1 /);
        expect(words).not.toContain(token.slice(0, 20));
      },
      { timeout: 60_000, interval: 20 },
    );
  } finally {
    child.kill('SIGKILL');
    await once(child, 'exit');
    rmSync(dir, { recursive: true, force: true });
  }
});

test('a repeated join uses no token, and continues like the first', async () => {
  const data = mkdtempSync(join(tmpdir(), 'bellwether-main-'));
  const again = (text: string, ...more: string[]) => {
    const args = [program, 'join', text, '--name', 'w9', '--data', data, ...more];
    return spawnSync(process.execPath, args, { encoding: 'utf8' });
  };
  const folder = openDataFolder(data);
  await folder.writeNode({ version: 1, state: 'enrolled', name: 'w1', clusterId, peers: [] });
  const authority = { version: 1 as const, clusterId, trusted: [pair.x] };
  // Its role has changed since: the token was one for a worker.
  const certificate = await certify('p1', { name: 'w1', role: 'leecher' });
  await writeCredentials(data, { authority, certificate, secret: null });

  const only = again(token, '--no-start');
  expect([only.status, only.stdout]).toEqual([
    0,
    expect.stringMatching(/^w1 has joined cluster c+ already; the token was not used\nstart it: /),
  ]);
  // The agent is started: it finds that this test has its folder.
  const started = again(token, '--json');
  expect(JSON.parse(started.stdout.split('\n')[0] ?? '')).toMatchObject({
    ok: true,
    name: 'w1',
    role: 'leecher',
    clusterId,
    data,
    joinedBefore: true,
  });
  expect([started.status, started.stderr]).toEqual([1, expect.stringContaining('another agent')]);
  folder.release();
  const other = again(tokenOf('d'.repeat(32)), '--no-start');
  expect([other.status, other.stderr]).toEqual([4, expect.stringContaining('holds the node w1')]);
  rmSync(data, { recursive: true, force: true });
});

/** Takes systemd away from the program that it is imported into. */
const withoutSystemd = `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  const { existsSync } = fs;
  fs.existsSync = (path) => path !== '/run/systemd/system' && existsSync(path);
  syncBuiltinESMExports();
`;

test('join --service fails before it uses the token if no service can be installed', () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-main-'));
  const data = join(dir, 'w1');
  const flags = ['--import', `data:text/javascript,${encodeURIComponent(withoutSystemd)}`];
  const args = [...flags, program, 'join', token, '--name', 'w1', '--data', data, '--service'];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect([status, stderr]).toEqual([1, expect.stringContaining('no token used')]);
  expect(existsSync(data)).toBe(false);
  rmSync(dir, { recursive: true, force: true });
});

/** Makes `dir` the folder of systemd's units. */
const systemdIn = (dir: string) => `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  const moved = (path) => {
    if (path === '/run/systemd/system') return ${JSON.stringify(dir)};
    return String(path).replace('/etc/systemd/system', ${JSON.stringify(dir)});
  };
  for (const name of ['accessSync', 'existsSync', 'openSync', 'writeFileSync']) {
    const real = fs[name];
    fs[name] = (path, ...rest) => real(typeof path === 'string' ? moved(path) : path, ...rest);
  }
  const { renameSync } = fs;
  fs.renameSync = (from, to) => renameSync(moved(from), moved(to));
  syncBuiltinESMExports();
`;

test('the first master can be installed as a service too', () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-main-'));
  const data = join(dir, 'm1');
  // The only program on PATH is a systemctl that records its arguments.
  const calls = join(dir, 'calls');
  writeFileSync(join(dir, 'systemctl'), `#!/bin/sh\necho "$*" >>'${calls}'\n`, { mode: 0o755 });
  const options = { encoding: 'utf8', env: { ...process.env, PATH: dir } } as const;
  const run = (systemd: string, ...args: string[]) => {
    const flags = ['--import', `data:text/javascript,${encodeURIComponent(systemd)}`];
    return spawnSync(process.execPath, [...flags, program, ...args], options);
  };
  const agent = ['agent', '--data', data, '--http-port', '9311'];
  const founder = ['--role', 'master', '--start-cluster', '--service'];
  const founding = run(systemdIn(dir), ...agent, ...founder);
  expect([founding.status, founding.stderr]).toEqual([2, expect.stringContaining('new cluster')]);
  const early = run(systemdIn(dir), ...agent, '--service');
  expect([early.status, early.stderr]).toEqual([6, expect.stringContaining('no certificate')]);
  expect(run('', 'init', '--name', 'm1', '--data', data).stdout).toContain(' --service\n');
  const refused = run(withoutSystemd, ...agent, '--service');
  expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining('without --serv')]);
  const { stdout } = run(systemdIn(dir), ...agent, '--service');
  const unit = 'bellwether-m1.service';
  expect(readFileSync(calls, 'utf8')).toContain(`daemon-reload\nenable --now ${unit}\n`);
  expect(stdout).toMatch(`${unit} runs `);
  const command = `ExecStart=${process.execPath} ${program} ${agent.join(' ')} --node-id m1\n`;
  expect(readFileSync(join(dir, unit), 'utf8')).toContain(command);
  writeFileSync(join(dir, 'getent'), `#!/bin/sh\necho ipfs:x:${process.getuid?.()}:7::\n`, {
    mode: 0o755,
  });
  writeFileSync(join(dir, 'setpriv'), '#!/bin/sh\n', { mode: 0o755 });
  expect(run(systemdIn(dir), ...agent, '--service', '--user', 'ipfs').status).toBe(0);
  const ofUser = readFileSync(join(dir, unit), 'utf8');
  expect(ofUser).toContain(command);
  expect(ofUser).toContain('\nUser=ipfs\n');
  rmSync(dir, { recursive: true, force: true });
});

test('the commands that it suggests start the program as the user did', () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-main-'));
  const cwd = dirname(program);
  const args = ['main.ts', 'init', '--name', 'm1', '--data', join(dir, 'm1')];
  const { stdout } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
  expect(stdout).toContain(`start it: node main.ts agent --data ${join(dir, 'm1')}\n`);
  rmSync(dir, { recursive: true, force: true });
});
