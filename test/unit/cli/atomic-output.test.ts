/** What gets its name when it is whole, and what earlier tries left. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { writeFileWhole } from '#cli/local-tree.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-draft-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

async function* parts(breaks = false) {
  yield Buffer.from('one ');
  if (breaks) throw new Error('the line broke');
  yield Buffer.from('two');
}

test('the draft of a killed write blocks no other write, and is deleted once it is old', async () => {
  const path = join(dir, 'out');
  const [young, old] = ['a', 'b'].map((digit) => `${path}.${digit.repeat(16)}.part`) as [
    string,
    string,
  ];
  writeFileSync(young, 'half');
  mkdirSync(old);
  utimesSync(old, 0, 0);
  await writeFileWhole(path, parts(), () => undefined);
  expect(readFileSync(path, 'utf8')).toBe('one two');
  expect([existsSync(young), existsSync(old)]).toEqual([true, false]);
});

test('a write that breaks off leaves no file', async () => {
  const written = writeFileWhole(join(dir, 'out'), parts(true), () => undefined);
  await expect(written).rejects.toThrow('the line broke');
  expect(readdirSync(dir)).toEqual([]);
});
