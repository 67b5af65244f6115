import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createFallback } from '#fleet/operations/update/fallback.ts';
import { writeState } from '#fleet/operations/update/state.ts';

function setUpdatingFrom(path: string, from: string | null): Promise<void> {
  const release = { id: 'a'.repeat(40), version: '0.8.0' };
  const trial = { run: 'r', release, readyMs: 1, settleMs: 1, verdict: null, detail: '' };
  const owner = { pid: 1, started: '' };
  return writeState(path, {
    installed: { node: '', program: '', version: '0.1.0', stamp: '' },
    current: null,
    previous: null,
    superseded: null,
    last: null,
    attempt: from === null ? null : { ...trial, from, owner, child: null },
  });
}

test('a process has a fallback until its own trial ends', async () => {
  const path = mkdtempSync(join(tmpdir(), 'bellwether-fallback-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const fallback = createFallback(path);
  const answers: (string | null)[] = [];
  for (const from of ['0.7.0', null, '0.8.0']) {
    await setUpdatingFrom(path, from);
    answers.push(fallback());
  }
  expect(answers).toEqual(['0.7.0', null, null]);
});

test('a trial that would roll back to a refused release does not begin', async () => {
  const path = mkdtempSync(join(tmpdir(), 'bellwether-fallback-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  await setUpdatingFrom(path, '0.6.0');
  expect(() => createFallback(path)).toThrow('release 0.6.0; upgrade node by node to 0.7.0 first');
});
