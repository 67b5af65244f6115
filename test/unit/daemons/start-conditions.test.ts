/** What a replaced program or an edited option means for a daemon that runs, and for one that has failed. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { fileStamp } from '#base/system/file-stamp.ts';
import { noteFor } from '#daemons/process.ts';
import { watchStartConditions } from '#daemons/start-conditions.ts';

test('a change is a new chance, or else a pending restart', async ({ onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-conditions-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'ipfs');
  const onCauseGone = vi.fn();
  let edited = {};
  const watch = watchStartConditions({
    options: () => ({}),
    next: async () => ({ options: edited, withheld: [] }),
    folder,
    isClosed: () => false,
    binary: () => path,
    awaitedLock: () => null,
    onCauseGone,
  });
  await watch.look(0);
  writeFileSync(path, 'one');
  await watch.look(5000);
  await watch.look(10_000);
  expect(onCauseGone).toHaveBeenCalledOnce();

  const applied = { options: {}, program: await fileStamp(path) };
  watch.follow({ ...noteFor([path], {}, {}), applied });
  await watch.look(15_000);
  expect(watch.remarks()).toEqual({ problems: [], pendingRestart: [] });
  writeFileSync(path, 'another');
  await watch.look(20_000);
  expect(watch.remarks().pendingRestart).toEqual(['its program was replaced']);

  edited = { settings: { a: 1 } };
  await watch.look(25_000);
  expect(watch.remarks().pendingRestart).toContain('its configuration has changed: settings');
  watch.follow(null);
  await watch.look(30_000);
  expect(onCauseGone).toHaveBeenCalledTimes(2);
});
