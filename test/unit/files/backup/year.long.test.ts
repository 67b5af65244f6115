/** The nightly job for a year, with 1% of change each night and `--keep-for 30d`. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { readHistory } from '#files/backup/history.ts';
import { prune } from '#files/backup/prune.ts';
import { planPrune } from '#files/backup/prune-plan.ts';
import { withWorkspace } from '#files/backup/workspace.ts';
import { bytesIn, dayMs, type Files, fakeCluster, passphrase } from './fake-cluster.ts';
import { restoreForms } from './restore-forms.ts';

const fileBytes = 50_000;
const count = 200;

test('the target stays under three times the content, and the last 30 nights restore', {
  timeout: 1_800_000,
}, async () => {
  const fake = await fakeCluster();
  const forms = await restoreForms(fake);
  const prng = createPrng(1);
  const files: Record<string, string> = {};
  const nights: { id: string; docs: string; files: Files }[] = [];
  const how = { packBytes: 4_000_000 };
  let serial = 0;
  let peakBytes = 0;
  function change(number: number): void {
    files[`d${number % 10}/f${number}`] = fake.file(++serial, fileBytes);
  }

  for (let number = 0; number < count; number++) change(number);
  while (nights.length < 365) {
    for (let left = count / 100; left > 0; left--) change(prng.int(count));
    const docs = await fake.setName('docs', files);
    const { manifest, space } = await fake.backUp(how);
    if (space.isRenewalDue) {
      fake.clock.wallMs -= dayMs; // in the same night
      await fake.backUp({ ...how, isNewGeneration: true });
    }
    nights.push({ id: manifest.id, docs, files: { ...files } });
    peakBytes = Math.max(peakBytes, bytesIn(fake.folder));
    await withWorkspace(join(fake.scratch, 'cache'), async (workspace) => {
      const history = await readHistory(await fake.open(), workspace.folder);
      const age = { keepForMs: 30 * dayMs, nowMs: fake.clock.wallMs };
      const options = { ...age, passphrase, workspace, onProgress: () => undefined };
      await prune(history.repository, await planPrune(history, options));
    });
  }
  const times = peakBytes / (count * fileBytes);
  console.log(`the target peaked at ${times.toFixed(2)} times the content`);
  expect(times).toBeLessThan(3);
  for (const { id, docs, files: saved } of nights.slice(-30)) {
    const restored = await forms.whole({ docs }, '--snapshot', id);
    expect([restored.exit, restored.files]).toEqual([0, { docs: saved }]);
  }
});
