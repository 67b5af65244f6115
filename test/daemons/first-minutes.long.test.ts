/** A new user's first steps: a signed-in link, a second machine, tokens and a tried receiver. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster, freePorts } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { nodeBinary } from '../e2e/program.ts';
import { checkLooks, openBrowser } from './browser.ts';

let cluster: Cluster;
let browser: Awaited<ReturnType<typeof openBrowser>>;
const received: string[] = [];
const hook = createServer(async (request, response) => {
  received.push(await text(request));
  response.writeHead(request.url === '/good' ? 200 : 500).end();
});

const cli = (...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node('master-1').data]);
const press = (name: string) =>
  browser.page.getByRole('button', { name, exact: true }).last().click();
const sees = (words: string | RegExp) => browser.page.getByText(words).first().waitFor();

beforeAll(async () => {
  await once(hook.listen(0, '127.0.0.1'), 'listening');
  const at = `http://127.0.0.1:${(hook.address() as AddressInfo).port}`;
  const receivers = ['good', 'bad'].map((name) => ({
    type: 'webhook',
    name,
    url: `${at}/${name}`,
  }));
  cluster = await createCluster({
    names: ['master-1'],
    configOf: () => ({ alerts: { receivers } }),
  });
  cluster.startAll();
  browser = await openBrowser();
  await cluster.leader();
});

afterAll(async () => {
  hook.close();
  await browser.close();
  await cluster.stop();
});

test('the link of ui signs in once', async () => {
  const link = (await cli('ui')).out.trim();
  await browser.page.goto(link);
  await sees('Forget token');
  expect(browser.page.url()).not.toContain('code');
  await browser.page.goto(link);
  await sees('this link was used');
  await press('Dismiss');
});

test('the pasted line adds a machine, which keeps its ports, and can be forgotten', async () => {
  const { page } = browser;
  await page.getByRole('link', { name: 'Cluster' }).click();
  await page.getByLabel('Role').selectOption('leecher');
  await page.getByLabel('Name (optional)').fill('second');
  await press('Make the command');
  const [, ...line] = (await page.locator('.secret').textContent())?.split(' ') ?? [];
  await checkLooks(page, 'cluster');
  const [http, mesh] = (await freePorts(2)).map(String) as [string, string];
  const own = ['--data', join(cluster.dir, 'second'), '--mesh-host', '127.0.0.1'];
  await runCommand(cluster.program, [
    ...line.filter((word) => word !== '--service'),
    ...own,
    '--http-port',
    http,
    '--mesh-port',
    mesh,
    '--no-start',
  ]);
  const agent = execa(nodeBinary(), [cluster.program, 'agent', ...own], { reject: false });
  onTestFinished(() => void agent.kill('SIGKILL'));
  await sees('second has joined');
  expect((await fetch(`http://127.0.0.1:${http}/livez`)).ok).toBe(true);
  await page.getByRole('link', { name: 'Show it' }).click();
  agent.kill();
  await agent;
  await press('Forget');
  await page.getByRole('dialog').getByRole('button', { name: 'Forget' }).click();
  await sees('second is forgotten');
});

test('a pause and a token are made and ended, and the audit log shows that', async () => {
  const { page } = browser;
  await page.getByRole('link', { name: 'Cluster' }).click();
  await press('Pause');
  await page.getByRole('dialog').getByRole('button', { name: 'Pause' }).click();
  await sees('has been paused by dashboard');
  await press('Resume');
  await press('Create token');
  const token = (await page.locator('.secret').textContent()) ?? '';
  expect((await cli('leader', '--token', token)).exit).toBe(0);
  await press('Revoke');
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
  await sees(/^Revoke the API token /);
  expect((await cli('leader', '--token', token)).exit).toBe(6);
});

test('alerts test reaches the receivers, and tells which one fails', async () => {
  expect(await cli('alerts', 'test', 'good')).toMatchObject({ exit: 0 });
  expect(JSON.parse(received.at(-1) ?? '').alerts).toMatchObject([{ rule: 'test' }]);
  const all = await cli('alerts', 'test');
  expect([all.exit, all.out]).toEqual([1, expect.stringMatching(/good .* delivered\nbad .*500/)]);
  expect((await cli('alerts', 'test', 'other')).err).toContain('only good, bad');
});
