/** The dashboard in a real browser, on five agents. The one that serves it manages a real kubo. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { DaemonView } from '#daemons/api.ts';
import { type Cluster, createCluster, freePorts, getJson } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { daemonBinary } from './binaries.ts';
import { checkLooks, checkWords, openBrowser } from './browser.ts';

const here = 'master-2';
const markup = '<img src=x onerror=alert(1)>';
let cluster: Cluster;
let browser: Awaited<ReturnType<typeof openBrowser>>;
let page: Page;

const cli = (...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node(here).data]);
const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const press = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
const confirm = (name: string) => page.getByRole('dialog').getByRole('button', { name }).click();
const follow = (name: string | RegExp) => page.getByRole('link', { name }).first().click();
const open = (name: string) =>
  page.getByRole('navigation', { name: 'Pages', exact: true }).getByRole('link', { name }).click();
/** Chromium logs every failed request, also one that the test has asked for. */
const expectFailed = (pattern: RegExp) => {
  expect(browser.errors.length).toBeGreaterThan(0);
  expect(browser.errors.splice(0).filter((error) => !pattern.test(error))).toEqual([]);
};

beforeAll(async () => {
  const [swarm] = await freePorts(1);
  const ipfs = {
    mode: 'managed',
    network: 'local',
    binary: daemonBinary('ipfs'),
    ports: { swarm },
  };
  const timing = { holdMs: 1000, takeoverCooldownMs: 1000 };
  cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1', 'worker-2', 'leecher-1'],
    timing,
    configOf: (name) =>
      name === here
        ? { daemons: { ipfs, coolDownMs: 1000 }, timing: { ...timing, voterGraceMs: 600_000 } }
        : {},
  });
  cluster.startAll();
  browser = await openBrowser();
  ({ page } = browser);
  await cluster.voters(3);
  await cluster.leader();
  const notes = join(cluster.dir, 'notes');
  mkdirSync(notes);
  writeFileSync(join(notes, 'tides.md'), '# Tides\n\nThe [moon](moon.md) pulls the sea.');
  writeFileSync(join(notes, 'moon.md'), `# Moon\n\nIt has craters. \`${markup}\``);
  await cli('add', notes, '--name', markup, '--wait');
  await page.goto(cluster.node(here).url);
  await sees('This needs a token');
});

afterEach(async () => {
  // A dialog that a failed test left open would block the others.
  await page.keyboard.press('Escape');
  expect(browser.errors.splice(0)).toEqual([]);
});

afterAll(async () => {
  await browser.close();
  if (cluster.node(here).running()) await cluster.signal(here, 'SIGTERM');
  await cluster.stop();
});

test('the files are small, and come with a strict policy', async () => {
  const answers = await Promise.all(
    ['', 'ui/app.js', 'ui/app.css'].map((file) =>
      fetchAsOwner(`${cluster.node(here).url}/${file}`),
    ),
  );
  expect(answers[0]?.headers.get('content-security-policy')).toMatch(
    /^default-src 'none'; script-src 'self';/,
  );
  const bodies = await Promise.all(answers.map((answer) => answer.bytes()));
  expect(gzipSync(Buffer.concat(bodies)).length).toBeLessThan(250_000);
  expectFailed(/status of 401/);
});

test('Files shows names as text, asks for the token, and uploads, changes, downloads and removes', async () => {
  await open('Files');
  await page.getByLabel('Token', { exact: true }).fill('wrong');
  await page.keyboard.press('Enter');
  await sees('That token was refused');
  await checkLooks(page, 'token');
  expectFailed(/status of 401/);
  const tokenFor = async (scope: string) =>
    (await cli('api-token', 'create', '--scope', scope)).out.trim();
  await page.getByLabel('Token', { exact: true }).fill(await tokenFor('read'));
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: markup, exact: true }).waitFor();
  expect(await page.locator('main img').count()).toBe(0);
  await page
    .locator('input[type=file][multiple]')
    .setInputFiles({ name: 'a b.txt', mimeType: 'text/plain', buffer: Buffer.from('hello') });
  await sees('has the scope read, and this needs write');
  expectFailed(/status of 403/);
  await page.getByLabel('Token', { exact: true }).fill(await tokenFor('admin'));
  await page.keyboard.press('Enter');
  await sees('Added a b.txt');

  const box = await page.getByRole('region', { name: 'Upload' }).boundingBox();
  const session = await page.context().newCDPSession(page);
  const data = { items: [], files: [join(cluster.dir, 'dropped')], dragOperationsMask: 1 };
  mkdirSync(join(cluster.dir, 'dropped/deep'), { recursive: true });
  writeFileSync(join(cluster.dir, 'dropped/deep', `ü${'n'.repeat(150)}.txt`), 'dropped');
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await session.send('Input.dispatchDragEvent', {
      type,
      x: (box?.x ?? 0) + 20,
      y: (box?.y ?? 0) + 20,
      data,
    });
  await page.getByRole('dialog').getByLabel('Name').fill('');
  await confirm('Upload 1 file');
  await sees('Added dropped');
  await page.getByRole('link', { name: 'Copies', exact: true }).click();
  await page.getByLabel('Name or CID').waitFor();
  await page.getByRole('link', { name: 'dropped' }).waitFor();
  const [dropped] = JSON.parse((await cli('pin', 'ls', '--name', 'dropped', '--json')).out);
  expect((await cli('add', join(cluster.dir, 'dropped'))).out).toContain(dropped.cid);
  await checkLooks(page, 'copies');

  await page.getByLabel('Name or CID').fill('a b');
  await press('Filter');
  await page.getByRole('link', { name: 'dropped' }).waitFor({ state: 'detached' });
  await follow('a b.txt');
  await press('Change policy');
  await page.getByLabel('Labels').fill(`team=${markup}`);
  await confirm('Save');
  await sees(`team=${markup}`);
  await checkLooks(page, 'pin');
  const [download] = await Promise.all([page.waitForEvent('download'), press('Download a b.txt')]);
  expect([download.suggestedFilename(), readFileSync(await download.path(), 'utf8')]).toEqual([
    'a b.txt',
    'hello',
  ]);
  await press('Remove');
  await confirm('Remove');
  await sees('The pin is removed');
  await page.getByRole('link', { name: 'dropped' }).waitFor();
  expect(await page.getByRole('link', { name: 'a b.txt' }).count()).toBe(0);
});

test('a share without a gateway gives the path of its link, and says how to open one', async () => {
  await open('Files');
  await follow('dropped');
  await press('Share dropped');
  await confirm('Make the link');
  await sees('No member runs a public gateway');
  expect(await page.getByRole('dialog').textContent()).toMatch(/--gateway-port 8088.*\/share\//);
  await confirm('Close');
});

test('Search shows snippets as text, and the graph around a hit', async () => {
  await open('Search');
  await page.getByLabel('Words or a question').fill('craters');
  await page.keyboard.press('Enter');
  await sees(`It has craters. ${markup}`);
  await page.locator('svg').getByText('tides.md').waitFor();
  const mode = page.getByLabel('Match by');
  expect(await mode.locator('option:checked').textContent()).toBe('words and meaning');
  await mode.selectOption({ label: 'words' });
  await page.waitForURL(/mode=text/);
  await sees('It has craters.');
  await checkLooks(page, 'search');
});

test('Search says that indexing is not done, and shows the hit once it is', async () => {
  await cli('pause');
  const file = join(cluster.dir, 'comet.txt');
  writeFileSync(file, 'A comet has a tail.');
  await cli('add', file);
  await page.getByLabel('Words or a question').fill('tail');
  await page.keyboard.press('Enter');
  await sees('still being indexed, so results may be missing');
  await sees('Nothing was found so far.');
  await cli('resume');
  await sees('A comet has a tail.');
});

test('Nodes explains the election, answers what-if, and drains', async () => {
  await open('Nodes');
  const { election } = (await cluster.status(here)) ?? {};
  for (const { name } of election?.voters.slice(0, 2) ?? [])
    await page.getByRole('checkbox', { name }).check();
  await page.getByText('lost', { exact: true }).waitFor();
  await checkLooks(page, 'nodes');
  await follow('worker-2');
  await sees(/worker-2 does not lead: .* leads in term \d+/);
  await press('Drain');
  await confirm('Drain');
  await sees('It is drained');
  await checkLooks(page, 'node');
  await press('End drain');
  await sees('worker-2 is back in service');
});

test('Nodes filters and sorts, and the pages show other members and who led', async () => {
  await open('Nodes');
  const names = () => page.locator('.fleet td[data-heading="Name"] a').allTextContents();
  await page.getByLabel('Filter by name').fill('worker');
  await expect.poll(names).toEqual(['worker-1', 'worker-2']);
  await press('Name');
  await press('Name');
  await expect.poll(names).toEqual(['worker-2', 'worker-1']);
  await follow('worker-2');
  await follow('Its events');
  await sees('Events of worker-2');
  await page.getByRole('searchbox').fill('started');
  await sees(/worker-2.* started/);
  await open('Cluster');
  await page.getByRole('img', { name: /^Leaders: master-/ }).waitFor();
  await checkLooks(page, 'leaders');
});

test('Settings refuses a wrong value with the reason, and changes a cluster-wide one', async () => {
  await open('Settings');
  await page.getByRole('button', { name: 'Change timing.voterGraceMs' }).waitFor();
  await page.locator('summary', { hasText: 'member-failed' }).getByText('severity: ').waitFor();
  await page.getByText('alerts.rules.member-failed', { exact: true }).click();
  await press('Change alerts.rules.member-failed.forMs');
  const enter = async (value: string) => {
    await page.getByRole('dialog').getByLabel('Value').fill(value);
    await confirm('Save');
  };
  await enter('soon');
  await page
    .getByRole('dialog')
    .getByText(/Refused: .*member-failed/)
    .waitFor();
  expectFailed(/status of 400/);
  await enter('1s');
  await page.getByRole('button', { name: 'Reset alerts.rules.member-failed.forMs' }).waitFor();

  // The node's own file overrides this one.
  await page.getByLabel('Filter', { exact: true }).fill('voterGrace');
  await press('Change timing.voterGraceMs');
  await enter('2h');
  await sees('is set for the cluster, but this node keeps the value from its file');
  await sees("overrides the cluster's 7200000");
  await press('Reset timing.voterGraceMs');
  await confirm('Reset');
  await page.getByText("overrides the cluster's").waitFor({ state: 'detached' });
  await page.getByLabel('Filter', { exact: true }).fill('timing');
  await checkLooks(page, 'settings');
});

test('Cluster makes a token that expires, copies it, and tells the changes in words', async () => {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await open('Cluster');
  await page.getByLabel('Used by').fill('weekly');
  await page.getByLabel('Expires').selectOption('in 7 days');
  await press('Create token');
  await press('Copy');
  await sees('Copied.');
  const { tokens } = JSON.parse((await cli('api-token', 'ls', '--json')).out);
  const [{ id, name, createdAt, expiresAt }] = tokens;
  expect([name, Date.parse(expiresAt) - Date.parse(createdAt)]).toEqual(['weekly', 7 * 86_400_000]);
  expect(await page.evaluate('navigator.clipboard.readText()')).toMatch(`bwat_${id}_`);
  await sees(`Create an API token with the id ${id}`);
  await sees('Drain worker-2');
  await sees('refused (invalid request)');
  await checkLooks(page, 'cluster');
});

test('Daemons shows a crash and the recovery of kubo, its log, and stops it', async () => {
  await open('Daemons');
  const card = page.getByRole('region', { name: /kubo/i });
  await card.getByText('reachable', { exact: true }).waitFor();
  const row = page.getByRole('region', { name: 'Fleet' }).getByRole('row', { name: here });
  await row.getByText(/^(local|private)$/).waitFor();
  await press('Log');
  await expect
    .poll(() => page.getByLabel('Log of').inputValue(), { timeout: 60_000 })
    .toContain('Daemon is ready');
  const { pid } = (await getJson<DaemonView>(
    `${cluster.node(here).url}/v1/daemons/ipfs`,
  )) as DaemonView;
  process.kill(pid as number, 'SIGKILL');
  await card.getByText('Last failure').waitFor();
  await card.getByText('running', { exact: true }).waitFor();
  await checkLooks(page, 'daemons');
  await press('Stop');
  await confirm('Stop');
  await card.getByRole('button', { name: 'Start', exact: true }).waitFor();
});

test('Overview follows a failover, and Alerts and Events tell of it', async () => {
  if ((await cluster.leader()) === here) await cli('switchover');
  const old = await cluster.leader();
  await open('Overview');
  const leader = page.locator('.stat', { hasText: 'Leader' }).first();
  await leader.getByText(old).waitFor();
  await checkLooks(page, 'overview');
  await cluster.signal(old, 'SIGKILL');
  await leader.getByText(await cluster.leader()).waitFor();
  await page.getByRole('region', { name: 'Needs attention' }).getByText('Member down').waitFor();
  await page.getByRole('alert').getByText(`${old} has been down for`).waitFor();
  await checkLooks(page, 'failover');
  await open('Alerts');
  await page
    .getByRole('row', { name: /member-failed/ })
    .getByRole('button')
    .click();
  await confirm('Silence');
  await page.getByRole('region', { name: 'Silences' }).getByText('member-failed').waitFor();
  await checkLooks(page, 'alerts');
  await open('Events');
  await press('Routine events');
  await sees(/^1 to 25 of \d+$/);
  const older = page.getByRole('button', { name: 'Older' });
  const items = page.locator('.timeline li');
  const range = page.getByText(/^\d+ to \d+ of \d+$/);
  const firstShown = async () => Number.parseInt(`${await range.textContent()}`, 10);
  // The start is not the agent's first event, so it need not be on the last page.
  const shown = [];
  while (await older.isEnabled()) {
    const texts = await items.allInnerTexts();
    expect(texts).toHaveLength(25);
    shown.push(...texts);
    await checkWords(page, 'a page of events');
    const before = await firstShown();
    await older.click();
    await expect.poll(firstShown, { timeout: 30_000 }).toBeGreaterThan(before);
  }
  shown.push(...(await items.allInnerTexts()));
  expect(shown).toContainEqual(expect.stringContaining(`Agent started on ${here}`));
  await checkWords(page, 'the oldest events');
  await press('Only problems');
  await sees(`${old} has failed`);
  await checkLooks(page, 'events');
});

test('a lost connection shows the age of the data, offers a running node, and recovers', async () => {
  await open('Files');
  await open('Events');
  await cluster.signal(here, 'SIGTERM');
  await sees(/What you see is \d+ s old/);
  const offered = page.getByRole('alert').getByRole('link');
  await offered.first().waitFor();
  const running = cluster.nodes
    .filter((node) => node.running())
    .map(({ url }) => `${url}/#/events`);
  for (const link of await offered.all())
    expect(running).toContain(await link.getAttribute('href'));
  expect(await page.getByRole('button', { name: 'Only problems' }).isDisabled()).toBe(true);
  await checkLooks(page, 'lost');
  cluster.start(here);
  await page.getByText('No current data').waitFor({ state: 'detached' });
  await sees(`Agent is stopping on ${here}`);
  expectFailed(/Failed to load resource/);
});

test('a port beyond loopback serves the page without the token, and the page asks for it', async () => {
  const config = join(cluster.dir, 'leecher-1.yaml');
  writeFileSync(config, JSON.stringify({ httpHost: '0.0.0.0' }));
  await cluster.signal('leecher-1', 'SIGTERM');
  cluster.start('leecher-1');
  const { url } = cluster.node('leecher-1');
  const token = cluster.token('leecher-1');
  await expect.poll(() => getJson(`${url}/v1/pins`, { token }), { timeout: 60_000 }).not.toBeNull();
  await page.goto(`${url}/#/content`);
  await page.getByLabel('Token', { exact: true }).fill(token);
  await press('Continue');
  await follow('dropped');
  await sees('Changes are disabled: leecher-1 is a leecher');
  expect(await page.getByRole('button', { name: 'Remove' }).isDisabled()).toBe(true);
  expectFailed(/status of 401/);
});
