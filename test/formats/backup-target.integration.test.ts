/** Every recorded target makes a new cluster with its keys and its content. */
import { cpSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { BlockLoader } from '../../src/content/formats/car-file.ts';
import { blockKey, parseCid } from '../../src/content/formats/cid-text.ts';
import { resolvePath } from '../../src/content/formats/resolve-path.ts';
import { openStorage } from '../../src/content/pins/content-storage.ts';
import { scratchHome } from '../unit/cli/command-line.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('backup-target-*', { cwd: folder });

test('some target is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s is restored', async (recording) => {
  const { passphrase, cid, files } = readJson(join(folder, recording, 'target.json')) as {
    passphrase: string;
    cid: string;
    files: Record<string, string>;
  };
  const { home, write, run } = scratchHome();
  const target = join(home, 'target');
  const data = join(home, 'data');
  cpSync(join(folder, recording, 'target'), target, { recursive: true });
  const flags = ['--data', data, '--key-file', write('key', passphrase), '--json'];
  const { code, out, err } = await run(['restore', '--from', target, ...flags]);
  expect([code, err]).toEqual([0, '']);
  expect(JSON.parse(out)).toMatchObject({
    pinsWithBlocks: 2,
    ipnsKeysRestored: { included: ['site'] },
    s3KeysRestored: 'included',
    problems: [],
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
