/** A file that is there and can't be read is neither damaged nor absent. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { z } from 'zod';
import { checkedJson, readStoredJson } from '#base/system/stored-file.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { finishChange } from '#cluster/datadir/atomic-swap.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { certificateFile } from '#cluster/datadir/file-names.ts';
import { clashFile, readClashMark } from '#cluster/trust/identity-clash.ts';
import { openKeyRing } from '#cluster/trust/network-key-ring.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-stored-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test.each<[string, () => unknown]>([
  ['node.json', () => openDataFolder(dir)],
  ['change.json', () => finishChange(dir)],
  [certificateFile, () => loadConfig({ file: null, env: {}, flags: { data: dir } })],
  [clashFile, () => readClashMark(dir)],
  ['network-keys.json', () => openKeyRing({ dir, file: null })],
])('%s is told as the operating system tells it', async (name, read) => {
  // What nobody can read as a file, not even root.
  mkdirSync(join(dir, name));
  await expect((async () => read())()).rejects.toMatchObject({ code: 'EISDIR' });
});

test("another user's folder is not one without a certificate", () => {
  const isRoot = process.geteuid?.() === 0;
  chmodSync(dir, 0);
  if (isRoot) process.seteuid?.(65534);
  try {
    expect(() => loadConfig({ file: null, env: {}, flags: { data: dir } })).toThrow(
      /permission denied\. Give the agent's user/,
    );
  } finally {
    if (isRoot) process.seteuid?.(0);
    chmodSync(dir, 0o700);
  }
});

test('JSON that does not fit is damage, and the text names the file and the field', () => {
  const path = join(dir, 'some.json');
  const read = () => readStoredJson(path, z.object({ count: z.number() }));
  expect(read()).toBeNull();
  writeFileSync(path, '{"count":3}');
  expect(read()).toEqual({ count: 3 });
  writeFileSync(path, '{"count":');
  expect(read).toThrow(`${path} is not JSON`);
  writeFileSync(path, '{"count":"3"}');
  expect(read).toThrow(/some\.json: count: .*number/);
});

test('no flipped bit changes what a file with a checksum says', () => {
  const path = join(dir, 'some.json');
  const value = { count: 3, name: 'abc' };
  const schema = z.object({ count: z.number(), name: z.string().optional() });
  const intact = Buffer.from(checkedJson(value));
  for (let bit = 0; bit < 8 * intact.length; bit++) {
    writeFileSync(
      path,
      intact.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte)),
    );
    let read: unknown;
    try {
      read = readStoredJson(path, schema);
    } catch (thrown) {
      expect(thrown).toMatchObject({ code: 'damaged' });
      continue;
    }
    expect(read).toEqual(value);
  }
});
