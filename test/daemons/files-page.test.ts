/**
 * The Files page in Chromium, on two agents, from an empty cluster on. Only the first agent has a
 * public gateway. Reads through the API and the gateway judge what the page has done.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Client, createClient } from '#api/client/index.ts';
import { until } from '../e2e/ask.ts';
import { type Cluster, createCluster, freePorts } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { sendS3, xmlTexts } from '../e2e/s3-requests.ts';
import { serve } from '../http-server.ts';
import { checkLooks, openBrowser } from './browser.ts';

const here = 'master-1';
const name = 'ete-2019';
const odd = `<img src=x onerror=alert(1)> "it's" 100%25 #1? ü.txt`;
const oddFolder = 'a%2Fb #2? 写真';
/** Too large to travel with an edit. */
const large = 'a line of the first plan\n'.repeat(60_000);
const files = {
  [odd]: 'the first text',
  [`${oddFolder}/plan.txt`]: large,
  [`${oddFolder}/note`]: 'without a space',
  [`${oddFolder}/note `]: 'with a space',
};

let cluster: Cluster;
let client: Client;
let browser: Awaited<ReturnType<typeof openBrowser>>;
let page: Page;
let gateway = '';
let s3Url = '';

const main = () => page.getByRole('main');
const dialog = () => page.getByRole('dialog');
const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const link = (name: string) => main().getByRole('link', { name, exact: true }).first();
const button = (name: string | RegExp) => main().getByRole('button', { name, exact: true }).first();
const confirm = (name: string) => dialog().getByRole('button', { name, exact: true }).click();

/** Waits for the report of a change, and clears it for the next one. */
async function reported(text: string | RegExp): Promise<void> {
  const toast = page.locator('.toasts');
  await toast.getByText(text).waitFor();
  await toast.getByRole('button').click();
}

async function visit(place: string, node = here): Promise<void> {
  const { url } = cluster.node(node);
  await page.goto(`${url}/livez`);
  await page.evaluate(`sessionStorage['bellwether-token'] = '${cluster.token(node)}'`);
  await page.goto(`${url}/#/${place}`);
}

async function choose(title: string, chosen: string | Record<string, string>): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(title).click()]);
  await chooser.setFiles(
    typeof chosen === 'string'
      ? chosen
      : Object.entries(chosen).map(([name, text]) => ({
          name,
          mimeType: 'text/plain',
          buffer: Buffer.from(text),
        })),
  );
}

function writeFolder(title: string, texts: Record<string, string>): string {
  const folder = join(cluster.dir, title);
  for (const [path, text] of Object.entries(texts)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

const stored = async (path: string): Promise<string> =>
  (await client.getContentPath({ cid: `@${name}`, path })).text();
const listed = async (): Promise<string[]> =>
  (await client.getFile({ cid: `@${name}` })).entries.map((entry) => entry.name);
const write = (path: string, body: string) => client.putNameFile({ name, path, body });

/** Shares through the button of this name, and returns what Copy puts into the clipboard. */
async function share(title: string, count: string, unit: string): Promise<string> {
  await button(`Share ${title}`).click();
  await dialog().getByLabel('Share for').fill(count);
  await dialog().getByLabel('Unit').selectOption(unit);
  await confirm('Make the link');
  await confirm('Copy');
  await dialog().getByText('Copied.').waitFor();
  return page.evaluate<string>('navigator.clipboard.readText()');
}

beforeAll(async () => {
  const [port, s3Port] = await freePorts(2);
  gateway = `http://127.0.0.1:${port}`;
  s3Url = `http://127.0.0.1:${s3Port}`;
  cluster = await createCluster({
    names: [here, 'worker-1'],
    isLean: false,
    configOf: (node) =>
      node === here
        ? { gateway: { port, host: '127.0.0.1' }, s3: { port: s3Port } }
        : { content: { gateways: [gateway] } },
  });
  cluster.startAll();
  browser = await openBrowser();
  ({ page } = browser);
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await cluster.leader();
  client = createClient({ urls: cluster.node(here).url, token: cluster.token(here) });
  // An edit needs to know the release of every member.
  const isKnown = async () => {
    const members = (await cluster.status(here))?.members ?? [];
    return members.filter((member) => 'version' in member && member.version).length === 2
      ? true
      : null;
  };
  await until('the release of both members', isKnown, { deadlineMs: 60_000 });
});

afterEach(async () => {
  await page.keyboard.press('Escape');
  // Chromium logs a refusal, and each look-up of a path that a version lacks.
  expect(browser.errors.splice(0).filter((error) => !/status of 40[49]/.test(error))).toEqual([]);
});

afterAll(async () => {
  await browser.close();
  await cluster.stop();
  await client.close();
});

test('a new user uploads a folder, replaces a file and gets the old one back', async () => {
  await visit('files');
  await sees('No files yet');
  const folder = writeFolder('Été 2019', files);
  await choose('Choose a folder', folder);
  await checkLooks(page, 'upload-folder');
  await confirm('Upload 4 files');
  await reported(`Added Été 2019 as @${name}`);
  for (const [path, text] of Object.entries(files)) expect(await stored(path)).toBe(text);
  const { cid: uploaded } = await client.getName({ name });

  await link(`@${name}`).click();
  await link(odd).waitFor();
  await choose('Choose files', { [odd]: 'unwanted' });
  await confirm('Cancel');
  await choose('Choose files', { [odd]: 'the second text' });
  await dialog().getByText(`The upload replaces ${odd}`).waitFor();
  expect(await stored(odd)).toBe('the first text');
  await checkLooks(page, 'replace');
  await confirm('Replace');
  await reported(`Uploaded ${odd}`);
  expect(await stored(odd)).toBe('the second text');
  expect(await page.locator('main img').count()).toBe(0);
  await checkLooks(page, 'name-folder');

  await link(odd).click();
  await sees('the second text');
  await button(/^Restore version/).waitFor();
  await checkLooks(page, 'file-versions');
  await button(/^Restore version/).click();
  await confirm('Restore');
  await reported(`Restored ${odd}`);
  await sees('the first text');
  expect(await stored(odd)).toBe('the first text');
  expect((await client.getName({ name })).cid).toBe(uploaded);
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    button(`Download ${odd}`).click(),
  ]);
  expect(readFileSync(await download.path(), 'utf8')).toBe('the first text');
});

test('a shared link opens in a browser without a token, until the share is ended', async () => {
  await visit(`files?cid=@${name}`);
  const toFile = await share(odd, '2', 'hours');
  await checkLooks(page, 'share');
  await confirm('Close');
  const toFolder = await share(oddFolder, '7', 'days');
  await confirm('Close');
  const { shares } = await client.listShares();
  const hours = shares.map((one) => (Date.parse(one.expiresAt) - Date.parse(one.createdAt)) / 36e5);
  expect(hours).toEqual([7 * 24, 2]);

  const visitor = await page.context().browser()?.newPage();
  if (visitor === undefined) throw new Error('no second context');
  onTestFinished(() => visitor.close());
  expect(await (await visitor.goto(toFile))?.text()).toBe('the first text');
  await visitor.goto(toFolder);
  const [plan] = await Promise.all([
    visitor.waitForResponse(/plan\.txt$/),
    visitor.getByRole('link', { name: 'plan.txt' }).click(),
  ]);
  expect(await plan.text()).toBe(large);

  await link('Shares').click();
  await link(`@${name}/${odd}`).waitFor();
  await checkLooks(page, 'shares');
  await button(`End the share of @${name}/${odd}`).click();
  await confirm('End');
  await reported('The share has ended');
  expect([(await fetch(toFile)).status, (await fetch(toFolder)).status]).toEqual([404, 200]);
});

test('a deleted file returns from the history, and nothing else with it', async () => {
  await write('notes/note', 'without a space');
  await write('notes/note ', 'with a space');
  // A move that is no edit keeps this state in the history, however soon the next edit comes.
  const { cid } = await client.getName({ name });
  await client.putName({ name: 'papers', body: { cid } });
  await visit('files?cid=@papers&path=notes');
  await main().locator('[aria-label="Delete note "]').click();
  await confirm('Delete');
  await reported('Deleted note');
  await client.putNameFile({ name: 'papers', path: 'notes/note', body: 'newer' });
  await link('History and settings').click();
  await main().getByRole('row').last().getByRole('link').first().click();
  await link('notes/').click();
  await sees(/Read-only: this is version \d+ of @papers/);
  await checkLooks(page, 'earlier-version');
  await main().locator('[aria-label="Restore note "]').click();
  await confirm('Restore');
  await reported('Restored note');
  const texts = ['note', 'note '].map(async (file) =>
    (await client.getContentPath({ cid: '@papers', path: `notes/${file}` })).text(),
  );
  expect(await Promise.all(texts)).toEqual(['newer', 'with a space']);
});

test('a folder is made, filled, renamed and deleted, and a taken name is refused', async () => {
  await visit(`files?cid=@${name}`);
  await button('New folder').click();
  await dialog().getByLabel('Name').fill('new?');
  await confirm('Make');
  await link('new?/').click();
  await sees('The folder is empty');
  await choose('Choose files', { 'a#.txt': 'one', 'b%.txt': 'two' });
  await reported('Uploaded 2 files');
  await link(`@${name}`).click();
  await link('new?/').waitFor();
  await choose('Choose a folder', writeFolder('new?', { 'a#.txt': 'three', 'in/c': 'four' }));
  await dialog().getByText('The upload replaces new?/a#.txt.').waitFor();
  await confirm('Replace');
  await reported('Uploaded new?');
  await choose('Choose files', { 'new?': 'a file' });
  await reported("Nothing was changed: new? is a folder, so a file can't replace it");

  await button('Rename new?').click();
  for (const [entry, refusal] of [
    [oddFolder, `${oddFolder} exists already`],
    ['..', 'a name has no “/”'],
  ] as const) {
    await dialog().getByLabel('Name').fill(entry);
    await confirm('Rename');
    await dialog().getByText(refusal).waitFor();
    await expect.poll(() => dialog().getByLabel('Name').inputValue()).toBe(entry);
  }
  await dialog().getByLabel('Name').fill('"old"');
  await confirm('Rename');
  await reported('Renamed new? to "old"');
  const texts = await Promise.all(['a#.txt', 'b%.txt', 'in/c'].map((at) => stored(`"old"/${at}`)));
  expect(texts).toEqual(['three', 'two', 'four']);
  await button('Delete "old"').click();
  await confirm('Cancel');
  expect(await listed()).toContain('"old"');
  await button('Delete "old"').click();
  await confirm('Delete');
  await reported('Deleted "old"');
  expect((await listed()).toSorted()).toEqual([odd, oddFolder, 'notes']);
});

test('what somebody else writes while the page asks is neither replaced nor deleted', async () => {
  await visit(`files?cid=@${name}&path=notes`);
  const attempts: [start: () => Promise<void>, verb: string][] = [
    [() => choose('Choose files', { note: 'mine' }), 'Replace'],
    [() => choose('Choose files', { note: 'mine', other: 'mine' }), 'Replace'],
    [() => main().locator('[aria-label="Delete note"]').click(), 'Delete'],
  ];
  for (const [at, [start, verb]] of attempts.entries()) {
    await start();
    await dialog().waitFor();
    await write('notes/note', `theirs ${at}`);
    await confirm(verb);
    await reported(/Refused: .* has changed/);
    expect(await stored('notes/note')).toBe(`theirs ${at}`);
  }
});

test('a public name asks before an upload or a restore shows something to everybody', async () => {
  const { cid } = await client.getName({ name: 'papers' });
  await client.putName({ name: 'papers', body: { cid, public: true } });
  await visit('files?cid=@papers&path=notes');
  await sees('Public link');
  await choose('Choose files', { fresh: 'for all' });
  await dialog().getByText('@papers is public').waitFor();
  await confirm('Upload');
  await reported('Uploaded fresh');
  await main()
    .locator('tbody a', { hasText: /^note$/ })
    .first()
    .click();
  await button(/^Restore version/).click();
  await dialog().getByText('@papers is public').waitFor();
  await confirm('Restore');
  await reported('Restored note');
  const served = await main()
    .getByRole('link', { name: /^http:/ })
    .getAttribute('href');
  expect(await (await fetch(served ?? '')).text()).toBe('without a space');
});

test("a pin is read-only, is shared by another node's gateway, and stays for its share", async () => {
  await visit('files', 'worker-1');
  await choose('Choose files', { 'loose.txt': 'a loose file' });
  await reported('Added loose.txt');
  const rows = () => main().locator('tbody .file-name').allTextContents();
  await expect.poll(rows, { timeout: 30_000 }).toEqual([`@${name}`, 'loose.txt', '@papers']);
  await checkLooks(page, 'top-level');
  await link('loose.txt').click();
  await sees('Read-only: a pin is fixed by its CID');
  const url = await share('loose.txt', '5', 'minutes');
  expect(url.startsWith(`${gateway}/share/`), url).toBe(true);
  await confirm('Close');
  expect(await (await fetch(url)).text()).toBe('a loose file');
  await link('Copies and policy').click();
  await button('Remove').click();
  await confirm('Remove');
  await reported('It stays pinned until the end of 1 share');
});

test('a name that follows another is read-only', async () => {
  const urls = cluster.node('worker-1').url;
  const worker = createClient({ urls, token: cluster.token('worker-1') });
  onTestFinished(() => worker.close());
  const source = (await client.getName({ name: 'papers' })).ipns ?? '';
  const follow = () => worker.followName({ name: 'mirror', body: { source } });
  // The leader signs the record a moment after the name has moved.
  await expect.poll(follow, { timeout: 60_000 }).toMatchObject({ name: 'mirror' });
  await visit('files?cid=@mirror', 'worker-1');
  await sees(/Read-only: @mirror follows/);
  await button('Share notes').waitFor();
  const edits = main().getByRole('button', { name: /^(Rename|Delete|Choose|New folder)/ });
  expect(await edits.count()).toBe(0);
});

test('Copies tells the versions of a name apart, and the overview counts current files', async () => {
  const { version } = await client.getName({ name: 'papers' });
  await visit('files?view=copies');
  await sees(`version ${version}, current`);
  await sees(/^version \d+$/);
  async function counts() {
    const { files, totals } = await client.getIndexing();
    return `status ${files}, index ${totals?.files}${totals?.files ? '' : `: ${totals?.notice}`}`;
  }
  await expect.poll(counts, { timeout: 60_000, interval: 200 }).toMatch(/^status (\d+), index \1$/);
  await visit('overview');
  await sees('Files indexed');
});

test('the command for a new machine installs a service', async () => {
  await visit('cluster');
  await button('Make the command').click();
  await sees(/^bellwether join \S+ --service$/);
});

test('the list of tokens shows the one name that a token reaches', async () => {
  const words = ['api-token', 'create', '--scope', 'write', '--only', `@${name}`];
  await runCommand(cluster.program, [...words, '--data', cluster.node(here).data]);
  await visit('cluster');
  const scopes = page.getByRole('region', { name: 'API tokens' }).locator('[data-heading=Scope]');
  expect(await scopes.textContent()).toBe(`write, only @${name}`);
});

test('an S3 key from the page writes objects, which a folder shows, filters and deletes', async () => {
  await visit('cluster');
  await page.getByLabel('Kind').selectOption('S3 key');
  await page.getByLabel('Scope').selectOption('write');
  await page.getByLabel('Only for').fill('@objects');
  await button('Create token').click();
  const shown = await page.getByText('export AWS_ACCESS_KEY_ID').textContent();
  const [accessKeyId = '', secretAccessKey = ''] = shown?.match(/(?<==)\w+/g) ?? [];
  const target = { url: s3Url, key: { accessKeyId, secretAccessKey } };
  await sees(s3Url);
  expect((await sendS3(target, 'PUT /other')).status).toBe(403);
  for (const path of ['', 'Report-1', 'report-2.txt', 'notes.md']) {
    const headers: Record<string, string> =
      path === 'Report-1' ? { 'content-type': 'application/x-report' } : {};
    expect((await sendS3(target, `PUT /objects/${path}`, { headers })).status).toBe(200);
  }

  await visit('files?cid=@objects');
  await page.getByLabel('Name contains').fill('REPORT');
  await button('Filter').click();
  const column = (heading: string) => main().locator(`[data-heading=${heading}]`).allTextContents();
  await expect
    .poll(() => column('Type'), { timeout: 30_000 })
    .toEqual(['application/x-report', 'text/plain']);
  expect(await column('Modified')).toEqual([
    expect.stringMatching(/\d/),
    expect.stringMatching(/\d/),
  ]);
  await button('Select all').click();
  await checkLooks(page, 'a filtered folder');
  const saved: string[] = [];
  page.on('download', (download) => saved.push(download.suggestedFilename()));
  await button('Download 2').click();
  await expect.poll(() => saved, { timeout: 30_000 }).toHaveLength(2);
  await button('Delete 2').click();
  await confirm('Delete');
  await reported('Deleted 2 entries.');
  expect(xmlTexts(await sendS3(target, 'GET /objects'), 'Key')).toEqual(['notes.md']);
});

test('a page of another origin loads no script or image of a private name', async () => {
  const put = (path: string, body: string) => client.putNameFile({ name: 'private', path, body });
  await put('config.js', 'window.secret = "read"');
  const image = '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>';
  const { cid } = await put('photo.svg', image);
  const base = cluster.node(here).url;
  const headers = {
    authorization: `Basic ${btoa(`:${cluster.token(here)}`)}`,
    accept: 'text/html',
  };
  const granted = await fetch(`${base}/ipfs/${cid}/`, { headers });
  const site = await serve(({ url = '' }, response) => {
    const folder = url === '/granted' ? granted.url.slice(0, -1) : `${base}/v1/content${url}`;
    response.setHeader('content-type', 'text/html');
    response.end(`<script src="${folder}/config.js"></script><img src="${folder}/photo.svg">`);
  });
  onTestFinished(site.close);
  const visitor = await page.context().browser()?.newPage();
  if (visitor === undefined) throw new Error('no second context');
  onTestFinished(() => visitor.close());
  async function loadedBy(url: string): Promise<unknown> {
    await visitor?.goto(url);
    return visitor?.evaluate('[window.secret ?? null, document.images[0].naturalWidth]');
  }

  // To a browser, another port is the same site and another host name is not.
  for (const origin of [site.url, site.url.replace('127.0.0.1', 'localhost')]) {
    expect(await loadedBy(`${origin}/@private`), origin).toEqual([null, 0]);
    expect(await loadedBy(`${origin}/${cid}`), origin).toEqual([null, 0]);
    // The same files load with a grant, so neither their types nor the browser is the obstacle.
    expect(await loadedBy(`${origin}/granted`), origin).toEqual(['read', 7]);
  }
});
