/**
 * Follows docs/deploy.md on three Debians with systemd and without Node. The tests build on each
 * other. The packages are those of the last commit.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { daemonsFolder } from '../daemons/binaries.ts';
import { createMachines, type Machine } from './machines.ts';
import { buildPackages, type Packages } from './packages.ts';

const manual = readFileSync(new URL('../../docs/deploy.md', import.meta.url), 'utf8');
const folder = mkdtempSync(join(tmpdir(), 'bellwether-packages-'));
const { machines, close } = await createMachines(['m1', 'm2', 'm3']);
const [m1, m2, m3] = machines as [Machine, Machine, Machine];
const config = '/etc/bellwether.yaml';
const poll = <T>(ask: () => Promise<T>, timeout = 120_000) =>
  expect.poll(ask, { timeout, interval: 500 });
let packages: Packages;
let cid = '';

/** m3 runs as another user than root. */
const dataOf = (on: Machine): string => (on === m3 ? '/var/lib/bellwether' : '/root/.bellwether');
const unitOf = ({ name }: Machine): string => `bellwether-${name}`;
const run = (on: Machine, words: string) => on.sh(`bellwether ${words} --data ${dataOf(on)}`);
const property = (on: Machine, name: string, unit = unitOf(on)) =>
  on.sh(`systemctl show --value -p ${name} ${unit}`);
const kuboPid = (on: Machine) =>
  on.sh('grep -lx ipfs /proc/[0-9]*/comm 2>/dev/null | cut -d/ -f3 || true');
const inKubo = (on: Machine) =>
  on.sh(`IPFS_PATH=${dataOf(on)}/daemons/ipfs/home /opt/kubo/ipfs --offline cat ${cid}`);

/** The manual's line that begins so, without its comment. */
function line(start: string): string {
  const found = manual.split('\n').find((each) => each.startsWith(start));
  return (found ?? expect.unreachable(`the manual lacks ${start}`)).replace(/ +#.*/, '');
}

async function isWhole(): Promise<void> {
  for (const on of machines) {
    const status = async (): Promise<Status> => JSON.parse(await run(on, 'status --json'));
    const daemons = { ipfs: { state: 'running' } };
    await poll(status).toMatchObject({ election: { failureTolerance: 1 }, daemons, incidents: [] });
  }
}

async function isRestarted(on: Machine, signal: string, withinMs: number): Promise<void> {
  const [agent, kubo] = [await property(on, 'MainPID'), await kuboPid(on)];
  await on.sh(`kill -${signal} ${agent}`);
  const answers = async () => {
    const pid = await property(on, 'MainPID');
    return pid !== agent && pid !== '0' && (await run(on, 'status')) !== '';
  };
  await poll(answers, withinMs).toBe(true);
  await isWhole();
  expect(await kuboPid(on)).toBe(kubo);
}

async function start(on: Machine): Promise<void> {
  await on.sh(`systemctl start ${unitOf(on)}`);
  await isWhole();
}

const dropInOf = (on: Machine): string => `/etc/systemd/system/${unitOf(on)}.service.d`;
const removeStopHook = (on: Machine) => on.sh(`rm -r ${dropInOf(on)}; systemctl daemon-reload`);

async function addStopHook(on: Machine): Promise<void> {
  const hook = /```ini\n(.*?)```/s.exec(manual)?.[1] ?? '';
  const text = hook
    .replace('exec PROGRAM', 'exec /usr/bin/bellwether')
    .replace('--data FOLDER', `--data ${dataOf(on)}`);
  await on.sh(`mkdir ${dropInOf(on)}; cat >${dropInOf(on)}/override.conf <<'END'\n${text}END`);
  await on.sh('systemctl daemon-reload');
}

beforeAll(async () => {
  packages = await buildPackages(folder);
  const sha256 = readFileSync(`${packages.npm}.sha256`, 'utf8').slice(0, 64);
  const settings = {
    content: { engine: 'kubo' },
    daemons: { ipfs: { privateNetwork: true } },
    index: { embedder: 'none' },
    update: { source: { file: '/opt/release.tgz', sha256 } },
  };
  for (const on of machines) {
    await on.boot();
    on.put(packages.deb, `/root/${basename(packages.deb)}`);
    on.put(packages.npm, '/opt/release.tgz');
    on.put(join(daemonsFolder(), 'ipfs'), '/opt/kubo/ipfs');
    await on.sh(`echo '${JSON.stringify(settings)}' >${config}`);
  }
}, 1_200_000);

afterAll(async () => {
  await close();
  rmSync(folder, { recursive: true, force: true });
});

test('the package installs without Node, has its manual, and starts nothing', async () => {
  for (const on of machines) await on.sh(line('apt install'));
  expect(await m1.sh('command -v node npm || true')).toBe('');
  expect(await m1.sh('bellwether version')).toMatch(/\d+\.\d+\.\d+/);
  expect(await m1.sh('zcat /usr/share/man/man1/bellwether-pin-add.1.gz')).toContain('anywhere');
  expect(await m1.sh('cat /usr/share/bash-completion/completions/bellwether')).toMatch(/complete/);
  expect(await m1.sh('systemctl list-unit-files | grep bellwether || true')).toBe('');
});

test('the archive runs from any folder', async () => {
  m1.put(packages.archive, '/root/archive.tar.gz');
  const unpack = 'mkdir "a b"; tar -xzf archive.tar.gz -C "a b"; ln -s a\\ b/*/bin/bellwether link';
  expect(await m1.sh(`${unpack}; ./link version`)).toBe(await m1.sh('bellwether version'));
});

test("the manual's commands make a cluster, with a kubo from the installer's PATH", async () => {
  const asService = (words: string) => `PATH=$PATH:/opt/kubo ${words} --config ${config}`;
  await m1.sh(line('bellwether init'));
  await m1.sh(asService(line('bellwether agent --service')));
  await poll(() => run(m1, 'leader')).toContain('m1');
  await m3.sh(line('useradd'));
  for (const on of [m2, m3]) {
    const token = await m1.sh(line('bellwether token create').replace('m2', on.name));
    const join = line(on === m3 ? 'bellwether join TOKEN --data' : 'bellwether join TOKEN');
    await on.sh(asService(join.replace('TOKEN', token)));
  }
  await isWhole();
  const added = await m1.sh('echo walrus | bellwether add - --name w --min 3 --wait --json');
  ({ cid } = JSON.parse(added));
  for (const on of machines) expect(await inKubo(on)).toBe('walrus');
  expect(await m1.sh(line('bellwether doctor'))).toContain('ok');
});

test('a killed agent runs again, and its kubo keeps its process', () =>
  isRestarted(m2, 'KILL', 60_000));

test('a frozen agent runs again within a minute, and no other one is restarted', async () => {
  const restarts = () => Promise.all([m1, m2].map((on) => property(on, 'NRestarts')));
  const before = await restarts();
  await isRestarted(m3, 'STOP', 60_000);
  expect(await restarts()).toEqual(before);
});

test('a restart of kubo does not stop the unit', async () => {
  const agent = await property(m2, 'MainPID');
  await run(m2, 'daemon restart ipfs');
  await isWhole();
  expect([await property(m2, 'MainPID'), await property(m2, 'SubState')]).toEqual([
    agent,
    'running',
  ]);
});

test("the journal has the agent's warnings as such", async () => {
  const warnings = await m1.sh(`journalctl -u ${unitOf(m1)} -p warning -o cat`);
  expect(warnings).toMatch(/^\{"level":40,.*member-failed/m);
  expect(warnings).not.toContain('"level":30');
});

test.each([
  ['a stop', 'systemctl stop UNIT'],
  ['a stop just after a crash', 'kill -KILL PID; sleep 0.5; systemctl stop UNIT'],
  ['a bad setting after a crash', `echo bad: >>${config}; kill -KILL PID`],
])('%s ends kubo', async (_, steps) => {
  const pid = await property(m3, 'MainPID');
  await m3.sh(steps.replace('UNIT', unitOf(m3)).replace('PID', pid));
  await poll(() => kuboPid(m3)).toBe('');
  await poll(() => property(m3, 'ActiveState')).toMatch(/^(inactive|failed)$/);
  await m3.sh(`sed -i '/^bad:/d' ${config}`);
  await start(m3);
});

test('the stop hook holds a stop until another voter is back', async () => {
  await addStopHook(m2);
  await m3.sh(`systemctl stop ${unitOf(m3)}`);
  await m2.sh(`systemctl stop --no-block ${unitOf(m2)}`);
  await poll(() => property(m2, 'SubState')).toBe('stop');
  expect(await m2.sh('bellwether safe-to-stop 2>&1 || true')).toContain('the quorum is 2');
  await m1.sh('echo narwhal | bellwether add - --name n --min 1');
  expect(await property(m2, 'SubState')).toBe('stop');
  await m3.sh(`systemctl start ${unitOf(m3)}`);
  await poll(() => property(m2, 'ActiveState')).toBe('inactive');
  await removeStopHook(m2);
  await start(m2);
});

test('after a reboot of all three the cluster is whole, and a missed backup is made', async () => {
  await m1.sh('echo secret-passphrase >key; chmod 600 key; mkdir /srv/target');
  await run(m1, 'backup schedule --to /srv/target --key-file key');
  const timer = await m1.sh('basename /etc/systemd/system/bellwether*.timer .timer');
  await m1.sh(`touch -d '2 days ago' /var/lib/systemd/timers/stamp-${timer}.timer`);
  await Promise.all(machines.map(addStopHook));
  const powerOffMs = performance.now();
  await Promise.all(machines.map((on) => on.powerOff()));
  expect(performance.now() - powerOffMs, 'the hook holds no power-off').toBeLessThan(240_000);
  await Promise.all(machines.map((on) => on.boot()));
  await Promise.all(machines.map(removeStopHook));
  await isWhole();
  for (const on of machines) expect(await inKubo(on)).toBe('walrus');
  await poll(() => m1.sh('bellwether backup ls --from /srv/target --key-file key')).toContain(
    'complete',
  );
  expect(await m1.sh(`journalctl -b -u ${timer} -o cat`)).not.toContain('trying again');
});

test('an upgrade of the package leaves the agent running with all its files', async () => {
  const agent = await property(m2, 'MainPID');
  const workers = () => m2.sh('ls /usr/lib/bellwether/dist | grep -c ^catalog-worker-script');
  m2.put(packages.nextDeb, '/root/next.deb');
  await m2.sh('apt install -y ./next.deb');
  expect([await property(m2, 'MainPID'), await workers()]).toEqual([agent, '2']);
  expect(await run(m2, 'backup upgraded.backup')).toContain('upgraded.backup');
  await m2.sh(`bellwether safe-to-stop --reserve --wait && systemctl restart ${unitOf(m2)}`);
  await isWhole();
  await m2.sh('apt install -y --reinstall ./next.deb');
  expect(await workers()).toBe('1');
});

test('update works from the package', async () => {
  await run(m1, 'update');
  await isWhole();
  const commandLine = await m1.sh(`tr '\\0' ' ' </proc/${await property(m1, 'MainPID')}/cmdline`);
  expect(commandLine).toContain('/update/releases/');
  expect(await property(m1, 'NRestarts')).toBe('0');
  await isRestarted(m1, 'STOP', 60_000);
});

test('the removal of the package stops the agent and keeps the data', async () => {
  await m2.sh('apt purge -y bellwether');
  expect([await property(m2, 'ActiveState'), await kuboPid(m2)]).toEqual(['inactive', '']);
  expect(await m2.sh('ls /usr/lib | grep bellwether || true')).toBe('');
  expect(await inKubo(m2)).toBe('walrus');
});
