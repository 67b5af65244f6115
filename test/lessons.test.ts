/** test/lessons.md names tests by file and title: each of them is there, and no row is without. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const docs = join(dirname(fileURLToPath(import.meta.url)), '.');
const rows = readFileSync(join(docs, 'lessons.md'), 'utf8')
  .split('\n')
  .filter((line) => /^\| (?!what hurt)/.test(line));

/**
 * Whether a test has this title: it stands in quotes as the first argument of a call, or as the
 * name of a scenario of the simulator.
 */
function hasTest(source: string, title: string): boolean {
  const text = title.replace(/[^\w\s]/g, '\\$&');
  return new RegExp(`(\\(\\s*|\\{ name: )(['"\`])${text}\\2,`).test(source);
}

test('every lesson names tests that exist', () => {
  const wrong: string[] = [];
  for (const row of rows) {
    const guards = [...row.matchAll(/\]\((.+?)\)((?:,? "[^"]+")*)/g)];
    if (guards.length === 0) wrong.push(`no test: ${row}`);
    for (const [, path = '', titles = ''] of guards) {
      const file = join(docs, path);
      const source = existsSync(file) ? readFileSync(file, 'utf8') : null;
      if (source === null) wrong.push(`no file ${path}`);
      // The story of a scenario is its file; everywhere else it takes a title.
      else if (titles === '' && !path.endsWith('.txt')) wrong.push(`no title: ${path}`);
      for (const [, title = ''] of titles.matchAll(/"([^"]+)"/g))
        if (source !== null && !hasTest(source, title)) wrong.push(`${path}: no test "${title}"`);
    }
  }
  expect(wrong).toEqual([]);
  expect(rows.length).toBeGreaterThan(30);
});
