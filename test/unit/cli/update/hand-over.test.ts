/** Root must not run code that the owner of a data folder can write. */
import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { updateFolder, updateStateFile } from '#base/system/release.ts';
import { processIo } from '#cli/io.ts';
import { handOver } from '#cli/update/hand-over.ts';
import { scratchHome } from '../command-line.ts';

test('only the owner of a data folder reads which release it names', async () => {
  const { home } = scratchHome();
  mkdirSync(updateFolder(home));
  writeFileSync(updateStateFile(home), 'a damaged state, which is reported if it is read');
  onTestFinished(() => void vi.restoreAllMocks());
  const err = vi.spyOn(processIo, 'err').mockReturnValue(undefined);

  await handOver(home, ['agent']);
  vi.spyOn(process as { geteuid(): number }, 'geteuid').mockReturnValue(statSync(home).uid + 1);
  expect(await handOver(home, ['agent'])).toBeNull();
  expect(err.mock.calls.flat()).toEqual([
    expect.stringContaining('automatic updates are not run'),
    expect.stringContaining('belongs to another user'),
  ]);
});
