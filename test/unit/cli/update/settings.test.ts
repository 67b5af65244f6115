import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { processIo } from '#cli/io.ts';
import { dataFolderOf } from '#cli/update/launcher.ts';
import { recordSettings, updateSettings } from '#cli/update/settings.ts';
import { offerOf } from '#cli/update/source.ts';

const data = mkdtempSync(join(tmpdir(), 'bellwether-update-'));
afterAll(() => rmSync(data, { recursive: true }));
const file = join(data, 'agent.yaml');
const sha256 = '1'.repeat(64);

test.each([
  ['{ git: /repository }', 'either git and ref, or file and sha256'],
  [`{ git: /repository, ref: a, file: /a, sha256: ${sha256} }`, 'either git and ref'],
  ['{ git: "--upload-pack=a:b", ref: main }', 'does not start with a hyphen'],
  ['{ git: /repository, ref: "main:refs/heads/other" }', 'a branch, a tag'],
  [`{ file: release.tgz, sha256: ${sha256} }`, 'an absolute path'],
  ['{ file: /release.tgz, sha256: abc }', '64 hex digits'],
  ['{ url: /release.tgz }', 'there are git, ref, file, sha256'],
])('the source %s is refused', (source, why) => {
  writeFileSync(file, `update: { source: ${source} }`);
  expect(() => updateSettings(data, file, {})).toThrow(why);
});

test.each(['http://', 'git://', 'git+http://'])(
  'a source at %s needs a commit id',
  async (scheme) => {
    const git = `${scheme}git.example/bellwether.git`;
    await expect(offerOf({ git, ref: 'main' })).rejects.toThrow('give a full commit id');
    expect(await offerOf({ git, ref: '1'.repeat(40) })).toMatchObject({ id: '1'.repeat(40) });
  },
);

test("the agent's file is read anew, below its variables and the command's", async () => {
  const env = { BELLWETHER_UPDATE_SOURCE_REF: 'next', BELLWETHER_UPDATE_SETTLE_MS: '1m' };
  await recordSettings(data, file, { ...processIo, env });
  writeFileSync(file, 'update: { source: { git: /repository, ref: 1.10 } }');
  expect(updateSettings(data, file, {}).source).toEqual({ git: '/repository', ref: '1.10' });
  expect(updateSettings(data, null, {})).toMatchObject({
    source: { git: '/repository', ref: 'next' },
    settleMs: 60_000,
  });
  const own = { BELLWETHER_UPDATE_SOURCE_FILE: '/a.tgz', BELLWETHER_UPDATE_SOURCE_SHA256: sha256 };
  expect(updateSettings(data, null, own).source).toEqual({ file: '/a.tgz', sha256 });
});

test('the data folder is found among flags and keys that this version does not know', async () => {
  writeFileSync(file, 'data: ~/in-file\nnewKey: 1');
  const words = ['agent', '--new-flag', '--config', file];
  expect(await dataFolderOf(['agent'], { HOME: '/h' })).toBe('/h/.bellwether');
  expect(await dataFolderOf(words, { HOME: '/h' })).toBe('/h/in-file');
  expect(await dataFolderOf(words, { BELLWETHER_DATA: '/set' })).toBe('/set');
  expect(await dataFolderOf([...words, '--data=/flag'], { BELLWETHER_DATA: '/set' })).toBe('/flag');
});
