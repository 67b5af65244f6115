/** What an older Node reads of the program before it hands over to the Node of the package. */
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
