/** What counts as a secret, and what `add` does about it and about globs that miss. */
import { generateKeyPairSync } from 'node:crypto';
import { relative } from 'node:path';
import { expect, test } from 'vitest';
import { spellingsOf } from '#base/system/exclude.ts';
import { generateNameKey } from '#content/ipns/records.ts';
import { secretIn, suspectsAmong } from '#files/publish/secrets.ts';
import { commandLine } from '../../cli/command-line.ts';

const suspects = (path: string, ...allowed: string[]): string[] =>
  suspectsAmong([{ path, type: 'file' }], allowed).map((one) => one.path);

const { privateKey, publicKey } = generateKeyPairSync('ed25519');
const pem = privateKey.export({ type: 'pkcs8', format: 'pem' });

test.each([
  'env.production',
  ...['.env', 'a/.env.local', '.env.production.local', 'prod.env', 'ID_RSA', 'id_ed25519_work'],
  ...['tls/privkey.pem', 'site.key', 'a.p12', '.npmrc', 'secrets.yaml', 'terraform.tfstate'],
])('%s looks secret by its name', (path) => {
  expect(suspects(path)).toEqual([path]);
});

test.each([
  ...['.env.example', 'id_rsa.pub', 'cert.pem', 'pubkey.pem', 'keys.html', 'environment.js'],
  ...['.gitignore', '.well-known/security.txt', 'secret-garden.jpg', 'vite.env.js', 'app.env.d.ts'],
])('%s does not', (path) => {
  expect(suspects(path)).toEqual([]);
});

test('a private folder is named once, and a glob allows what it would exclude', () => {
  const entries = ['a/.git/HEAD', 'a/.git/x.key'].map((path) => ({ path, type: 'file' }));
  expect(suspectsAmong(entries, [])).toMatchObject([{ path: 'a/.git/' }]);
  expect(suspectsAmong(entries, ['.git/'])).toEqual([]);
  for (const glob of ['*', '*.key', 'talks', 'talks/', '/talks/a.key'])
    expect(suspects('talks/a.key', glob), glob).toEqual([]);
  expect(suspects('talks/a.key', 'b.key', 'a.key/')).toEqual(['talks/a.key']);
});

test('a key is recognised by its content, under any name', async () => {
  const secrets = [
    pem,
    JSON.stringify({ private_key: pem }),
    JSON.stringify(privateKey.export({ format: 'jwk' })),
    (await generateNameKey()).secret,
    `/key/swarm/psk/1.0.0/\n/base16/\n${'0'.repeat(64)}`,
    `TOKEN=bwat_${'a'.repeat(12)}_${'b'.repeat(64)}`,
  ];
  const plain = [
    publicKey.export({ type: 'spki', format: 'pem' }),
    JSON.stringify(publicKey.export({ format: 'jwk' })),
    `const head = "-----BEGIN PRIVATE KEY-----"; const image = "${'A'.repeat(80)}";`,
    `{"d":"M${'1-2'.repeat(30)}"}`,
    '',
  ];
  expect(secrets.filter((one) => secretIn(Buffer.from(one)) === null)).toEqual([]);
  expect(plain.filter((one) => secretIn(Buffer.from(one)) !== null)).toEqual([]);
});

test.each([
  ['dist/private', ['/private']],
  ['./dist/private/', ['/private/']],
  [`${process.cwd()}/dist/a/*.map`, ['/a/*.map']],
  ['distant/private', []],
  ['dist/', []],
  ['*.map', []],
])('for the folder dist, the glob %s also means %j', (glob, others) => {
  expect(spellingsOf(glob, 'dist')).toEqual([glob, ...others]);
});

test('add takes a glob that begins with the folder, and names one that misses', async () => {
  const { home, write, run } = await commandLine();
  write('dist/index.html');
  write('dist/private/notes.txt');
  const folder = relative(process.cwd(), `${home}/dist`);
  const globs = ['--exclude', `${folder}/private`, '--exclude', '*.map'];
  const { out, err } = await run(['add', folder, ...globs, '--json']);
  expect(JSON.parse(out)).toMatchObject({ files: 1 });
  expect(err).toBe("bellwether: --exclude '*.map' matches nothing\n");
});

test('add --public stores nothing if any path has a secret, or a glob is a list', async () => {
  const { write, run, agent } = await commandLine();
  write('plain/a.log');
  write('plain/.env');
  write('other/notes.txt', pem);
  const add = (...words: string[]) => run(['add', '--public', '~/plain', ...words]);
  const stopped = (code: number, text: string) => ({ code, err: expect.stringContaining(text) });
  expect(await add('~/other')).toMatchObject(stopped(4, 'notes.txt: a private key'));
  expect(await add(write('id_rsa'))).toMatchObject(stopped(4, 'id_rsa: a private key'));
  expect(await add('--hidden')).toMatchObject(stopped(4, '.env: environment variables'));
  expect(await add('--exclude', '*.log,*.map')).toMatchObject(stopped(2, 'takes one glob'));
  expect(agent.stored.size).toBe(0);
});
