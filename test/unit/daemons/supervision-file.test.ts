/** What the next agent is said to know of a person's wish, on a disk that refuses for a while. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createSystemClock } from '#base/system/system-clock.ts';
import type { SuperviseRecord } from '#daemons/supervise/api.ts';
import { createSupervisionFile } from '#daemons/supervision-file.ts';

test('a change that could not be stored and was then undone is no longer reported', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-supervision-'));
  try {
    const told: string[] = [];
    const clock = createSystemClock();
    const file = createSupervisionFile(folder, true, clock, (why) => told.push(why));
    const started: SuperviseRecord = file.restored();
    file.save(started);
    await file.written();
    // Nothing can be written where a folder lies; the full disk of a test.
    rmSync(join(folder, 'supervision.json'));
    mkdirSync(join(folder, 'supervision.json'));
    file.save({ ...started, desired: 'stopped' });
    await file.written();
    expect(file.unsaved()).toHaveLength(1);
    file.save(started);
    await file.written();
    expect([file.unsaved(), told.length]).toEqual([[], 1]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test('of the changes that come during a write, the last one is stored', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-supervision-'));
  try {
    const file = createSupervisionFile(folder, true, createSystemClock(), () => undefined);
    const started = file.restored();
    for (const desired of ['started', 'stopped', 'started', 'stopped'] as const)
      file.save({ ...started, desired });
    await file.written();
    const stored = JSON.parse(readFileSync(join(folder, 'supervision.json'), 'utf8'));
    expect(stored).toMatchObject({ desired: 'stopped' });
    expect(file.restored().desired).toBe('stopped');
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
