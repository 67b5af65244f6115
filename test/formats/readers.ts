/**
 * Reads recorded formats with the program as it is now and says what it found, as plain JSON that
 * can be compared with what the recording program found.
 */

import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeMessage } from '#base/wire/cluster/consensus-message.ts';
import { decodeGossip, decodeSignedRecord } from '#base/wire/cluster/gossip.ts';
import {
  decodeNodeMessage,
  helloSchema,
  orderSchema,
  reportSchema,
} from '#base/wire/cluster/node-message.ts';
import { decodeCall } from '#base/wire/encoding/frame.ts';
import type { QueryArgs } from '#cluster/catalog/queries.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { openStores } from '#cluster/datadir/stores.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { openEventStore } from '#cluster/log/event-store.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { verifyBackup } from '#fleet/operations/recovery/restore.ts';
import { installCatalog } from '#fleet/operations/recovery/seed-log.ts';
import type { Sample } from './samples.ts';

const decoders: Record<Sample['decoder'], (bytes: Uint8Array) => unknown> = {
  message: decodeMessage,
  hello: (bytes) => decodeNodeMessage('hello', helloSchema, bytes),
  report: (bytes) => decodeNodeMessage('report', reportSchema, bytes),
  order: (bytes) => decodeNodeMessage('order', orderSchema, bytes),
  call: decodeCall,
  gossip: (bytes) => decodeGossip('members', bytes),
  record: (bytes) => decodeSignedRecord(bytes).record,
};

/** Bytes become hex, so that the whole is plain JSON. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (Array.isArray(value)) return value.map(plain);
  if (value === null || typeof value !== 'object') return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plain(item)]));
}

export const read = ({ decoder, bytes }: Pick<Sample, 'decoder' | 'bytes'>): unknown =>
  plain(decoders[decoder](bytes));

/** What a recorded data folder holds, read from a copy. */
export async function readFolder(recorded: string): Promise<unknown> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-formats-'));
  try {
    cpSync(recorded, dir, { recursive: true });
    const { folder, node, peerId, stores } = await openRecordedStores(dir);
    const events = await openEventStore({ dir: folder.eventsDir });
    try {
      await stores.catalog.verify();
      const { hardState, snapshot, entries } = stores.log.restored;
      const entry = { index: 'knowledge_graph', key: 'a' };
      return plain({
        node,
        peerId,
        notes: stores.log.report.notes,
        hardState,
        snapshot,
        entries,
        lastIndex: stores.log.lastIndex(),
        appliedIndex: stores.catalog.appliedIndex(),
        digest: await stores.catalog.digest(),
        entry: (await stores.catalog.query('index.get', entry as QueryArgs<'index.get'>)).value,
        events: await events.list(0, 100),
        eventNotes: events.notes,
      });
    } finally {
      await events.close();
      await stores.close();
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Opens the stores of an unpacked data folder. The caller closes them. */
export async function openRecordedStores(dir: string) {
  const folder = openDataFolder(dir);
  const node = folder.node();
  folder.release();
  if (node?.state !== 'member') throw new Error(`${dir} belongs to no member`);
  const { peerId } = await loadIdentity(dir, { create: false });
  const { clusterId, epoch } = node;
  const stores = await openStores({
    catalogDir: folder.catalogDir,
    log: { dir: folder.logDir, clusterId, epoch, identity: peerId, mustExist: true },
  });
  return { folder, node, peerId, stores };
}

/** What a recorded snapshot of the catalog holds. */
export async function readSnapshotFile(path: string): Promise<unknown> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-formats-'));
  try {
    const info = await installCatalog(join(dir, 'catalog'), path);
    const log = { startIndex: () => info.index, lastIndex: () => info.index };
    const catalog = await openCatalogStore({ dir: join(dir, 'catalog'), log });
    const roots = await catalog.query('public.list', {}).finally(() => catalog.close());
    return { ...info, publicRoots: roots.value };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

export async function readBackup(path: string): Promise<unknown> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-formats-'));
  try {
    const copy = join(dir, 'cluster.backup');
    cpSync(path, copy);
    return await verifyBackup(copy);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

export const readJson = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'));
