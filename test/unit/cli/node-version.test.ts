import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { nodeRefusal, platformRefusal } from '#cli/node-version.ts';

test.each([
  ['20.20.2', false],
  ['22.22.0', false],
  ['24.24.1', false],
  ['25.9.0', false],
  ['26.0.0', false],
  ['26.12.2', false],
  ['26.13.0', false],
  ['26.13.1', true],
  ['26.14.0', true],
  ['27.0.0', true],
])('Node %s runs the program: %s', (version, expected) => {
  expect(nodeRefusal(version) === null).toBe(expected);
});

test('a platform without a build is refused by its name', () => {
  expect(platformRefusal('darwin', 'arm64')).toBeNull();
  expect(platformRefusal('linux', 'x64')).toBeNull();
  expect(platformRefusal('win32', 'x64')).toMatch(/Linux and macOS.*not on win32 x64$/);
  expect(platformRefusal('linux', 'arm')).toMatch(/not on linux arm$/);
});

test('the refusal names the floor in package.json, which the set-up and update read', () => {
  const manifest = readFileSync(new URL('../../../package.json', import.meta.url), 'utf8');
  const floor = JSON.parse(manifest).engines.node.replace('>=', '');
  expect(nodeRefusal('20.20.2')).toBe(`it needs Node ${floor} or later; this is v20.20.2`);
});
