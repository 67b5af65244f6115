/** The recorded mark of a service's process is read whole, or not at all. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openMarkFile } from '#fleet/federation/mark-file.ts';
import { cidOf } from '../unit/fleet/federation/shared-fleet.ts';

const recording = join(import.meta.dirname, '../fixtures/formats/listed-pins-1');

test('listed-pins-1 opens', () => {
  expect(openMarkFile(recording).read()).toEqual({
    process: '0b5c7c3e-6f0a-4d51-9a53-1f6a1d0c2e44 4211 98765',
    epoch: 'e'.repeat(32),
    index: 42,
    exceptions: new Set([cidOf(0)]),
  });
});

test.each([
  ['"index":42', '"index":92'],
  ['"crc32"', '"crc33"'],
  ['}', ''],
])('a mark in which %s is damaged counts as none', (intact, damaged) => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-listed-pins-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(recording, folder, { recursive: true });
  const file = join(folder, 'daemons/listed-pins.json');
  writeFileSync(file, readFileSync(file, 'utf8').replace(intact, damaged));
  expect(openMarkFile(folder).read()).toBeNull();
});
