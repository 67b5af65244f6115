/** The audits of SECURITY.md, with the real npm, against stand-ins for its registry and nodejs.org. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { serve } from './http-server.ts';

/** Runs a script in a folder with these files. The server gives `answer`; a number is a status. */
async function run(script: string, files: Record<string, unknown>, answer: unknown) {
  const cwd = mkdtempSync(join(tmpdir(), 'bellwether-audits-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, 'dist'));
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(cwd, name), typeof content === 'string' ? content : JSON.stringify(content));
  let audited: unknown;
  const { url, close } = await serve(async (request, response) => {
    if (request.url?.endsWith('/advisories/bulk'))
      audited = JSON.parse(`${gunzipSync(await buffer(request))}`);
    else if (request.url !== '/index.json') return response.writeHead(404).end('{}');
    if (answer === 'reset') return response.destroy();
    if (typeof answer === 'number') return response.writeHead(answer).end('{}');
    return response.end(JSON.stringify(answer));
  });
  onTestFinished(close);
  const env = {
    PATH: process.env.PATH,
    HOME: cwd,
    BELLWETHER_NODE_RELEASES: `${url}/index.json`,
    npm_config_registry: url,
    npm_config_noproxy: '127.0.0.1',
    npm_config_fetch_retries: '0',
    npm_config_update_notifier: 'false',
  };
  const path = join(import.meta.dirname, '../scripts/checks', script);
  const options = { cwd, env, extendEnv: false, reject: false };
  const { exitCode, stdout, stderr } = await execa(process.execPath, [path], options);
  return { exitCode, stdout, stderr, audited };
}

const shipped = ['1.0.0', '2.0.0'].map((version) => ({
  name: '@a/b',
  version,
  purl: `pkg:npm/%40a/b@${version}`,
}));
const advisories = (id: number, range: string) => [
  { id, title: 'A fault', severity: 'low', url: `advisory:${id}`, vulnerable_versions: range },
];
const canary = { minimist: advisories(1, '<0.2.1') };
const scan = (answer: unknown, components: object[] = shipped) =>
  run('components.mjs', { 'dist/components.cdx.json': { components } }, answer);

test('the scan sends every version, and passes without advisories', async () => {
  expect(await scan(canary)).toMatchObject({
    exitCode: 0,
    audited: { '@a/b': ['1.0.0', '2.0.0'] },
  });
});

test('the scan names the version that has an advisory', async () => {
  const { exitCode, stdout } = await scan({ ...canary, '@a/b': advisories(2, '>=2') });
  expect(stdout.split('\n')).toEqual([
    '@a/b 2.0.0: A fault (low, affects >=2) advisory:2',
    '1 of 2 components have advisories',
  ]);
  expect(exitCode).toBe(1);
});

test.each([
  ['knows no advisory', {}, shipped],
  ['npm audit failed', 404, shipped],
  ['npm audit failed', 'reset', shipped],
  ['lists no components', canary, []],
  ['not an npm package', canary, [{ name: 'c', version: '1', purl: 'pkg:golang/c@1' }]],
])('a scan that did not work fails: %s (%#)', async (why, answer, components) => {
  const stderr = expect.stringContaining(why);
  expect(await scan(answer, components)).toMatchObject({ exitCode: 2, stderr });
});

const build = {
  'package.json': { engines: { node: '>=24.9.0' } },
  'dist/node-version.mjs':
    "export const nodeRefusal = (version) => (/^(22|24.8)/.test(version) ? 'too old' : null);",
};
const versions = ['25.1.0', '25.0.0', '24.10.0', '24.9.0', '24.8.0', '22.1.0', '22.0.0'];
const indexWith = (...fixes: string[]) =>
  [process.versions.node, ...versions].map((version) => ({
    version: `v${version}`,
    security: fixes.includes(version),
  }));

test.each([
  ['22.1.0', []],
  ['24.10.0', ['package.json', 'src/cli/node-version.ts']],
  ['25.1.0', ['src/cli/node-version.ts']],
])('the security release %s of Node concerns %j', async (fix, files) => {
  const { exitCode, stdout } = await run('node-security.mjs', build, indexWith('24.9.0', fix));
  expect(stdout.match(/^\S+(?=.*, but )/gm) ?? []).toEqual(files);
  expect(exitCode).toBe(files.length > 0 ? 1 : 0);
});

test.each([
  ['HTTP 503', 503],
  ['was not checked', 'reset'],
  ['marks no security release', indexWith()],
  ['out of date', indexWith('24.9.0').slice(1)],
])('a check of Node that did not work fails: %s', async (why, answer) => {
  const stderr = expect.stringContaining(why);
  expect(await run('node-security.mjs', build, answer)).toMatchObject({ exitCode: 2, stderr });
});
