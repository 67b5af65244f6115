/** A site built by Vite, in Chromium: on the public port behind a proxy, and behind the token. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { dirname, join } from 'node:path';
import { chromium, type Page } from 'playwright-core';
import { build } from 'vite';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, freePorts } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { openBrowser } from './browser.ts';

const deadline = { timeout: 60_000, interval: 100 };

/** The page reports what its module, a lazy chunk, its styles, an image and a fetch gave it. */
async function buildSite(root: string, version: string, base: string): Promise<string> {
  const files = {
    'index.html':
      '<!doctype html><link rel="icon" href="data:,"><script type="module" src="/main.js"></script>',
    'style.css': 'body { color: rgb(1, 2, 3) }',
    'dot.svg': '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>',
    'lazy.js': `export default '${version}'`,
    'worker.js': 'postMessage("worker")',
    'public/data.json': '"data"',
    'public/_redirects': '/* /index.html 200',
    'main.js': `import './style.css';
      import dot from './dot.svg';
      const image = Object.assign(new Image(), { src: dot });
      const fromWorker = () => new Promise((done) => {
        new Worker(new URL('./worker.js', import.meta.url)).onmessage = ({ data }) => done(data);
      });
      Promise.all([
        import('./lazy.js').then((module) => module.default),
        image.decode().then(() => image.width),
        fetch(import.meta.env.BASE_URL + 'data.json').then((answer) => answer.json()),
        origin === 'null' ? 'sandboxed' : fromWorker(),
      ]).then((parts) => (document.title = [...parts, getComputedStyle(document.body).color].join(' ')));`,
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  await build({
    root,
    base,
    configFile: false,
    logLevel: 'error',
    build: { assetsInlineLimit: 0 },
  });
  return join(root, 'dist');
}

async function titleAt(page: Page, url: string): Promise<string> {
  await page.goto(url);
  await page.waitForFunction('document.title !== ""');
  return page.title();
}

/** Sends each request to the next port, and to the one after it if that refuses. */
function roundRobin(ports: readonly number[], served: Set<number>) {
  let turn = 0;
  function forward(asked: IncomingMessage, response: ServerResponse, triesLeft: number): void {
    turn += 1;
    const port = ports[turn % ports.length] ?? 0;
    const { url: path, headers } = asked;
    request({ host: '127.0.0.1', port, path, headers, agent: false }, (answer) => {
      served.add(port);
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    })
      .on('error', () =>
        triesLeft > 0 ? forward(asked, response, triesLeft - 1) : response.destroy(),
      )
      .end();
  }
  return createServer((asked, response) => forward(asked, response, 8));
}

test('a site works through two nodes, across a sync, a rollback and the loss of the leader', async () => {
  execFileSync(join(import.meta.dirname, '../../scripts/install-peers'), ['chromium']);
  const ports = await freePorts(2);
  const portOf: Record<string, number | undefined> = { 'master-1': ports[0], 'worker-1': ports[1] };
  const cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1'],
    configOf: (name) => ({
      rank: name === 'master-1' ? 9 : 0,
      gateway: { port: portOf[name] ?? null, host: '127.0.0.1', domain: 'localhost' },
    }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leads('master-1');
  async function cli(...words: string[]): Promise<string> {
    const all = [...words, '--data', cluster.node('worker-1').data];
    const env = { XDG_CACHE_HOME: cluster.dir };
    const { exit, out, err } = await runCommand(cluster.program, all, { env });
    expect(exit, err).toBe(0);
    return out;
  }
  const publish = async (version: string): Promise<string> => {
    const folder = await buildSite(join(cluster.dir, 'site'), version, '/');
    return cli('sync', folder, 'site', '--public', '--min', '2', '--max', '2', '--wait');
  };
  /** A node applies a move a moment after the one that took it. */
  const everywhere = async (): Promise<void> => {
    const rootsAt = async (port: number) =>
      (await fetchAsOwner(`http://127.0.0.1:${port}/ipns/site/`)).headers.get('x-ipfs-roots');
    const distinct = async () => new Set(await Promise.all(ports.map(rootsAt))).size;
    await expect.poll(distinct, deadline).toBe(1);
  };

  const served = new Set<number>();
  const socket = join(cluster.dir, 'proxy.sock');
  const proxy = roundRobin(ports, served).listen(socket);
  await once(proxy, 'listening');
  onTestFinished(() => void proxy.close());
  const executablePath = join(cluster.dir, 'browser');
  const launcher = join(import.meta.dirname, 'isolated-browser.ts');
  const command = `unshare --net --map-root-user "${process.execPath}" "${launcher}" "${socket}"`;
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  const browser = await chromium.launch({ executablePath });
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  const shown = (path = '/') => titleAt(page, `http://site.localhost${path}`);
  const working = (version: string): string => `${version} 7 data worker rgb(1, 2, 3)`;

  expect(await publish('one')).toContain(`public at http://site.localhost:${ports[1]}/`);
  await everywhere();
  expect([await shown(), await shown('/users/7')]).toEqual([working('one'), working('one')]);
  expect(await publish('two')).toContain('changed  /index.html');
  await everywhere();
  expect(await shown()).toBe(working('two'));
  await cli('name', 'rollback', 'site');
  await everywhere();
  expect(await shown()).toBe(working('one'));
  expect(served.size).toBe(2);

  await cluster.signal('master-1', 'SIGKILL');
  expect(await shown()).toBe(working('one'));
  await cluster.leader();
  await publish('three');
  expect(await shown()).toBe(working('three'));
});

test('a page behind the token loads its files, and cannot read the API', async () => {
  const cluster = await createCluster({ names: ['master-1'] });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const { url, data } = cluster.node('master-1');
  const folder = await buildSite(join(cluster.dir, 'site'), 'one', './');
  const words = ['add', folder, '--min', '1', '--json', '--data', data];
  const { cid } = jsonOf<{ cid: string }>(await runCommand(cluster.program, words));
  const { page, close } = await openBrowser();
  onTestFinished(close);
  // Beyond loopback a browser asks for the password. It sends that only with the page itself.
  const authorization = `Basic ${btoa(`:${cluster.token('master-1')}`)}`;
  const visit = { headers: { authorization, accept: 'text/html' }, redirect: 'manual' } as const;
  const location = (await fetchAsOwner(`${url}/ipfs/${cid}/`, visit)).headers.get('location');
  expect(await titleAt(page, url + location)).toBe('one 7 data sandboxed rgb(1, 2, 3)');
  for (const path of ['/status', `/ipfs/${cid}/data.json`])
    expect(await page.evaluate(`fetch('${path}').then(() => 'read', () => 'refused')`)).toBe(
      'refused',
    );
});
