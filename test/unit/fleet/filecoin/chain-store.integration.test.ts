/** The replacement of a chain store, interrupted before each of its changes to the disk. */
import {
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import * as store from '#daemons/lotus/chain-store.ts';

const disk = vi.hoisted(() => ({ changesLeft: Infinity }));
vi.mock('node:fs/promises', async (original) => {
  const real = await original<Record<string, (...args: unknown[]) => unknown>>();
  const failing = ['rename', 'rm', 'rmdir', 'cp', 'mkdir'].map((name) => [
    name,
    async (...args: unknown[]) => {
      if (disk.changesLeft-- === 0) throw new Error('killed');
      return real[name]?.(...args);
    },
  ]);
  return { ...real, ...Object.fromEntries(failing) };
});

const repo = mkdtempSync(join(tmpdir(), 'bellwether-chain-store-'));
afterAll(() => rmSync(repo, { recursive: true }));

const note = { startedAt: '', source: '', snapshot: '', height: 1, discardsOld: false };
const filesOf = (age: string) => ({
  'keystore/wallet.dat': 'secret',
  'datastore/metadata/LOG.dat': 'vouchers',
  'datastore/metadata/CURRENT.dat': age,
  'datastore/chain/MANIFEST.dat': age,
  [`datastore/chain/MANIFEST-${age}.dat`]: age,
  [`datastore/splitstore/hot.badger/${age}.dat`]: age,
});

function write(files: readonly [string, string][]): void {
  for (const [name, text] of files) {
    mkdirSync(dirname(join(repo, name)), { recursive: true });
    writeFileSync(join(repo, name), text);
  }
}

function filesNow(): object {
  const names = globSync('**/*.{dat,json}', { cwd: repo });
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(repo, name), 'utf8')]));
}

async function startLotus(): Promise<void> {
  await store.prepareStore(repo);
  if (store.readRenewalNote(repo)?.stage === 'import')
    write(Object.entries(filesOf('new')).filter(([, text]) => text === 'new'));
  await store.noteImported(repo);
}

const succeed = () => startLotus().then(() => store.keepNewStore(repo));
const giveUp = () => store.returnToOldStore(repo).then(startLotus);
const fail = () => startLotus().then(giveUp);

async function begin(discardsOld: boolean): Promise<void> {
  disk.changesLeft = Infinity;
  rmSync(repo, { recursive: true });
  write(Object.entries(filesOf('old')));
  await store.beginReplacing(repo, { ...note, discardsOld });
}

test.for([
  { title: 'a success', first: succeed, next: succeed, discards: false, ends: 'new' },
  { title: 'a discard', first: succeed, next: succeed, discards: true, ends: 'new' },
  { title: 'a failure', first: fail, next: fail, discards: false, ends: 'old' },
  { title: 'a cancellation', first: fail, next: giveUp, discards: false, ends: 'old' },
  { title: 'a failed discard', first: fail, next: fail, discards: true, ends: 'new' },
])('$title ends with exactly the $ends store', async ({ first, next, discards, ends }) => {
  let changes = 0;
  do {
    await begin(discards);
    disk.changesLeft = changes++;
    await first().catch(next);
    expect(filesNow(), `killed before change ${changes}`).toEqual(filesOf(ends));
  } while (disk.changesLeft < 0);
  expect(changes).toBeGreaterThan(5);
});

test('an old store whose note is lost is never overwritten', async () => {
  await begin(false);
  await startLotus();
  rmSync(join(repo, 'bellwether-renewal.json'));
  await expect(store.beginReplacing(repo, note)).rejects.toThrow('left from an earlier renewal');
});

test("a store's size counts each file once, and nothing that a link leads out to", async () => {
  disk.changesLeft = Infinity;
  rmSync(repo, { recursive: true });
  const megabyte = 'x'.repeat(1e6);
  write([
    ['datastore/splitstore/hot.badger.1/000001.sst', megabyte],
    ['elsewhere/000002.sst', megabyte],
  ]);
  symlinkSync('hot.badger.1', join(repo, 'datastore/splitstore/hot.badger'));
  symlinkSync(join(repo, 'elsewhere'), join(repo, 'datastore/splitstore/markset.badger'));
  expect((await store.storeBytesOf(repo)) / 1e6).toBeCloseTo(1, 1);
});
