/** What a replaced program means for a daemon that runs, and for one that has failed. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { noteFor } from '../../../src/daemons/process.ts';
import { programStamp, watchStartConditions } from '../../../src/daemons/start-conditions.ts';

test('a new program is a new chance, and then a pending restart', async ({ onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-conditions-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'ipfs');
  const onCauseGone = vi.fn();
  const watch = watchStartConditions({ options: {}, folder, binary: () => path, onCauseGone });
  await watch.look(0);
  writeFileSync(path, 'one');
  await watch.look(5000);
  await watch.look(10_000);
  expect(onCauseGone).toHaveBeenCalledOnce();

  const applied = { options: {}, program: await programStamp(path) };
  watch.follow({ ...noteFor([path], {}, {}), applied });
  await watch.look(15_000);
  expect(watch.remarks()).toEqual({ problems: [], pendingRestart: [] });
  writeFileSync(path, 'another');
  await watch.look(20_000);
  expect(watch.remarks().pendingRestart).toEqual(['its program was replaced']);
});
