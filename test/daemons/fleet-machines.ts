/**
 * Four machines on one switch, set up as docs/deploy.md says, so each API listens on its own
 * 127.0.0.1:9099. This process and the browser are on m1. w1 manages a kubo. Must run in a
 * network and process namespace of its own, with which all of it ends. Takes a folder, and the
 * paths of kubo and Chromium.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { chromium } from 'playwright-core';
import type { Status } from '#api/client/index.ts';
import { line } from '../chaos/shell.ts';
import { getJson, until } from '../e2e/ask.ts';
import { nodeBinary, programIn } from '../e2e/program.ts';

const [dir = '', kubo = '', executablePath = ''] = process.argv.slice(2);
const program = programIn(dir);
const url = 'http://127.0.0.1:9099';
const others = ['w1', 'w2', 'w3'];
/** The words that run a command on each machine. */
const entrances = new Map([['m1', ['env']]]);

async function connectMachines(): Promise<void> {
  await line('ip link add lan type bridge');
  await line('ip addr add 10.80.0.1/24 dev lan');
  for (const card of ['lo', 'lan']) await line(`ip link set ${card} up`);
  for (const [i, name] of others.entries()) {
    const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo ready; exec sleep infinity']);
    await once(holder.stdout, 'data');
    const entrance = ['nsenter', `--net=/proc/${holder.pid}/ns/net`, '--'];
    entrances.set(name, entrance);
    await line(`ip link add to-${name} type veth peer name lan netns ${holder.pid}`);
    await line(`ip link set to-${name} master lan up`);
    for (const command of [
      `addr add 10.80.0.${i + 2}/24 dev lan`,
      'link set lo up',
      'link set lan up',
    ])
      await line(`${entrance.join(' ')} ip ${command}`);
  }
}

/** Each machine has its own home, and so its own default data folder. */
function launch(machine: string, words: string, output: 'pipe' | number): ChildProcess {
  const home = join(dir, machine);
  mkdirSync(home, { recursive: true });
  const [file = '', ...args] = entrances.get(machine) ?? [];
  return spawn(file, [...args, nodeBinary(), program, ...words.split(' ')], {
    env: { ...process.env, HOME: home },
    stdio: ['ignore', output, output],
  });
}

const logOf = (machine: string): string => join(dir, `${machine}.log`);
const startAgent = (machine: string, words: string): ChildProcess =>
  launch(machine, words, openSync(logOf(machine), 'a'));

async function run(machine: string, words: string, exit = 0): Promise<string> {
  const child = launch(machine, words, 'pipe');
  assert(child.stdout && child.stderr);
  const [out, err, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit'),
  ]);
  assert.equal(code, exit, `${words} on ${machine} exited with ${code}: ${out}${err}`);
  return exit === 0 ? out : err;
}

const statusWhere = (what: string, holds: (page: Status) => boolean): Promise<Status> =>
  until(
    what,
    async () => {
      const page = await getJson<Status>(`${url}/status`);
      return page !== null && holds(page) ? page : null;
    },
    {
      deadlineMs: 60_000,
      seen: async () =>
        [...agents.keys()].map((one) => readFileSync(logOf(one), 'utf8').slice(-800)),
    },
  );
const kuboState = (page: Status) =>
  page.members.find(({ name }) => name === 'w1')?.daemonStates?.ipfs;

await connectMachines();
await run('m1', 'init --name m1');
const agents = new Map([['m1', startAgent('m1', 'agent')]]);
await statusWhere('m1 leads', ({ election }) => election.acting);
const config = join(dir, 'w1.yaml');
const ipfs = { mode: 'managed', network: 'local', binary: kubo };
writeFileSync(config, JSON.stringify({ daemons: { ipfs }, content: { engine: 'embedded' } }));
async function joinAs(name: string): Promise<void> {
  const { token } = JSON.parse(await run('m1', `token create --role worker --name ${name} --json`));
  agents.set(name, startAgent(name, `join ${token}${name === 'w1' ? ` --config ${config}` : ''}`));
}
for (const name of others) await joinAs(name);
const { members } = await statusWhere(
  'all have joined, and kubo runs',
  (page) =>
    page.members.filter(({ capabilities }) => capabilities.includes('content')).length === 4 &&
    kuboState(page) === 'running',
);
assert.deepEqual(new Set(members.map(({ statusUrl }) => statusUrl)), new Set([url, null]));
assert.match(await run('m1', 'members'), /\nw1 .* \/status\?node=w1\n/);
for (const name of ['m1', 'w1']) {
  const { node, members } = JSON.parse(await run('m1', `status --json --node ${name}`));
  const withUrl = members.filter(({ statusUrl }: { statusUrl: unknown }) => statusUrl !== null);
  assert.deepEqual([node.name, withUrl.length, withUrl[0].name], [name, 1, 'm1']);
}

await run('m1', `add ${config} --min 4 --max 4 --wait --no-index`);
const usage = await until(
  'w2, which has just joined, has a health record of w1',
  async () => {
    const table = await run('w2', 'usage');
    return table.includes('kubo is running') ? table : null;
  },
  { deadlineMs: 60_000, seen: () => run('w2', 'usage') },
);
assert.match(usage, /\nw1 +1 +[\d.]+ k?B +[\d.]+ [MGT]B .* kubo is running\n/);
assert.match(usage, /\nm1 +1 +[\d.]+ k?B/);

// A worker reads, and changes nothing, even with an admin token.
assert.match(await run('w2', 'daemon logs kubo --node w1'), /Daemon is ready/);
const admin = (await run('m1', 'api-token create --scope admin --name ann')).trim();
const writer = (await run('m1', 'api-token create --scope write')).trim();
const stop = 'daemon stop kubo --node w1';
assert.match(await run('w2', `${stop} --token ${admin}`, 6), /only a master .* w2 is a worker/);
assert.match(await run('m1', `${stop} --token ${writer}`, 6), /this needs admin/);
assert.match(await run('w1', 'daemon ls'), /ipfs +managed +running/);
assert.match(await run('m1', 'daemon ls --node w9', 3), /no member is called w9/);

assert.match(await run('m1', `${stop} --token ${admin}`), /state +stopped/);
assert.match(await run('w1', 'audit'), /\(ann\) +m1 +done +Stop kubo\n/);
assert.match(await run('m1', 'audit'), /\(ann\) +127\.0\.0\.1 +done +Stop kubo on w1/);

const browser = await chromium.launch({ executablePath });
const page = await browser.newPage();
await page.goto(`${url}/#/nodes`);
const row = page.getByRole('row', { name: /^w1/ });
await row.getByRole('link', { name: 'kubo: stopped' }).click();
await page.getByRole('button', { name: 'Start', exact: true }).click();
await page.getByLabel('Token', { exact: true }).fill(admin);
await page.keyboard.press('Enter');
await page.getByText('kubo on w1 is running.').waitFor();
await page.getByRole('button', { name: 'Log' }).click();
await until(
  'the log of w1 is shown',
  async () =>
    (await page.getByLabel('Log of').inputValue()).includes('Daemon is ready') ? true : null,
  { deadlineMs: 30_000 },
);
await page.goto(`${url}/#/nodes`);
await row.getByText(/\d [MGT]B/).waitFor();

// Under another name for this machine, the address of w1 is another origin, and still leads to m1.
await page.goto('http://localhost:9099/#/nodes?name=w1');
await page.getByText('not reachable from this browser').waitFor();
agents.get('m1')?.kill('SIGKILL');
await page.getByText('This browser reaches no other node').waitFor();
await browser.close();
assert.match(await run('w2', 'daemon ls --node m1', 9), /m1 does not answer/);
assert.match(await run('w2', 'daemon ls --node w1'), /ipfs +managed +running/);
process.exit(0);
