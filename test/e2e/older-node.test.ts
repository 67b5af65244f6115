/** What an older Node reads of the program, and what it then says. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const dist = join(import.meta.dirname, '../../dist');

function withImports(name: string, seen = new Map<string, string>()): Map<string, string> {
  if (seen.has(name)) return seen;
  const text = readFileSync(join(dist, name), 'utf8');
  seen.set(name, text);
  for (const [, next = ''] of text.matchAll(/\bimport(?:\{[^}]*\}from)?"\.\/([^"]+)"/g))
    withImports(next, seen);
  return seen;
}

test('the entry point uses nothing that Node 20.0 lacks', () => {
  const read = withImports('bellwether.mjs');
  const newer = [...read].filter(([, text]) => text.includes('getBuiltinModule'));
  expect(newer.map(([name]) => name)).toEqual([]);
});

test('an older Node gets one line', () => {
  const asOld = "Object.defineProperty(process.versions, 'node', { value: '24.24.1' })";
  const words = [`--import=data:text/javascript,${asOld}`, join(dist, 'bellwether.mjs'), 'status'];
  expect(spawnSync(process.execPath, words, { encoding: 'utf8' })).toMatchObject({
    status: 1,
    stdout: '',
    stderr: expect.stringMatching(/^bellwether: it needs Node 26\S+ or later; this is v24.24.1\n$/),
  });
});
