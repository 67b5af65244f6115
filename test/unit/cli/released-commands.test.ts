/** The command line of the last release is still there. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { releasedCommits } from '../../upgrade/releases.ts';
import { commandsOf } from '../../upgrade/surface.ts';
import { scratchHome } from './command-line.ts';

test('every command and flag of the last release still exists', async () => {
  const { run } = scratchHome();
  const now = await commandsOf(async (words) => {
    const { code, out, err } = await run(words);
    return { exit: code, out, err };
  });
  const list = new URL(
    `../../fixtures/commands/${Object.keys(releasedCommits).at(-1)}.txt`,
    import.meta.url,
  );
  const before = readFileSync(list, 'utf8').trimEnd().split('\n');
  expect(before).toEqual(expect.arrayContaining(['-V', 'agent --peers', 'pin add --json']));
  expect(before.filter((name) => !now.includes(name))).toEqual([]);
});
