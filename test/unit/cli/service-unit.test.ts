/** The unit as systemd reads it: every value arrives at the agent as it was given to `join`. */
import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  checkService,
  foldersOf,
  installService,
  isStartedAgain,
  type Service,
  unitText,
} from '#cli/service-unit.ts';

const program = ['/opt/100%/node', '/opt/bellwether.mjs'];
const unitOf = (more: Partial<Service>): string[] =>
  unitText({ name: 'w1', options: { data: '/data' }, env: {}, ...more }, program).split('\n');
const lineOf = (lines: readonly string[], name: string): string | undefined =>
  lines.find((line) => line.startsWith(`${name}=`))?.slice(name.length + 1);

test('options become arguments; what systemd would read as its own is escaped', () => {
  const options = {
    data: '/srv/50% of $HOME',
    nodeId: 'w1',
    startDaemon: true,
    zone: 'a "b" \\c',
    config: 'own.yaml',
    parentPipe: true,
  };
  const lines = unitOf({ options });
  expect(lineOf(lines, 'ExecStart')).toBe(
    '/opt/100%%/node /opt/bellwether.mjs agent --data "/srv/50%% of $$HOME" --node-id w1 ' +
      `--start-daemon --zone "a \\"b\\" \\\\c" --config ${resolve('own.yaml')}`,
  );
  expect(lineOf(lines, 'RequiresMountsFor')).toBe('"/srv/50%% of $HOME"');
});

test('the disk behind a linked data folder is waited for', () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-linked-'));
  try {
    symlinkSync(import.meta.dirname, join(dir, 'data'));
    const lines = unitOf({ options: { data: join(dir, 'data') } });
    expect(lineOf(lines, 'RequiresMountsFor')).toBe(import.meta.dirname);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('the disks of the content and of the managed daemons are waited for', () => {
  const daemons = {
    coolDownMs: 1,
    unresponsiveMs: 1,
    checkMs: 1,
    ipfs: { mode: 'managed', folder: '/mnt/ipfs' },
    lotus: { mode: 'external', folder: '/mnt/lotus' },
  } as const;
  const lines = unitOf({ folders: foldersOf({ data: '/data', daemons }) });
  expect(lines.flatMap((line) => /^RequiresMountsFor=(.*)/.exec(line)?.[1] ?? [])).toEqual([
    '/data',
    '/data/content',
    '/data/content/blocks',
    '/mnt/ipfs',
    '/mnt/ipfs/blocks',
  ]);
});

test('variables that configure the agent go along, those of commands and the token do not', () => {
  const env = {
    BELLWETHER_HTTP_PORT: '9312',
    BELLWETHER_ZONE: '5% $x',
    BELLWETHER_RANK: '',
    BELLWETHER_TOKEN: 'secret',
    BELLWETHER_URL: 'http://x',
    BELLWETHER_NODE_ID: 'y',
    BELLWETHER_DATA: '/other',
    BELLWETHER_NETWORK_KEY_FILE: 'net.key',
    HOME: '/root',
  };
  const lines = unitOf({ env });
  expect(lines.filter((line) => line.startsWith('Environment='))).toEqual([
    'Environment=BELLWETHER_HTTP_PORT=9312',
    'Environment="BELLWETHER_ZONE=5%% $x"',
    `Environment=BELLWETHER_NETWORK_KEY_FILE=${resolve('net.key')}`,
    'Environment=BELLWETHER_WATCHDOG_SOCKET=%t/systemd/notify',
  ]);
});

test('if no service can be installed, the error names the remedy', () => {
  const [running, absent] = [import.meta.dirname, join(import.meta.dirname, 'absent')];
  const noSystemd = { running: absent, units: running };
  expect(() => checkService('join', noSystemd)).toThrow(/join without --service.* no token used/);
  expect(() => checkService('agent', noSystemd)).toThrow(/agent without --service.* done$/);
  expect(() => checkService('join', { running, units: absent })).toThrow(/; run it as root/);
  checkService('join', { running, units: running });
});

/** Installs a service where systemd says at each look whether the unit is active. */
async function installWhere(looks: readonly boolean[], env: Service['env'] = {}) {
  const units = mkdtempSync(join(tmpdir(), 'bellwether-units-'));
  const left = [...looks];
  const asked: string[] = [];
  const systemd = {
    units,
    wait: async () => undefined,
    control: async (args: readonly string[]) => {
      asked.push(args.join(' '));
      const isNo = args[0] === 'is-active' && left.shift() !== true;
      return { status: isNo ? 3 : 0, stderr: '' };
    },
  };
  const said: string[] = [];
  const io = { out: (text: string) => void said.push(text) };
  const service = { name: 'w1', options: { data: '/data', httpPort: '9312' }, env };
  try {
    await installService(service, io, systemd).catch(({ message }: Error) => {
      said.push(`failed: ${message}`);
    });
    const unit = readFileSync(join(units, 'bellwether-w1.service'), 'utf8');
    expect(unit).toContain('--http-port 9312');
    const file = lineOf(unit.split('\n'), 'EnvironmentFile')?.slice(1) ?? '';
    const variables = { text: readFileSync(file, 'utf8'), mode: statSync(file).mode & 0o777 };
    return { said: said.join(''), asked, unit, variables };
  } finally {
    rmSync(units, { recursive: true });
  }
}

test('a service that already runs is reported as keeping its old options', async () => {
  const { said, asked } = await installWhere([true]);
  expect(said).toMatch(/of its last start; .*: systemctl restart bellwether-w1\.service\n$/);
  expect(asked).toEqual([
    'is-active --quiet bellwether-w1.service',
    'daemon-reload',
    'enable --now bellwether-w1.service',
  ]);
});

test('a service is reported as running only if it still runs after some seconds', async () => {
  const log = 'journalctl -u bellwether-w1.service';
  const stays = await installWhere([false, true, true, true, true, true]);
  expect(stays.said).toBe(`bellwether-w1.service runs; its log: ${log}\n`);
  // It ends, and systemd starts it again and again.
  const ends = await installWhere([false, true, false, true, true, true]);
  expect(ends.said).toMatch(/^failed: bellwether-w1\.service was started and ended at once; why: /);
  expect(ends.said).toContain(log);
});

test('a node that has left, or is configured wrongly, is not started again and again', () => {
  const lines = unitOf({});
  expect(lineOf(lines, 'Restart')).toBe('on-failure');
  expect(lineOf(lines, 'RestartPreventExitStatus')).toBe('2 4 6');
  expect([1, 2, 3, 4, 5, 6, 7].filter(isStartedAgain)).toEqual([1, 3, 5, 7]);
});

test('the end of the agent, or of one daemon for want of memory, takes no other process along', () => {
  const lines = unitOf({});
  expect(lineOf(lines, 'KillMode')).toBe('process');
  expect(lineOf(lines, 'OOMPolicy')).toBe('continue');
});

test("a daemon's folder goes along if it is not on systemd's PATH", () => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-path-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const pathOf = () =>
    unitOf({ env: { PATH: `/absent:${folder}` } }).find((line) => line.includes('=PATH='));
  expect(pathOf()).toBeUndefined();
  symlinkSync(process.execPath, join(folder, 'ipfs'));
  expect(pathOf()).toMatch(`Environment=PATH=${folder}:/usr/local/sbin:`);
});

test('the service runs as the given user, and otherwise as root', () => {
  expect(lineOf(unitOf({ user: 'ipfs' }), 'User')).toBe('ipfs');
  expect(lineOf(unitOf({}), 'User')).toBeUndefined();
});

test('systemd waits longer than a Filecoin node may take to stop', () => {
  expect(Number(lineOf(unitOf({}), 'TimeoutStopSec'))).toBeGreaterThan(315);
});

test('the proxy and the CA file go along, in a file that only root can read', async () => {
  const env = { https_proxy: 'http://me:a$"b@proxy', NODE_EXTRA_CA_CERTS: 'ca.pem', HOME: '/root' };
  const { unit, variables } = await installWhere([true], env);
  expect(unit).not.toContain('proxy');
  expect(variables).toEqual({
    text: `https_proxy="http://me:a\\$\\"b@proxy"\nNODE_EXTRA_CA_CERTS="${resolve('ca.pem')}"\n`,
    mode: 0o600,
  });
});

test('a URL with a login goes into the file that only root can read', async () => {
  const url = 'https://ann:hunter2@releases.example/bellwether.tgz';
  const { unit, variables } = await installWhere([true], { BELLWETHER_UPDATE_SOURCE_FILE: url });
  expect(unit).not.toContain('hunter2');
  expect(variables).toEqual({ text: `BELLWETHER_UPDATE_SOURCE_FILE="${url}"\n`, mode: 0o600 });
});

test.each([
  ['BELLWETHER_INDEX_MODEL_DIR', 'models', resolve('models')],
  ['BELLWETHER_INDEX_API_KEY_FILE', 'key.txt', resolve('key.txt')],
  ['BELLWETHER_UPDATE_SOURCE_FILE', 'next.tgz', resolve('next.tgz')],
  ['BELLWETHER_UPDATE_SOURCE_FILE', 'https://a.example/b.tgz', 'https://a.example/b.tgz'],
])('%s=%s names the same file in the service', (name, value, expected) => {
  expect(lineOf(unitOf({ env: { [name]: value } }), 'Environment')).toBe(`${name}=${expected}`);
});
