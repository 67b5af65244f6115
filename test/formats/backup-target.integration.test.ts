/** Every recorded target makes a new cluster with its keys and its content. */

import { cpSync, globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openStorage } from '#content/copies/content-storage.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { blockKey, parseCid } from '#content/ipld/cid-text.ts';
import { resolvePath } from '#content/ipld/resolve-path.ts';
import { sampleOf } from '../tables.ts';
import { scratchHome } from '../unit/cli/command-line.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('backup-target-*', { cwd: folder });

test('some target is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

const cases = recordings.flatMap((recording) => [
  { recording, lost: 'nothing' },
  ...sampleOf(['list', 'json'], () => false).map((lost) => ({ recording, lost })),
]);

test.each(cases)('$recording is restored, with $lost lost', async ({ recording, lost }) => {
  const { passphrase, cid, files } = readJson(join(folder, recording, 'target.json')) as {
    passphrase: string;
    cid: string;
    files: Record<string, string>;
  };
  const { home, write, run } = scratchHome();
  const target = join(home, 'target');
  const data = join(home, 'data');
  cpSync(join(folder, recording, 'target'), target, { recursive: true });
  const removed = globSync(join(target, `g1/snapshots/*.${lost}.age`))
    .sort()
    .slice(-1);
  for (const file of removed) rmSync(file);
  const flags = ['--data', data, '--key-file', write('key', passphrase), '--json'];
  const { code, out, err } = await run(['restore', '--from', target, ...flags]);
  expect([code, err]).toEqual([
    0,
    removed.length === 0 ? '' : expect.stringContaining('is missing'),
  ]);
  expect(JSON.parse(out)).toMatchObject({
    pinsWithBlocks: 2,
    ipnsKeysRestored: { included: ['site'] },
    s3KeysRestored: 'included',
    problems: removed.map(() => expect.stringContaining(lost)),
  });
  const { db, store } = openStorage({}, { dir: join(data, 'content') });
  const load: BlockLoader = (one) => store.get(blockKey(one));
  try {
    for (const [path, content] of Object.entries(files)) {
      const file = await resolvePath(parseCid(cid, 'cid'), [path], load);
      expect(Buffer.from(await load(file)).toString()).toBe(content);
    }
  } finally {
    db.close();
  }
});
