/** Every recorded backup with sealed keys gives them to a new cluster, for its passphrase only. */
import { copyFileSync, globSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { openStores } from '#cluster/datadir/stores.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { createVault, vaultRow } from '#cluster/trust/ca/vault.ts';
import { readNameKey } from '#content/ipns/records.ts';
import { scratchHome } from '../unit/cli/command-line.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('backup-keys-*', { cwd: folder });

test('some backup with keys is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

/** The IPNS name of the key that the CA in this folder can read for the name `site`. */
async function keyIn(data: string, made: { newClusterId: string; newEpoch: string }) {
  const { peerId: identity } = await loadIdentity(data, { create: false });
  const { newClusterId: clusterId, newEpoch: epoch } = made;
  const { catalog, close } = await openStores({
    catalogDir: join(data, 'catalog'),
    log: { dir: join(data, 'log'), clusterId, epoch, identity, mustExist: true },
  });
  try {
    await catalog.verify();
    const vault = createVault({
      authority: () => JSON.parse(readFileSync(join(data, 'authority.key'), 'utf8')).pair,
      catchUp: async () => undefined,
      read: async () => (await catalog.query('index.get', vaultRow)).value,
      propose: () => expect.unreachable(),
    });
    const { value: name } = await catalog.query('names.get', { name: 'site' });
    const secret = await vault.open(present(name?.settings.ipns, 'the key').sealedKey);
    return secret && (await readNameKey(secret)).id;
  } finally {
    await close();
  }
}

describe.each(recordings)('%s', (recording) => {
  const { passphrase, ipns } = readJson(join(folder, recording, 'keys.json')) as {
    passphrase: string;
    ipns: string;
  };

  function setUp() {
    const scratch = scratchHome();
    const file = join(scratch.home, 'cluster.backup');
    copyFileSync(join(folder, recording, 'cluster.backup'), file);
    return { ...scratch, file, data: join(scratch.home, 'data') };
  }

  test('is restored with its key, however the passphrase was saved', async () => {
    const { run, write, file, data } = setUp();
    const key = write('key', `\ufeff${passphrase.normalize('NFD')}\r\n`);
    const { out, err } = await run(['restore', file, '--data', data, '--key-file', key, '--json']);
    const made = JSON.parse(out);
    expect(made, err).toMatchObject({ ipnsKeysRestored: { included: ['site'], leftOut: [] } });
    expect(await keyIn(data, made)).toBe(ipns);
  });

  test('says how to get the key, if it is restored without the passphrase', async () => {
    const { run, file, data } = setUp();
    const { code, out, err } = await run(['restore', file, '--data', data]);
    // Only the keys of the first recording are encrypted.
    const [exit, text] =
      recording === 'backup-keys-1' ? [0, 'NOT restored.*@site'] : [6, 'is encrypted'];
    expect([code, out + err]).toEqual([exit, expect.stringMatching(`${text}.*--key-file`)]);
  });

  test('changes nothing for a wrong passphrase', async () => {
    const { run, write, file, data } = setUp();
    const key = ['--key-file', write('key', 'another phrase')];
    mkdirSync(join(data, 'archive'), { recursive: true });
    for (const words of [
      ['restore', file, '--data', data],
      ['backup', 'verify', file],
    ])
      expect(await run([...words, ...key])).toMatchObject({ code: 6, out: '' });
    expect(readdirSync(data)).toEqual(['archive']);
  });
});

test('a new passphrase must be long enough, and one given as a file name is not printed', async () => {
  const { run, write } = scratchHome();
  const backup = (key: string) => run(['backup', '~/new.backup', '--key-file', key]);
  const short = await backup(write('key', 'short\n'));
  expect(short).toMatchObject({ code: 2, err: expect.stringContaining('at least 8 bytes') });
  const mistaken = await backup('correct horse');
  expect([mistaken.code, mistaken.err.includes('horse')]).toEqual([2, false]);
});
