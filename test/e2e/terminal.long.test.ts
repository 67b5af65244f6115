/** An agent and its commands in a real terminal of 80 columns: tmux with bash. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from './ask.ts';
import { freePorts } from './ports.ts';
import { nodeBinary, programIn } from './program.ts';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-terminal-'));
const name = 'a-master-with-a-long-name';
const prompt = 'ready>';

const tmux = (...words: string[]): string =>
  execFileSync('tmux', ['-S', join(dir, 'tmux'), '-f', '/dev/null', ...words], {
    encoding: 'utf8',
  });
/** `-J` joins the lines that the terminal wrapped, so they show as too long. */
const screen = (window: string): string =>
  tmux('capture-pane', '-p', '-J', '-t', window).replace(/ +$/gm, '').trimEnd();
const shows = (window: string, pattern: RegExp | string) =>
  until(
    `the screen shows ${pattern}`,
    async () => {
      const now = screen(window);
      return (typeof pattern === 'string' ? now === pattern : pattern.test(now)) || null;
    },
    { deadlineMs: 30_000, seen: async () => screen(window) },
  );
const type = (window: string, ...keys: string[]) => tmux('send-keys', '-t', window, ...keys);

function open(window: string): void {
  const env = [`HOME=${dir}`, `PATH=${dir}:${process.env.PATH}`, `PS1=${prompt} `, 'NO_COLOR='];
  const shell = ['env', '-u', 'COLUMNS', ...env, `BELLWETHER_DATA=${dir}/node`, 'bash', '--norc'];
  tmux('new-session', '-d', '-s', window, '-x', '80', '-y', '100', '-c', dir, ...shell);
}

/** Runs a command line, and returns what it has left on the screen. */
async function run(line: string): Promise<string> {
  type('user', 'C-u', `clear; ${line}; echo "exit $?"`, 'Enter');
  await shows('user', /^exit \d+\nready>$/m);
  const shown = screen('user');
  type('user', 'clear', 'Enter');
  await shows('user', prompt);
  return shown;
}

beforeAll(async () => {
  execFileSync(join(import.meta.dirname, '../../scripts/install-peers'), ['tmux']);
  const script = `#!/bin/sh\nexec '${nodeBinary()}' '${programIn(dir)}' "$@"\n`;
  writeFileSync(join(dir, 'bellwether'), script, { mode: 0o755 });
  mkdirSync(join(dir, 'data'));
  writeFileSync(join(dir, 'data/photos of the summer.bin'), Buffer.alloc(30_000_000, 'ab'));
  const [http, mesh] = await freePorts(2);
  open('agent');
  open('user');
  const ports = `--http-port ${http} --mesh-host 127.0.0.1 --mesh-port ${mesh} --mcp-port 0`;
  type('agent', `bellwether init --name ${name} && bellwether agent ${ports}`, 'Enter');
  await shows('agent', /leads in term/);
});

afterAll(async () => {
  type('agent', 'C-c');
  await shows('agent', /ready>$/).finally(() => tmux('kill-server'));
  rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
});

test('the agent logs sentences', () => {
  expect(screen('agent')).toMatch(new RegExp(`^\\d\\d:\\d\\d:\\d\\d info  ${name} leads in`, 'm'));
  expect(screen('agent')).not.toContain('{"level"');
});

test('no line is wider than the terminal, and get leaves one line and a named file', async () => {
  const commands = [
    'add data/photos* --min 1 --wait',
    'add data --label team=a',
    ...['init --data the-folder-of-another-master', 'sync data work --min 1', 'mkdir @work/a'],
    ...['mkdir @work/a/b', 'name history work', 'name history @work/a', 'ls', 'audit'],
    ...['history work', 'restore @work/a', 'index status', 'pin add data --min 3'],
    ...['--help', 'status', 'nodes', 'pin ls', 'health', `health ${name}`, 'events', 'alerts'],
    ...['why leader', 'daemon ls', 'config get alerts.rules.disk', 'doctor', 'switchover'],
  ];
  for (const command of commands) {
    const shown = await run(`bellwether ${command}`);
    if (process.env.BELLWETHER_SCREENSHOTS) console.log(shown);
    // A single word, such as a long path, is never broken.
    const wide = shown.split('\n').filter((line) => line.length > 80 && !/\S{50}/.test(line));
    expect.soft(wide, command).toEqual([]);
  }
  const got = await run('bellwether get $(bellwether add -Q data/photos*)');
  expect(got).toBe(`photos of the summer.bin  30.0 MB\nexit 0\n${prompt}`);
  expect(existsSync(join(dir, 'photos of the summer.bin'))).toBe(true);
});

test('ls sorts all of a folder that takes several pages', async () => {
  mkdirSync(join(dir, 'many'));
  for (let i = 1; i <= 1100; i++) writeFileSync(join(dir, `many/${i}.txt`), 'x'.repeat(i % 999));
  const listing = 'bellwether ls many --sort size --limit 2; bellwether ls many | wc -l';
  const isRight = /^998\.txt +998 B.*\n997\.txt +997 B.*\n.*has more.*\n1101$/m;
  expect(await run(`bellwether add many --no-index; ${listing}`)).toMatch(isRight);
});

test.each([
  ['q', 0],
  ['C-c', 130],
])('%s ends top', async (key, exit) => {
  type('user', 'clear; bellwether top', 'Enter');
  await shows('user', /LEADER/);
  type('user', key);
  await shows('user', /ready>$/);
  type('user', 'echo "was $?"', 'Enter');
  await shows('user', new RegExp(`was ${exit}`));
});

test.each([
  ['add data/pho', 'add data/photos\\ of\\ the\\ summer.bin'],
  ['drain a-m', `drain ${name}`],
  ['config set timing.rep', 'config set timing.repairGraceMs'],
  ['daemon status ku', 'daemon status kubo'],
  ['why a-m', `why ${name}`],
  ['cat man', 'cat many'],
  ['token create --role wo', 'token create --role worker'],
  ['pin ls --stat', 'pin ls --state'],
])('Tab completes %s', async (typed, whole) => {
  await run('declare -F __bellwether_complete || source <(bellwether completion bash)');
  type('user', `bellwether ${typed}`, 'Tab');
  await shows('user', `${prompt} bellwether ${whole}`);
});
