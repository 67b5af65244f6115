/** Fetching a pinned binary from a registry on loopback, with the settings of the real npm. */
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { complete, defectsIn, type Sources } from '#search/native/binaries.ts';
import { findRegistry } from '#search/native/npm-settings.ts';
import type { NativePart } from '#search/native/pins.ts';
import { serve } from '../../../http-server.ts';
import { serveRegistry, tarballOf } from '../../../npm-registry.ts';

const library = randomBytes(200_000);
const forged = randomBytes(library.length);
const part: NativePart = {
  package: 'runtime',
  version: '1.2.3',
  folder: 'bin/linux',
  binaries: [{ name: 'lib.so', bytes: library.length, sha256: hash('sha256', library) }],
};
const packageWith = (content: Buffer): Promise<Buffer> =>
  tarballOf({ 'bin/other/lib.so': forged, 'bin/linux/lib.so': content, 'index.js': forged });

let home: string;
let target: string;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'bellwether-native-'));
  target = join(home, 'target');
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

function write(folder: string, name: string, content: Buffer | string): string {
  mkdirSync(join(home, folder), { recursive: true });
  writeFileSync(join(home, folder, name), content);
  return join(home, folder);
}

/** Without a PATH there is no npm to ask, which saves its start. */
const envOf = (more: Sources['env'] = {}): Sources['env'] => ({ HOME: home, PATH: home, ...more });

const fetchFrom = (registry: string | null, folders: string[] = []): Promise<void> =>
  complete(target, part, { folders, registry, env: envOf() });

const hasLibrary = (): boolean => readFileSync(join(target, 'lib.so')).equals(library);

test("a missing binary is taken out of its package's tarball, once", async () => {
  const registry = await serveRegistry(await packageWith(library));
  expect(await defectsIn(target, part)).toMatchObject([{ isAbsent: true }]);
  await fetchFrom(`${registry.url}/npm`);
  await fetchFrom(`${registry.url}/npm`);
  expect(hasLibrary()).toBe(true);
  expect(registry.requests.map(({ url }) => url)).toEqual(['/npm/runtime/-/runtime-1.2.3.tgz']);
});

test('several fetches at once leave one whole file', async () => {
  const { url } = await serveRegistry(await packageWith(library));
  await Promise.all([fetchFrom(url), fetchFrom(url), fetchFrom(url)]);
  expect(readdirSync(target)).toEqual(['lib.so']);
  expect(hasLibrary()).toBe(true);
});

test.for<[string, () => Promise<Buffer | null>, string]>([
  ['a wrong hash', () => packageWith(forged), 'is refused: it does not have the pinned SHA-256'],
  ['a wrong size', () => packageWith(forged.subarray(1)), '199999 bytes instead of 200000'],
  ['a tarball without it', () => tarballOf({ 'index.js': forged }), 'does not hold it'],
  ['a cut tarball', async () => (await packageWith(library)).subarray(0, 300_000), 'end of'],
  ['a login page', async () => Buffer.from('<html>Sign in</html>'), 'incorrect header'],
  ['an unknown package', async () => null, 'HTTP 404'],
])('%s is reported, and nothing is kept', async ([, tarball, message]) => {
  const { url } = await serveRegistry(await tarball());
  await expect(fetchFrom(url)).rejects.toThrow(message);
  expect(readdirSync(target)).toEqual([]);
});

test('nothing is downloaded for a disk that is too full for it', async () => {
  const registry = await serveRegistry(await packageWith(library));
  const huge = { ...part, binaries: [{ name: 'lib.so', bytes: 2 ** 52, sha256: '' }] };
  const sources = { folders: [], registry: registry.url, env: envOf() };
  await expect(complete(target, huge, sources)).rejects.toThrow(
    `the disk of ${target} is too full for lib.so`,
  );
  expect(registry.requests).toEqual([]);
});

test("a killed writer's draft is removed", async () => {
  const { url } = await serveRegistry(await packageWith(library));
  write('target', 'lib.so.killed.part', forged);
  await fetchFrom(url);
  expect(readdirSync(target)).toEqual(['lib.so']);
});

test('a wrong file is replaced by a copy on this machine, but not by a wrong copy', async () => {
  const registry = await serveRegistry(null);
  write('target', 'lib.so', forged);
  expect(await defectsIn(target, part)).toEqual([
    { isAbsent: false, text: expect.stringContaining('does not have the pinned SHA-256') },
  ]);
  const folders = [join(home, 'gone'), write('a', 'lib.so', forged), write('b', 'lib.so', library)];
  await fetchFrom(registry.url, folders);
  expect(hasLibrary()).toBe(true);
  expect(registry.requests).toEqual([]);
});

test("the user's .npmrc names the registry, whose token does not follow a redirect", async () => {
  const storage = await serveRegistry(await packageWith(library));
  const logins: unknown[] = [];
  const registry = await serve((request, response) => {
    logins.push(request.headers.authorization);
    response.writeHead(302, { location: `${storage.url}/blob` }).end();
  });
  onTestFinished(registry.close);
  const scope = registry.url.replace('http:', '');
  write('.', '.npmrc', `registry = ${registry.url}/ ; ours\n${scope}/:_authToken=\${TOKEN}\n`);
  await complete(target, part, { folders: [], registry: null, env: envOf({ TOKEN: 'secret' }) });
  expect(logins).toEqual(['Bearer secret']);
  expect(storage.requests.map(({ headers }) => headers.authorization)).toEqual([undefined]);
});

test('a password in the URL of the registry is sent, and is in no error', async () => {
  const registry = await serveRegistry(null);
  write('.', '.npmrc', `registry=${registry.url.replace('//', '//me:secret@')}`);
  const failure = await fetchFrom(null).catch(String);
  expect(failure).toContain('HTTP 404');
  expect(failure).not.toContain('secret');
  expect(registry.requests[0]?.headers.authorization).toBe(`Basic ${btoa('me:secret')}`);
});

test.for([
  ['//a.test/:_authToken=host\n//a.test/npm/:_authToken=path', 'Bearer path'],
  ['//a.test/npm/:_auth="YTpi"', 'Basic YTpi'],
  [`//a.test/:username=a\n//a.test/:_password=${btoa('b')}`, 'Basic YTpi'],
  ['//b.test/:_authToken=x\n//a.test/other/:_authToken=x\n//a.test:81/:_authToken=x', undefined],
])('the login for a.test/npm from %j', async ([npmrc = '', authorization]) => {
  write('.', '.npmrc', npmrc);
  expect((await findRegistry('https://a.test/npm', envOf())).headers).toEqual({ authorization });
});

test("index.registry comes first, then a variable, the project's file and the user's", async () => {
  write('.', '.npmrc', 'registry=https://user.test');
  const inProject = { npm_config_local_prefix: write('p', '.npmrc', 'registry=https://p.test') };
  const withVariable = { ...inProject, NPM_CONFIG_REGISTRY: 'https://variable.test' };
  const urlOf = async (named: string | null, env: Sources['env']): Promise<string> =>
    (await findRegistry(named, envOf(env))).url;
  expect(await urlOf('https://named.test', withVariable)).toBe('https://named.test/');
  expect(await urlOf(null, withVariable)).toBe('https://variable.test/');
  expect(await urlOf(null, inProject)).toBe('https://p.test/');
  expect(await urlOf(null, { ...inProject, npm_config_global: 'true' })).toBe('https://user.test/');
});

test("npm says where the machine's file is, and the working folder's file is ignored", async () => {
  const before = process.cwd();
  onTestFinished(() => process.chdir(before));
  write('p', 'package.json', '{}');
  process.chdir(write('p', '.npmrc', 'registry=https://p.test\nproxy=http://p.test'));
  write('prefix/etc', 'npmrc', `registry=https://machine.test\ncafile=${home}/ca.pem`);
  write('.', 'ca.pem', 'a certificate');
  // npm inherits this process's variables, and ignores empty ones.
  const inherited = Object.keys(process.env).filter((name) => /^npm_config_/i.test(name));
  const env = envOf({
    ...Object.fromEntries(inherited.map((name) => [name, ''])),
    PATH: process.env.PATH,
    npm_config_prefix: join(home, 'prefix'),
  });
  const { url, http } = await findRegistry(null, env);
  expect(url).toBe('https://machine.test/');
  expect(http.ca).toBe('a certificate');
  expect(http.env?.https_proxy).toBeUndefined();
});

test("npm's proxy carries the download", async () => {
  const proxy = await serveRegistry(await packageWith(library));
  write('.', '.npmrc', `registry=http://registry.test\nproxy=${proxy.url}`);
  await fetchFrom(null);
  expect(proxy.requests[0]?.url).toBe('http://registry.test/runtime/-/runtime-1.2.3.tgz');
});

test('a missing or invalid registry is named', async () => {
  await expect(fetchFrom(null)).rejects.toThrow('set index.registry');
  write('.', '.npmrc', 'registry=ftp://me:secret@a.test');
  await expect(fetchFrom(null)).rejects.toThrow(/: the registry is not an http\(s\) URL$/);
});
