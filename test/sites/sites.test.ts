/** Built sites on a real agent, as visitors get them through Caddy over HTTPS. */
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { execa } from 'execa';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { checkLooks, chromiumPath, openBrowser } from '../daemons/browser.ts';
import { createCluster, freePorts } from '../e2e/cluster.ts';
import { type Ended, runCommand } from '../e2e/command.ts';
import { nodeBinary } from '../e2e/program.ts';
import { buildApp, buildBlog, postCount } from './builds.ts';
import { type Caddy, startCaddy } from './caddy.ts';

const deadline = { timeout: 60_000, interval: 50 };
const [port = 0] = await freePorts(1);
const gateway = { port, host: '127.0.0.1', domain: 'pages.example.test', proxies: ['127.0.0.1'] };
const cluster = await createCluster({ names: ['master-1'], configOf: () => ({ gateway }) });
const { data, url } = cluster.node('master-1');
const env = { XDG_CACHE_HOME: cluster.dir };
let caddy: Caddy;
let browser: Browser;

beforeAll(async () => {
  cluster.startAll();
  await cluster.leader();
  caddy = await startCaddy(cluster.dir, port);
  const args = [
    '--no-proxy-server',
    '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND',
    `--ignore-certificate-errors-spki-list=${caddy.issuerHash}`,
  ];
  browser = await chromium.launch({ executablePath: chromiumPath(), args });
});
afterAll(async () => {
  await browser?.close();
  await caddy?.stop();
  await cluster.stop();
});

async function cli(...words: string[]): Promise<Ended> {
  const ended = await runCommand(cluster.program, [...words, '--data', data], { env });
  expect(ended.exit, ended.err).toBe(0);
  return ended;
}

const at = (host: string, path = '/'): string => `https://${host}:${caddy.port}${path}`;

/** A page has its title before its style sheet has arrived. */
const colorOf = (tab: Page) =>
  expect.poll(() => tab.evaluate('getComputedStyle(document.body).color'), deadline);

/** Verifies the certificate against Caddy's root. */
async function visit(host: string, path: string): Promise<{ status: number; body: string }> {
  const how = { host: '127.0.0.1', port: caddy.port, path, servername: host, ca: caddy.ca };
  const request = get({ ...how, headers: { host } });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return { status: response.statusCode ?? 0, body: await text(response) };
}

test('an app from Vite works on two domains, also in a tab from before a sync', async () => {
  const sync = async (version: string, ...flags: string[]): Promise<Ended> =>
    cli('sync', await buildApp(join(cluster.dir, 'app'), version), 'app', ...flags);
  const domains = ['--domain', 'app.example.test', '--domain', 'www.app.example.test'];
  const { err } = await sync('one', '--public', ...domains, '--previous-files', '1h');
  expect(err).toContain('_redirects, line 1: it is skipped');
  const tab = await browser.newPage();
  const title = () => expect.poll(() => tab.title(), deadline);
  const script = tab.waitForResponse(/assets\/index.*\.js/);
  await tab.goto(at('www.app.example.test', '/users/7?tab=a'));
  expect(tab.url()).toBe(at('app.example.test', '/users/7?tab=a'));
  await title().toBe('one item true');
  await colorOf(tab).toBe('rgb(1, 2, 3)');
  expect((await script).headers()).toMatchObject({
    'content-encoding': 'br',
    'cache-control': 'public, max-age=31536000, immutable',
  });

  await sync('two');
  await tab.click('button');
  await title().toBe('chunk one');
  await tab.reload();
  await title().toBe('two item true');
  await sync('three', '--previous-files', '0');
  await tab.click('button');
  await title().toBe('broken');
});

test('a blog from Hugo works on two domains, also in a tab from before a sync', async () => {
  const sync = async (version: string, ...flags: string[]): Promise<Ended> =>
    cli('sync', await buildBlog(join(cluster.dir, 'blog'), version), 'blog', ...flags);
  const domains = ['--domain', 'blog.example.test', '--domain', 'bücher.example.test'];
  const settings = [...domains, '--no-listing', '--previous-files', '1h'];
  expect((await sync('one', '--public', ...settings)).err).toBe('');
  const tab = await browser.newPage();
  await tab.goto(at('bücher.example.test'));
  expect([tab.url(), await tab.title()]).toEqual([at('blog.example.test'), 'Blog one']);
  const style = (await tab.getAttribute('link[rel=stylesheet]', 'href')) ?? '';

  await sync('two');
  expect((await visit('blog.example.test', style)).body).toContain('/* one */');
  await tab.getByRole('link', { name: 'Post 7', exact: true }).click();
  await expect.poll(() => tab.title(), deadline).toBe('Post 7 two');
  expect(tab.url()).toBe(at('blog.example.test', '/posts/7'));
  await colorOf(tab).toBe('rgb(4, 5, 6)');
  await tab.goto(at('blog-example-test.ipns.pages.example.test', '/archive/3'));
  expect(await tab.title()).toBe('Post 3 two');
  const lost = await tab.goto(at('blog.pages.example.test', '/nope'));
  expect([lost?.status(), await tab.textContent('h1')]).toEqual([404, 'Nothing here']);
});

test('Caddy gets no certificate for a host that is not ours', async () => {
  for (const host of ['other.example.test', 'nothing.pages.example.test'])
    await expect(visit(host, '/')).rejects.toThrow(/alert internal error/);
});

test("the name's page shows its domains, its visitors and the previous version", async () => {
  const { page, errors, close } = await openBrowser();
  onTestFinished(close);
  await page.addInitScript(`sessionStorage['bellwether-token'] = '${cluster.token('master-1')}'`);
  await page.goto(`${url}/#/files?name=blog`);
  await page.getByText('blog.example.test, xn--bcher-kva.example.test').waitFor();
  await page.getByText('Status 404').waitFor();
  const previous = page.getByRole('row').filter({ hasText: /files public until \d/ });
  await previous.getByRole('button', { name: /^Roll back to/ }).waitFor();
  await checkLooks(page, 'visitors');
  expect(errors).toEqual([]);
});

test('twenty builds under a watch never show a visitor a missing page', async () => {
  const host = 'live.pages.example.test';
  const root = join(cluster.dir, 'live');
  const words = [
    'sync',
    await buildBlog(root, 'v0'),
    'live',
    '--watch',
    '--public',
    '--data',
    data,
  ];
  const watch = execa(nodeBinary(), [cluster.program, ...words], { env, reject: false });
  onTestFinished(() => void watch.kill('SIGKILL'));
  const home = async (): Promise<string> => (await visit(host, '/')).body;
  await expect.poll(home, deadline).toContain('Blog v0<');

  const missing: string[] = [];
  let visits = 0;
  let isOver = false;
  async function browse(): Promise<void> {
    for (; !isOver; visits += 1) {
      const path = visits % 2 === 0 ? '/' : `/posts/${(visits >> 1) % postCount}`;
      const { status, body } = await visit(host, path);
      if (status !== 200 || !body.includes('</title>')) missing.push(`${path}: ${status}`);
    }
  }
  const browsing = browse();
  try {
    for (let build = 1; build <= 20; build++) {
      await buildBlog(root, `v${build}`);
      // Every third build follows the one before it at once.
      if (build % 3 !== 1) await expect.poll(home, deadline).toContain(`Blog v${build}<`);
    }
  } finally {
    isOver = true;
    await browsing;
  }
  expect(missing).toEqual([]);
  expect(visits).toBeGreaterThan(2 * postCount);
});

test('a watch syncs beside a log that never rests, and keeps the stored log', async () => {
  const folder = join(cluster.dir, 'notes');
  const write = (name: string, content: string): void => writeFileSync(join(folder, name), content);
  mkdirSync(folder);
  write('note.txt', 'one');
  write('app.log', 'first');
  await cli('sync', folder, 'notes', '--public');
  const writer = setInterval(() => write('app.log', `${performance.now()}`), 100);
  onTestFinished(() => clearInterval(writer));
  const words = ['sync', folder, 'notes', '--watch', '--data', data];
  const watch = execa(nodeBinary(), [cluster.program, ...words], { env, reject: false });
  onTestFinished(() => void watch.kill('SIGKILL'));
  write('note.txt', 'two');
  const read = async (path: string) => (await visit('notes.pages.example.test', path)).body;
  await expect.poll(() => read('/note.txt'), deadline).toBe('two');
  expect(await read('/app.log')).toBe('first');
  clearInterval(writer);
  write('app.log', 'last');
  await expect.poll(() => read('/app.log'), deadline).toBe('last');
  watch.kill('SIGKILL');
  expect((await watch).stderr).toContain('app.log keeps changing');
});
