/** Each file of a small target is harmed in turn. Only the files whose bytes it had may be lost. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { filesBelow } from '../../../e2e/shared/backup-target.ts';
import { fakeCluster } from './fake-cluster.ts';
import { harms, watchPacks } from './harms.ts';
import { restoreForms } from './restore-forms.ts';

const cases = [
  ['deleted', 0],
  ['cut', 1],
  ['flipped', 0.5],
  ['cut', 0],
  ['cut', 0.6],
  ['flipped', 0],
  ['flipped', 1],
] as const;

test.for(cases)('each file is %s at %d', { timeout: 300_000 }, async ([harm, at]) => {
  const fake = await fakeCluster();
  const forms = await restoreForms(fake);
  const packs = watchPacks(fake);
  const paths = ['a', 'b', 'in/c', 'in/d', 'in/deep/e', 'in/deep/f', 'other/g'];
  const files = Object.fromEntries(paths.map((path, seed) => [path, fake.file(seed)]));
  const docs = await fake.setName('docs', files);
  await fake.backUp();
  await packs.note();
  const saved = join(fake.scratch, 'saved');
  cpSync(fake.folder, saved, { recursive: true });
  function reset(path: string): void {
    rmSync(fake.folder, { recursive: true });
    cpSync(saved, fake.folder, { recursive: true });
    harms[harm](join(fake.folder, path), at);
  }

  for (const path of filesBelow(saved)) {
    reset(path);
    const left = packs.left();
    const rest = Object.fromEntries(Object.entries(files).filter(([, cid]) => left.has(cid)));
    const lost = paths.filter((one) => !rest[one]).map((one) => ({ path: one, olderIn: null }));
    const lacking = lost.length === 0 ? [] : [{ what: '@docs', lost }];
    const whole = await forms.whole({ docs });
    expect(whole, path).toMatchObject({ exit: lost.length && 9, lacking });
    expect(whole.files.docs, path).toEqual(rest);
    // Each command is the first to meet the damage.
    reset(path);
    const only = await forms.only('@docs');
    expect([only.exit, only.lost, only.files], path + only.err).toEqual([
      lost.length && 1,
      lost,
      rest,
    ]);
    reset(path);
    const problems = expect.arrayContaining([expect.stringContaining(path)]);
    expect(await fake.json('backup', 'verify'), path).toMatchObject({ exit: 1, lacking, problems });
    expect(await fake.json('backup', 'ls'), path).toMatchObject({ exit: 9, lacking });
    await fake.backUp();
    expect(await fake.json('backup', 'verify'), path).toMatchObject({ exit: 0, lacking: [] });
  }
});
