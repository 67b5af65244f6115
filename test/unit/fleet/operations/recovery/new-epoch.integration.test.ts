/** A data folder goes over to a new epoch, and to another one's: offline, on real files. */

import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import {
  type Configuration,
  decodeConfiguration,
  encodeConfiguration,
  stateVersionKnown,
} from '#base/wire/cluster/configuration.ts';
import { makeEntry } from '#base/wire/cluster/entry.ts';
import { settingsDefault, writeName } from '#cluster/catalog/names/names.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { archiveName } from '#cluster/datadir/atomic-swap.ts';
import { type MemberFile, openDataFolder } from '#cluster/datadir/data-folder.ts';
import { openStores } from '#cluster/datadir/stores.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { openLogStore } from '#cluster/log/log-store.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { clashFile, readClashMark } from '#cluster/trust/identity-clash.ts';
import { forceNewEpoch } from '#fleet/operations/recovery/new-epoch.ts';
import { rejoinEpoch } from '#fleet/operations/recovery/rejoin.ts';
import { repair } from '#fleet/operations/recovery/repair.ts';
import { configurationOf, entriesOf, epoch } from '../../../../formats/samples.ts';
import { entriesAfter } from './later-state.ts';

const clusterId = 'c'.repeat(32);
const nextEpoch = 'f'.repeat(32);
const wallMs = Date.UTC(2026, 0, 1);
let dir = '';
let peerId = '';

const opened = (of: string) =>
  openStores({
    catalogDir: join(dir, 'catalog'),
    log: { dir: join(dir, 'log'), clusterId, epoch: of, identity: peerId },
  });

/** A voter of three with 32 entries, of which it has applied 5. */
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-epoch-'));
  ({ peerId } = await loadIdentity(dir, { create: true }));
  const stores = await opened(epoch);
  const hardState = { term: 9, vote: 'peer-b', leaseMsLongest: 700, fence: 4 };
  const job = { cutBackTo: null, installSnapshot: null };
  await stores.log.persist([{ ...job, id: 1, hardState, append: entriesOf(peerId) }]);
  await stores.catalog.apply(entriesOf(peerId).slice(0, 5));
  await stores.close();
  const member: MemberFile = {
    version: 1,
    state: 'member',
    name: 'master-1',
    clusterId,
    epoch,
    epochNumber: 3,
    parentEpoch: null,
    pastEpochs: [],
    certificate: configurationOf(peerId).members[0] ?? null,
    bootstrap: false,
  };
  await writeDurably(join(dir, 'node.json'), JSON.stringify(member));
});

afterEach(() => rmSync(dir, { recursive: true, force: true }));

function nodeFile(): MemberFile {
  const folder = openDataFolder(dir);
  folder.release();
  return folder.node() as MemberFile;
}

test('a forced epoch applies the whole log and goes on from its end, with one voter', async () => {
  const archive = await forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs });
  for (const kept of ['log', 'catalog', 'node.json'])
    expect(existsSync(join(archive, kept))).toBe(true);
  expect(nodeFile()).toMatchObject({
    epoch: nextEpoch,
    epochNumber: 4,
    parentEpoch: epoch,
    pastEpochs: [epoch],
  });
  const old = entriesOf(peerId);
  const stores = await opened(nextEpoch);
  try {
    expect(stores.catalog.appliedIndex()).toBe(old.length);
    const { hardState, snapshot, entries } = stores.log.restored;
    // Above every term that it has seen; the fence is of this epoch alone, the lease is kept.
    expect(hardState).toEqual({ term: 10, vote: peerId, leaseMsLongest: 700, fence: 0 });
    expect(snapshot).toMatchObject({ epoch: nextEpoch, index: old.length, hash: old.at(-1)?.hash });
    expect(entries).toMatchObject([{ index: old.length + 1, term: 10, kind: 'config' }]);
    const made = decodeConfiguration(entries[0]?.data ?? new Uint8Array(0));
    expect(made).toMatchObject({ voters: [peerId], outgoing: null });
    expect(made.members.map((one) => one.peerId)).toEqual([peerId, 'peer-b', 'peer-c']);
    expect(snapshot?.configuration.voters).toEqual([peerId]);
  } finally {
    await stores.close();
  }
  // Twice is another epoch, and a second archive.
  await forceNewEpoch(dir, { epoch: 'a'.repeat(32), identity: peerId, wallMs: wallMs + 1000 });
  expect(nodeFile()).toMatchObject({ epochNumber: 5, pastEpochs: [epoch, nextEpoch] });
});

test('a node may vote in a new epoch, even after an identity clash in the old one', async () => {
  const mark = JSON.stringify({ version: 1, at: 'then', address: null });
  const marked = () => readClashMark(dir) !== null;
  await writeDurably(join(dir, clashFile), mark);
  const archive = await forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs });
  expect([marked(), existsSync(join(archive, clashFile))]).toEqual([false, true]);
  await writeDurably(join(dir, clashFile), mark);
  await rejoinEpoch({ data: dir, epoch: 'a'.repeat(32), wallMs });
  expect(marked()).toBe(false);
});

test('a new epoch drops its IPNS records, since the lost entries may have had later ones', async () => {
  const cid = 'bafkreisite';
  const record = { cid, expiresAtMs: wallMs + 7 * 86_400_000, base64: '' };
  const ipns = { id: 'k51', sealedKey: 'sealed', sequence: wallMs, record };
  const commands = writeName('site', null, {
    versions: [{ cid }],
    settings: { ...settingsDefault, ipns },
  });
  const append = entriesAfter(present(entriesOf(peerId).at(-1), 'the last entry'), epoch, commands);
  const before = await opened(epoch);
  await before.log.persist([
    { hardState: null, cutBackTo: null, installSnapshot: null, id: 1, append },
  ]);
  await before.close();
  await forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs: wallMs + 5000 });
  const { catalog, close } = await opened(nextEpoch);
  const { value } = await catalog.query('names.get', { name: 'site' }).finally(close);
  expect(value?.settings.ipns).toEqual({ ...ipns, sequence: wallMs + 5000, record: null });
});

test('a new epoch deletes nothing on the word of its log, and stays paused', async () => {
  const [ending, removed] = ['bafkreiending', 'bafkreiremoved'];
  const append = entriesAfter(present(entriesOf(peerId).at(-1), 'the last entry'), epoch, [
    pinPut(ending, { expiresAtMs: wallMs - 1 }),
    pinPut(removed, {}),
    { type: 'pin.rm', cid: removed, expectedVersion: null },
    { type: 'pause.set', owner: 'ann', reason: '', expiresAtMs: null },
  ]);
  const before = await opened(epoch);
  const job = { hardState: null, cutBackTo: null, installSnapshot: null };
  await before.log.persist([{ ...job, id: 1, append }]);
  await before.close();
  await forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs });
  const { catalog, close } = await opened(nextEpoch);
  try {
    const ask: CatalogQuery = async (name, args) => (await catalog.query(name, args)).value;
    const { expiresAtMs } = (await ask('pins.get', { cid: ending })) as { expiresAtMs: number };
    expect(expiresAtMs).toBeGreaterThan(wallMs);
    // Whoever rejoins with a copy of what the lost voters had added again keeps it.
    expect(await ask('tombstones.get', { cid: removed })).toBeNull();
    expect(await ask('operations', {})).toMatchObject({ pause: { owner: 'ann' } });
  } finally {
    await close();
  }
});

test('a forced epoch that is not completed leaves the node in its old one, as it was', async () => {
  // Its last step fails: the archive of that moment is there.
  mkdirSync(join(dir, 'archive', archiveName('new-epoch', wallMs)), { recursive: true });
  const forced = forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs });
  await expect(forced).rejects.toMatchObject({ code: 'conflict' });
  expect(nodeFile().epoch).toBe(epoch);
  expect(readdirSync(dir).filter((name) => name.endsWith('.new'))).toEqual([]);
  const stores = await opened(epoch);
  expect(stores.catalog.appliedIndex()).toBe(5);
  await stores.close();
});

test('a log that lost what was applied is never repaired by a new catalog', async () => {
  const stores = await opened(epoch);
  await stores.catalog.apply(entriesOf(peerId).slice(5));
  await stores.close();
  rmSync(join(dir, 'log'), { recursive: true });
  const log = { dir: join(dir, 'log'), clusterId, epoch, identity: peerId };
  const shorter = await openLogStore(log);
  const job = { hardState: null, cutBackTo: null, installSnapshot: null };
  await shorter.persist([{ ...job, id: 1, append: entriesOf(peerId).slice(0, 20) }]);
  await shorter.close();
  const repaired = (asNewNode: boolean) => repair({ data: dir, from: null, asNewNode, wallMs });
  await expect(repaired(false)).rejects.toThrow(/ends at entry 20.* can't come back under its key/);
  expect(await repaired(true)).toMatchObject({ done: 'new-node' });
});

/** The log of this node ends with `configuration`. */
async function configured(configuration: Configuration): Promise<void> {
  const stores = await opened(epoch);
  const last = entriesOf(peerId).at(-1);
  const data = encodeConfiguration(configuration);
  const next = { epoch, term: 9, kind: 'config' as const, data };
  const entry = makeEntry({
    ...next,
    previousHash: last?.hash ?? '',
    index: (last?.index ?? 0) + 1,
  });
  const job = { hardState: null, cutBackTo: null, installSnapshot: null };
  await stores.log.persist([{ ...job, id: 1, append: [entry] }]);
  await stores.close();
}

test('a log of a later program is not recovered by an older one', async () => {
  await configured({ ...configurationOf(peerId), stateVersion: stateVersionKnown + 1 });
  const forced = forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs });
  await expect(forced).rejects.toThrow(/later version/);
  expect(nodeFile().epoch).toBe(epoch);
});

test('a node that may not lead is refused, and its catalog is unchanged', async () => {
  await configured(configurationOf('peer-d'));
  const forced = forceNewEpoch(dir, { epoch: nextEpoch, identity: peerId, wallMs });
  await expect(forced).rejects.toMatchObject({ code: 'forbidden' });
  expect(existsSync(join(dir, 'catalog.snapshot'))).toBe(false);
  const stores = await opened(epoch);
  // What no majority may ever have had is not in the catalog.
  expect(stores.catalog.appliedIndex()).toBe(5);
  await stores.close();
});

test('rejoin empties the log and never goes back', async () => {
  const { archive } = await rejoinEpoch({ data: dir, epoch: nextEpoch, wallMs });
  expect(existsSync(join(archive, 'log'))).toBe(true);
  expect(existsSync(join(archive, 'catalog'))).toBe(true);
  expect(nodeFile()).toMatchObject({ epoch: nextEpoch, epochNumber: 0, pastEpochs: [epoch] });
  const stores = await opened(nextEpoch);
  expect(stores.log.restored).toMatchObject({ snapshot: null, entries: [] });
  expect(stores.log.restored.hardState).toMatchObject({ term: 0, vote: null, fence: 0 });
  await stores.close();
  const back = rejoinEpoch({ data: dir, epoch, wallMs: wallMs + 1000 });
  await expect(back).rejects.toMatchObject({ code: 'epoch-mismatch' });
  const again = rejoinEpoch({ data: dir, epoch: nextEpoch, wallMs: wallMs + 1000 });
  await expect(again).rejects.toMatchObject({ code: 'conflict' });
});

test('an undamaged node gives up its key only with both --as-new-node and force', async () => {
  const { archive, next, ...done } = await repair({
    data: dir,
    from: null,
    wallMs,
    asNewNode: true,
    force: true,
  });
  expect(done).toMatchObject({ damage: null, done: 'new-node' });
  for (const name of ['identity.key', 'log', 'catalog', 'node.json'])
    expect([existsSync(join(dir, name)), existsSync(join(archive ?? '', name))]).toEqual([
      false,
      true,
    ]);
  expect(next).toContain(`bellwether join TOKEN --name master-1 --data ${dir}`);
});

test('a node that may be the last master gets advice on making another with its key', async () => {
  writeFileSync(join(dir, 'authority.key'), 'secret');
  const done = await repair({ data: dir, from: null, asNewNode: true, force: true, wallMs });
  const key = join(done.archive ?? '', 'authority.key');
  expect(existsSync(key)).toBe(true);
  expect(done.next).toMatch(/^if the cluster has no other master, .*, then forget master-1 /);
  expect(done.next).toContain(`copy ${key} into the data folder of a worker`);
});

test('a repair of what is whole changes nothing', async () => {
  const done = await repair({ data: dir, from: null, asNewNode: true, wallMs });
  expect(done).toMatchObject({ damage: null, done: 'nothing', archive: null });
  expect(done.next).toContain('start the agent of master-1. It keeps its key: --as-new-node is');
  expect(existsSync(join(dir, 'archive'))).toBe(false);
});

test('a repair of a node that has taken a snapshot leaves its catalog in place', async () => {
  const all = entriesOf(peerId);
  const { index, term, hash } = all.at(-1) ?? { index: 0, term: 0, hash: '' };
  const stores = await opened(epoch);
  const leader = await openCatalogStore({
    dir: join(dir, 'leader'),
    log: { startIndex: () => 0, lastIndex: () => index },
  });
  await leader.apply(all);
  const { path } = await leader.snapshot();
  await leader.close();
  await stores.catalog.install(path);
  const configuration = configurationOf(peerId);
  const meta = { clusterId, epoch, index, term, hash, configuration, configurationIndex: 1 };
  const job = { hardState: null, cutBackTo: null, append: [] };
  await stores.log.persist([{ ...job, id: 2, installSnapshot: { meta, ref: path } }]);
  await stores.close();
  const done = await repair({ data: dir, from: null, asNewNode: false, wallMs });
  expect(done).toMatchObject({ damage: null, done: 'nothing' });
  const again = await opened(epoch);
  expect(again.catalog.appliedIndex()).toBe(index);
  await again.close();
});

async function becomesNew(): Promise<string> {
  writeFileSync(join(dir, 'content'), 'blocks');
  const done = await repair({ data: dir, from: null, asNewNode: true, wallMs: wallMs + 2000 });
  expect(done).toMatchObject({ damage: null, done: 'new-node' });
  expect(existsSync(join(done.archive ?? '', 'identity.key'))).toBe(true);
  expect(['node.json', 'log', 'content'].filter((name) => existsSync(join(dir, name)))).toEqual([
    'content',
  ]);
  return done.next;
}

test('after a rejoin that lets it in nowhere the way back is that of a new node', async () => {
  await rejoinEpoch({ data: dir, epoch: nextEpoch, wallMs });
  const back = () => rejoinEpoch({ data: dir, epoch, wallMs });
  await expect(back()).rejects.toThrow('as a new node: `repair --as-new-node`');
  // Once it was let in there, it is at home: it says good-bye first.
  const member = { ...nodeFile(), epochNumber: 4 };
  const certificate = configurationOf(peerId).members[0];
  await writeDurably(join(dir, 'node.json'), JSON.stringify({ ...member, certificate }));
  await expect(back()).rejects.toThrow('`leave` where it is now, then `repair --as-new-node`');
  const home = await repair({ data: dir, from: null, asNewNode: true, wallMs });
  expect(home.done).toBe('nothing');
  // It has met the others there, and they had forgotten it.
  await writeDurably(join(dir, 'node.json'), JSON.stringify(member));
  expect(await becomesNew()).toMatch(/^forget master-1 where it is still a member, then join/);
});

test('a node that left its cluster joins one as a new node, with its blocks', async () => {
  await writeDurably(join(dir, 'node.json'), JSON.stringify({ ...nodeFile(), left: true }));
  const whole = await repair({ data: dir, from: null, asNewNode: false, wallMs });
  expect(whole.next).toContain('repeat this with --as-new-node');
  expect(await becomesNew()).toMatch(/^join with a new token/);
});

test('the id of the cluster is not taken for that of an epoch', async () => {
  const mistaken = rejoinEpoch({ data: dir, epoch: clusterId, wallMs });
  await expect(mistaken).rejects.toThrow(/is the id of the cluster/);
  expect(nodeFile()).toMatchObject({ epoch, pastEpochs: [] });
});

test('a node that comes back as a new one takes the network key of its token', async () => {
  // Rotated once: from then on this file rules over network.key, which `join` writes.
  await writeDurably(join(dir, 'network-keys.json'), '{}');
  rmSync(join(dir, 'log', 'header.a'), { force: true });
  rmSync(join(dir, 'log', 'header.b'), { force: true });
  const { archive, next } = await repair({ data: dir, from: null, asNewNode: true, wallMs });
  expect(existsSync(join(dir, 'network-keys.json'))).toBe(false);
  // Elsewhere it would be without the blocks that are kept here.
  expect(next).toContain(`bellwether join TOKEN --name master-1 --data ${dir}`);
  expect(existsSync(join(archive ?? '', 'network-keys.json'))).toBe(true);
});

test('a missing folder is reported, and not created', async () => {
  const data = join(dir, 'mistyped');
  await expect(repair({ data, from: null, asNewNode: false, wallMs })).rejects.toThrow(
    `${data} does not exist`,
  );
  await expect(rejoinEpoch({ data, epoch: nextEpoch, wallMs })).rejects.toThrow('does not exist');
  expect(existsSync(data)).toBe(false);
});
