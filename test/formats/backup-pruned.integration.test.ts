/** A target in which an interrupted `prune` has left half a snapshot and its mark. */
import { cpSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratchHome } from '../unit/cli/command-line.ts';
import { readJson } from './readers.ts';

const recording = join(import.meta.dirname, '../fixtures/formats/backup-pruned-1');
const { passphrase, pruned, kept } = readJson(join(recording, 'target.json')) as Record<
  'passphrase' | 'pruned' | 'kept',
  string
>;

test('the marked half of a snapshot is no damage, and the next prune deletes it', async () => {
  const { home, write, run } = scratchHome();
  const target = join(home, 'target');
  cpSync(join(recording, 'target'), target, { recursive: true });
  const flags = ['--from', target, '--key-file', write('key', passphrase), '--json'];
  async function backup(...words: string[]) {
    const { code, out } = await run(['backup', ...words, ...flags]);
    return { ...JSON.parse(out), exit: code };
  }
  const filesOf = (id: string) => globSync(join(target, `g1/snapshots/${id}.*`));
  const keptFiles = filesOf(kept);
  expect(filesOf(pruned)).toContain(join(target, `g1/snapshots/${pruned}.pruned.age`));
  expect(await backup('verify')).toMatchObject({ exit: 0, problems: [] });
  expect(await backup('prune')).toMatchObject({ exit: 0 });
  expect([filesOf(pruned), filesOf(kept)]).toEqual([[], keptFiles]);
});
