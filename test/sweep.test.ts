/** What a build leaves of earlier ones: an agent that runs needs the files of its own. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { sweep } from '../scripts/bundle/sweep.ts';

test.each([
  [true, ['worker-1', 'worker-2', 'worker-3']],
  [false, ['worker-2', 'worker-3']],
])('after three builds, while an agent runs: %s', (runs, left) => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-sweep-'));
  for (const name of ['worker-1', 'worker-2', 'worker-3']) {
    const there = readdirSync(folder);
    writeFileSync(join(folder, name), '');
    sweep(folder, there, [name], runs);
  }
  expect(readdirSync(folder)).toEqual(['.npmignore', 'builds.json', ...left]);
  rmSync(folder, { recursive: true });
});
