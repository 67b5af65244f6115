/** The changelog's summaries stay short enough to be read. */
import { expect, test } from 'vitest';
import { readPage } from './blocks.ts';

test('each release begins with a summary of at most 20 lines', () => {
  const [, ...releases] = readPage('CHANGELOG.md').split(/^## \d.*/m);
  expect(releases.length).toBeGreaterThan(0);
  for (const release of releases) {
    const [summary = ''] = release.split(/^(?:\*\*|#)/m);
    expect(summary).toMatch(/^- /m);
    expect(summary.trim().split('\n').length).toBeLessThanOrEqual(20);
  }
});
