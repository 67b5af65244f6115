/** The manual and the changelog's summaries stay short enough to be read. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readPage } from './blocks.ts';

test('the README and docs/ have at most 65,000 words, as `wc -w` counts them', () => {
  const cwd = join(import.meta.dirname, '../..');
  const paths = globSync(['README.md', 'docs/**/*.md'], { cwd });
  expect(paths).toContain('docs/decisions/README.md');
  const words = paths.flatMap((path) => readPage(path).trim().split(/\s+/));
  expect(words.length).toBeLessThanOrEqual(65_000);
});

test('each release begins with a summary of at most 20 lines', () => {
  const [, ...releases] = readPage('CHANGELOG.md').split(/^## \d.*/m);
  expect(releases.length).toBeGreaterThan(0);
  for (const release of releases) {
    const [summary = ''] = release.split(/^(?:\*\*|#)/m);
    expect(summary).toMatch(/^- /m);
    expect(summary.trim().split('\n').length).toBeLessThanOrEqual(20);
  }
});
