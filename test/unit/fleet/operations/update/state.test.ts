/** An installed program reads the state that later releases write, and they read what it wrote. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readState, writeState } from '#fleet/operations/update/state.ts';

test('the recorded state reads whole, and fields of a later release are kept', async () => {
  const file = join(import.meta.dirname, '../../../../fixtures/update-state.json');
  const recorded = { ...JSON.parse(readFileSync(file, 'utf8')), later: true };
  const data = mkdtempSync(join(tmpdir(), 'bellwether-update-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  await writeState(data, recorded);
  expect(readState(data)).toEqual(recorded);
});
