/** Follows Getting started. manual.long.test.ts follows the README and the everyday tasks. */
import { expect, test } from 'vitest';
import { blocksOf, readPage } from '../manual/blocks.ts';
import { openTerminal } from '../manual/terminal.ts';

test('Getting started builds a cluster whose file outlives its leader, and stops it', async () => {
  const blocks = blocksOf(readPage('docs/getting-started.md'));
  const terminal = await openTerminal();
  await terminal.follow(blocks);
  // `wait` returns once all agents have ended.
  expect(await terminal.run('wait; ls -d m? w?')).toContain('m1\nm2\nw1\n');
});
