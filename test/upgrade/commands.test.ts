/** The command line of each release is still there. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { programOfCommit, releasedCommits } from './releases.ts';
import { commandsOf } from './surface.ts';

test('every command and flag of the released versions still exists', async () => {
  const current = join(import.meta.dirname, '../../dist/bellwether.mjs');
  const programs = [current, ...Object.values(releasedCommits).map(programOfCommit)];
  const [now = [], ...released] = await Promise.all(programs.map((one) => commandsOf(one)));
  for (const before of released) {
    expect(before).toEqual(expect.arrayContaining(['-V', 'agent --peers', 'pin add --json']));
    expect(before.filter((name) => !now.includes(name))).toEqual([]);
  }
});
