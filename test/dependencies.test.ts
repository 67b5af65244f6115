/**
 * Checks the lock files, CONTRIBUTING.md's table of the private parts of libraries, and the versions
 * of the daemons whose APIs the agent imitates.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { versionsOf } from '#api/http/compat/command.ts';

const root = join(import.meta.dirname, '..');
const read = (...path: string[]): string => readFileSync(join(root, ...path), 'utf8');
const { devDependencies } = JSON.parse(read('package.json'));
const { packages } = JSON.parse(read('package-lock.json'));

const [section = ''] = /^## Update a library$.*?^## /ms.exec(read('CONTRIBUTING.md')) ?? [];
const rows = [...section.matchAll(/^\| `(.+?)` \| (.+) \| `(.+)` \|$/gm)].map(
  ([, library = '', parts = '', file = '']) => ({
    library,
    file,
    parts: [...parts.matchAll(/`(.+?)`/g)].map(([, part = '']) => part),
  }),
);

test.each(rows)('$library is exact, and has what $file uses', ({ library, parts, file }) => {
  const folder = `node_modules/${library}`;
  expect(devDependencies[library]).toBe(packages[folder].version);
  const code = globSync('**/*.js', { cwd: join(root, folder), exclude: ['node_modules', 'test'] });
  const isInLibrary = (part: string) => code.some((path) => read(folder, path).includes(part));
  expect(parts).not.toEqual([]);
  expect(parts.filter((part) => !read(file).includes(part) || !isInLibrary(part))).toEqual([]);
});

test.each([
  ['ipfs-unixfs-exporter', 'ipfs-unixfs'],
  ['@chainsafe/libp2p-noise', '@libp2p/utils'],
  ['@chainsafe/libp2p-yamux', '@libp2p/utils'],
  ['@libp2p/tcp', '@libp2p/utils'],
])('%s has no copy of %s beside the exact one', (user, library) => {
  expect(packages[`node_modules/${user}`].dependencies).toHaveProperty([library]);
  expect(packages[`node_modules/${user}/node_modules/${library}`]).toBeUndefined();
});

test('every file that looks as if it used a private part is listed', () => {
  const privateUse = /(\w\.|[{;] |Reflect\.get\(\w+, ')_[a-z]+[A-Z]|(interface|type) \w*Inside\b/;
  const files = globSync('src/**/*.ts', { cwd: root }).filter((file) =>
    privateUse.test(read(file)),
  );
  expect(files).toContain('src/content/ipld/attributes.ts');
  expect(files.filter((file) => !section.includes(`\`${file}\``))).toEqual([]);
});

test.each(['package-lock.json', 'search-libraries/package-lock.json'])(
  '%s names no mirror',
  (file) => {
    expect(read(file).match(/"resolved": "(?!https:\/\/registry\.npmjs\.org\/).*/)).toBeNull();
  },
);

test.each([
  ['kubo', 'kubo'],
  ['ipfs-cluster', 'cluster'],
] as const)('the imitation of %s reports the version that it is tested against', (daemon, key) => {
  const [, version] = read('daemon-builds', daemon, 'go.mod').match(`/${daemon} v(\\S+)`) ?? [];
  expect(versionsOf('9.9.9')[key].split(/[-+]/)[0]).toBe(version);
});
