/**
 * Real incidents on five agents. Each has the same sentence in the status document, the commands,
 * MCP and the dashboard, what it predicts happens, and the command that it proposes works.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { type Cluster, createCluster, freePorts, getJson, until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { nodeBinary } from '../e2e/program.ts';
import { checkLooks, openBrowser } from './browser.ts';

const here = 'master-1';
let cluster: Cluster;
let browser: Awaited<ReturnType<typeof openBrowser>>;

const cliOn = (name: string, ...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node(name).data]);
const cli = (...words: string[]) => cliOn(here, ...words);
const status = () => getJson<Status>(`${cluster.node(here).url}/status`);
const visit = (place: string) => browser.page.goto(`${cluster.node(here).url}/#/${place}`);

/** Waits for an incident whose text matches. */
const incident = (pattern: RegExp): Promise<string> =>
  until(
    `an incident ${pattern}`,
    async () => (await status())?.incidents.find(({ text }) => pattern.test(text))?.text ?? null,
    { deadlineMs: 60_000, seen: async () => (await status())?.incidents },
  );

async function mcpStatus(): Promise<string> {
  const args = [cluster.program, 'mcp', '--data', cluster.node(here).data];
  const client = new Client({ name: 'test', version: '1' });
  await client.connect(new StdioClientTransport({ command: nodeBinary(), args }));
  const { content } = await client.callTool({ name: 'status', arguments: {} });
  await client.close();
  return JSON.stringify(content);
}

/** The times in a sentence move on while the commands run. */
const timeless = (text: string): string => text.replace(/less than a minute|\d+ min\b/g, 'TIME');

async function expectEverywhere(text: string, node: string): Promise<void> {
  for (const command of ['status', 'top', 'doctor']) {
    const [first = ''] = (await cli(command)).out.split('\n\n');
    expect(timeless(first), command).toContain(timeless(text));
  }
  expect(timeless(await mcpStatus())).toContain(timeless(text));
  for (const place of ['overview', `nodes?name=${node}`]) {
    await visit(place);
    const shown = async () => timeless((await browser.page.getByRole('alert').textContent()) ?? '');
    await expect.poll(shown, { timeout: 30_000 }).toContain(timeless(text).replaceAll('`', ''));
  }
}

/** Checks every page in this state of the cluster, with `node` on those that show one. */
async function checkAllPages(title: string, node = 'worker-1'): Promise<void> {
  const [{ cid }] = JSON.parse((await cli('pin', 'ls', '--stale', '--json')).out);
  const plain = 'overview nodes files daemons alerts events cluster settings'.split(' ');
  const places = {
    ...Object.fromEntries(plain.map((name) => [name, name])),
    node: `nodes?name=${node}`,
    shares: 'files?view=shares',
    copies: 'files?view=copies',
    pin: `files?pin=${cid}`,
    file: `files?cid=${cid}`,
    search: 'search?q=report',
    'daemons-there': `daemons?node=${node}`,
  };
  for (const [name, place] of Object.entries(places)) {
    await visit(place);
    await browser.page
      .getByRole('heading', { level: 1, name: place.split('?')[0] ?? '' })
      .waitFor();
    await browser.page
      .getByText(/Loading…|checking…/)
      .first()
      .waitFor({ state: 'detached' });
    await checkLooks(browser.page, `${title}-${name}`);
  }
}

/** Runs the last command of the sentence, where the sentence says. */
function runProposed(text: string, ...more: string[]) {
  const [, words = '', node = here] = /.*`bellwether ([^`]+)`(?: on ([\w-]+))?/.exec(text) ?? [];
  return cliOn(node, ...words.split(' '), ...more);
}

beforeAll(async () => {
  const [rpc, gateway, swarm] = await freePorts(3);
  cluster = await createCluster({ names: [here, 'master-2', 'worker-1', 'worker-2', 'worker-3'] });
  const binary = join(cluster.dir, 'ipfs');
  const fake = readFileSync(new URL('../e2e/fakes/ipfs.txt', import.meta.url), 'utf8');
  writeFileSync(binary, `#!${nodeBinary()}\n${fake}`, { mode: 0o755 });
  const folder = join(cluster.dir, 'repo');
  const ipfs = { mode: 'managed', binary, folder, auth: 'none', ports: { rpc, gateway, swarm } };
  const config = { daemons: { ipfs, coolDownMs: 1000 }, content: { engine: 'embedded' } };
  writeFileSync(join(cluster.dir, 'worker-1.yaml'), JSON.stringify(config));
  cluster.startAll();
  browser = await openBrowser();
  await cluster.voters(5);
  await cluster.leader();
});

afterAll(async () => {
  await browser.close();
  if (cluster.node('worker-1').running()) await cluster.signal('worker-1', 'SIGTERM');
  await cluster.stop();
});

test('a healthy cluster has no incident', async () => {
  const file = join(cluster.dir, 'report.txt');
  writeFileSync(file, 'a report');
  await cli('add', file, '--min', '4', '--max', '4', '--wait');
  await expect.poll(async () => (await status())?.incidents, { timeout: 60_000 }).toEqual([]);
  await visit('overview');
  await browser.page.evaluate(`sessionStorage['bellwether-token'] = '${cluster.token(here)}'`);
  await checkAllPages('healthy');
  await visit('nodes?name=worker-1');
  await browser.page.getByText('worker-1 does not lead').waitFor();
  expect(await browser.page.getByRole('main').textContent()).not.toContain('has no vote');
});

test('a crash loop on another machine is an incident', async () => {
  mkdirSync(join(cluster.dir, 'repo'), { recursive: true });
  writeFileSync(join(cluster.dir, 'repo/fault'), 'exit-3');
  await cliOn('worker-1', 'daemon', 'restart', 'ipfs', '--force', '--timeout', '1s');
  const text = await incident(/^kubo on worker-1 keeps crashing\. It has been down/);
  await expectEverywhere(text, 'worker-1');
  await visit('daemons');
  await browser.page.getByText('kubo on worker-1 keeps crashing').waitFor();
  await checkAllPages('crash-loop');
  expect(await runProposed(text)).toMatchObject({ exit: 0, out: expect.stringMatching(/\w/) });
  await cliOn('worker-1', 'daemon', 'stop', 'ipfs');
});

test('a dead node is an incident, and its copies are repaired after the grace time', async () => {
  const [pin] = JSON.parse((await cli('pin', 'ls', '--json')).out);
  const holders: string[] = pin.copies.map(({ node }: { node: string }) => node);
  const dead = holders.find((name) => ['worker-2', 'worker-3'].includes(name)) ?? '';
  await cluster.signal(dead, 'SIGKILL');
  // Until the leader's count has caught up, a sentence on that follows the remedy.
  const text = await incident(/1 pin has 3 of 4 copies; repair starts within 10 min\..*`\.$/);
  await expectEverywhere(text, dead);
  await browser.page.getByText('Loading…').first().waitFor({ state: 'detached' });
  const shown = await browser.page.getByRole('main').textContent();
  expect(shown).toContain(`${dead} does not lead: it is down`);
  expect(shown).not.toMatch(/Nothing lowers|Make leader|Free disk/);
  await checkAllPages('dead', dead);
  await visit('content');
  await browser.page.getByText(`${dead} (down)`).waitFor();
  await visit(`files?pin=${pin.cid}`);
  await browser.page.getByRole('row', { name: `${dead} node is down – –` }).waitFor();
  expect((await cli('health', dead)).out).toMatch(/failed; it last reported .* not known\n$/);
  expect((await cli('why-not', dead)).out).toContain('it is down');
  expect((await cli('events', '-n', '200')).out).toContain(`${dead} has joined as a worker`);

  await cli('config', 'set', 'timing.repairGraceMs', '1s');
  await expect
    .poll(async () => (await status())?.replication, { timeout: 60_000 })
    .toMatchObject({
      underReplicated: 0,
    });
  expect((await cli('events', '-n', '200', '--node', await cluster.leader())).out).toContain(
    'More copies of "report.txt" are made',
  );
  expect((await runProposed(text)).exit).toBe(0);
  await expect.poll(async () => (await status())?.incidents, { timeout: 60_000 }).toEqual([]);
});

test('a lost quorum is an incident on every page, and its proposed command recovers', async () => {
  for (const node of cluster.nodes)
    if (node.name !== here && node.running()) await cluster.signal(node.name, 'SIGKILL');
  const text = await incident(/^There is no quorum: master-1 counts 1 of/);
  await expectEverywhere(text, 'master-2');
  await checkAllPages('no-quorum');
  for (const place of ['settings?filter=replication.', 'alerts', 'cluster', 'files']) {
    await visit(place);
    await browser.page
      .getByText(/(disabled|added): there is no quorum/)
      .first()
      .waitFor();
    const changes = browser.page.getByRole('button', { name: /^(Change|Silence|Pause|Pin a CID)/ });
    await changes.first().waitFor();
    for (const button of await changes.all()) expect(await button.isDisabled(), place).toBe(true);
  }
  const doctor = await cli('doctor');
  expect([doctor.exit, doctor.out]).toEqual([5, expect.not.stringContaining('does not reach')]);
  expect((await cli('leader')).err).toContain('There is no quorum');
  expect((await runProposed(text, '--yes-old-epoch', '1')).exit).toBe(0);
  expect((await status())?.mode).toBe('normal');
});
