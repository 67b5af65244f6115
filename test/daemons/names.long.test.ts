/** Names, versions, public links, a pin's rule and the settings in Chromium, on two agents. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster, freePorts } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { checkLooks, openBrowser } from './browser.ts';

const here = 'master-1';
let cluster: Cluster;
let browser: Awaited<ReturnType<typeof openBrowser>>;

async function cli(...words: string[]): Promise<string> {
  const ended = await runCommand(cluster.program, [...words, '--data', cluster.node(here).data]);
  expect(ended.exit, ended.err).toBe(0);
  return ended.out;
}
const main = () => browser.page.getByRole('main');
const visit = (place: string) => browser.page.goto(`${cluster.node(here).url}/#/${place}`);
const sees = (text: string | RegExp) => browser.page.getByText(text).first().waitFor();
const follow = (name: string) => main().getByRole('link', { name, exact: true }).first().click();
const press = (name: string | RegExp) => main().getByRole('button', { name }).first().click();
const confirm = (name: string) =>
  browser.page.getByRole('dialog').getByRole('button', { name }).click();

beforeAll(async () => {
  const [port] = await freePorts(1);
  const config = { gateway: { port, host: '127.0.0.1' }, tags: { disk: 'ssd' } };
  cluster = await createCluster({
    names: [here, 'worker-1'],
    configOf: (name) => (name === here ? config : {}),
  });
  cluster.startAll();
  browser = await openBrowser();
  await cluster.leader();
  await visit('overview');
  await browser.page.evaluate(`sessionStorage['bellwether-token'] = '${cluster.token(here)}'`);
});

afterAll(async () => {
  await browser.close();
  await cluster.stop();
});

test('a name shows its versions and their changes, is published, and rolls back', async () => {
  const site = join(cluster.dir, 'site');
  mkdirSync(site);
  for (const edition of ['first', 'second']) {
    writeFileSync(join(site, 'a b.txt'), `the ${edition} edition`);
    await cli('sync', site, 'site', '--wait', '--no-index');
  }
  await visit('files');
  await main().getByRole('link', { name: '@site', exact: true }).waitFor();
  await checkLooks(browser.page, 'names');
  await follow('History of @site');
  await follow('Show changes');
  await main().getByRole('row', { name: 'a b.txt changed' }).waitFor();
  await press('Make public');
  await confirm('Make public');
  await sees('@site is public');
  await checkLooks(browser.page, 'name');
  await follow('Open');
  await follow('a b.txt');
  await sees('the second edition');
  const link = await main()
    .getByRole('link', { name: /^http:.*a%20b/ })
    .getAttribute('href');
  const served = async () => (await fetch(link ?? '')).text();
  expect(await served()).toBe('the second edition');
  await checkLooks(browser.page, 'public-file');

  await follow('History and settings');
  await press(/^Roll back to/);
  await confirm('Roll back');
  await expect.poll(served, { timeout: 30_000 }).toBe('the first edition');
  await sees('same as the current');
  await press('Make private');
  await expect.poll(async () => (await fetch(link ?? '')).ok, { timeout: 30_000 }).toBe(false);
});

test('a pin is published and named, and a wrong name is asked for again', async () => {
  writeFileSync(join(cluster.dir, 'note.txt'), 'a note');
  await cli('add', join(cluster.dir, 'note.txt'), '--no-index');
  await visit('files');
  await follow('note.txt');
  await press('Make public');
  await confirm('Make public');
  const link = await main()
    .getByRole('link', { name: /^http:/ })
    .getAttribute('href');
  expect(await (await fetch(link ?? '')).text()).toBe('a note');
  await press('Give a name');
  const field = browser.page.getByRole('dialog').getByLabel('Name');
  await field.fill('My Note');
  await confirm('Save');
  await browser.page.getByRole('dialog').getByText('Refused: name: got').waitFor();
  await expect.poll(() => field.inputValue()).toBe('My Note');
  await checkLooks(browser.page, 'refused');
  await field.fill('note');
  await confirm('Save');
  await sees('@note points to it');
  expect(await cli('cat', '@note')).toBe('a note');
  await sees('Read-only: @note points to a file');
  await follow('History and settings');
  await press('Remove');
  await confirm('Remove');
  await sees('@note is removed');
});

test("a pin's page shows its rule, and why it lacks copies", async () => {
  const absent = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  await cli('pin', 'add', absent, '--on', 'disk=ssd', '--min', '1');
  await visit(`content?cid=${absent}`);
  await sees('only on disk=ssd');
  const isShown = async (): Promise<boolean> => {
    const { why } = JSON.parse(await cli('pin', 'status', absent, '--json'));
    return Boolean(why) && Boolean((await main().textContent())?.includes(why));
  };
  await expect.poll(isShown, { timeout: 60_000 }).toBe(true);
  await checkLooks(browser.page, 'pin-why');
});
