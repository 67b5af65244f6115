/** What the agent does about a kubo repo whose configuration is lost. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { mendConfig } from '#daemons/kubo/kubo-repair.ts';

const copies = {
  'config.before-bellwether-1': 'oldest',
  'config.before-bellwether-2': 'newest',
  'config.before-bellwether-3': '',
};

async function configAfter(files: Record<string, string>): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-repair-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries({ ...copies, ...files }))
    writeFileSync(join(folder, name), text);
  await mendConfig(folder);
  return readFileSync(join(folder, 'config'), 'utf8');
}

test.each([
  [{}, 'newest'],
  [{ config: '' }, 'newest'],
  [{ config: '\0\0\0' }, 'newest'],
  [{ config: '{ a typo' }, '{ a typo'],
])("in the agent's repo, %j becomes %s", async (files, expected) => {
  expect(await configAfter({ 'made-by-bellwether': '', ...files })).toBe(expected);
});

test("in an operator's repo, the copy is only named", async () => {
  await expect(configAfter({ config: '' })).rejects.toThrow(/from config.before-bellwether-2$/);
});
