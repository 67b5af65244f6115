import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { cliDocs } from '../../../scripts/generate/cli-docs.ts';

test('docs/cli.md matches the commands; `npm run docs` updates it', async () => {
  expect(readFileSync(new URL('../../../docs/cli.md', import.meta.url), 'utf8')).toBe(
    await cliDocs(),
  );
});

test('it explains each option once', async () => {
  const page = await cliDocs();
  const items = page.match(/^- .*/gm) ?? [];
  expect(items).toEqual([...new Set(items)]);
});
