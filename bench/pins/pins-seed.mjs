// Writes pins straight into the data folders of stopped agents, as if they had been added and
// copied. Every pin is one small raw block with copies on the first nodes, whose block files are
// hard links.

import { hash } from 'node:crypto';
import { copyFileSync, linkSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { createTables } from '#cluster/catalog/storage/tables.ts';
import { blockKey, cidText, rawCode } from '#content/ipld/cid-text.ts';
import { linkedMark } from '#content/stores/stored-states.ts';

export const blockBytes = 16;
const fastWrites = 'PRAGMA synchronous = OFF; PRAGMA cache_size = -500000; BEGIN';

export const catalogOf = (node) => join(node.data, 'catalog', 'catalog-1.sqlite');
const contentOf = (node, name) => join(node.data, 'content', name);

/** In CID order, which is the cheapest order to insert. */
export function blocksOf(count) {
  const blocks = Array.from({ length: count }, (_, n) => {
    const text = String(n).padStart(blockBytes, '0');
    const cid = CID.createV1(rawCode, createDigest(0x12, hash('sha256', text, 'buffer')));
    // Through a buffer, so that the strings are flat and small.
    const [name, key] = [cidText(cid), blockKey(cid)].map((one) => Buffer.from(one).toString());
    return { text, cid: name, key };
  });
  return blocks.sort((a, b) => (a.cid < b.cid ? -1 : 1));
}

function copyDatabase(from, to) {
  for (const suffix of ['-wal', '-shm']) rmSync(`${to}${suffix}`, { force: true });
  copyFileSync(from, to);
}

export function seedCatalogs(nodes, peers, blocks) {
  const opened = nodes.map((node) => {
    const db = new DatabaseSync(catalogOf(node));
    return { node, db, catalog: openCatalog(db) };
  });
  // Every node's log reaches the oldest catalog.
  opened.sort((a, b) => a.catalog.appliedIndex() - b.catalog.appliedIndex());
  const [{ node, db, catalog }, ...others] = opened;
  const tables = createTables(db);
  tables.digest.load(catalog.digest());
  const placed = { peers: JSON.stringify(peers.toSorted()), copies: peers.length, relies_on: '[]' };
  const allocation = { allocation_version: 1, allocation_term: 1, allocation_reason: 'new-pin' };
  const policy = {
    copies_min: Math.min(2, peers.length),
    copies_max: peers.length,
    labels: '{}',
    expires_at_ms: null,
  };
  const made = { version: 1, created_index: 1, created_at_ms: Date.now() };
  const row = { bytes: blockBytes, blocks: 1, ...placed, ...allocation, ...policy, ...made };
  db.exec(fastWrites);
  for (const [n, { cid }] of blocks.entries()) {
    tables.pins.insert(Object.assign(row, { cid, name: `file-${n}` }));
    for (const peer of peers) tables.allocate(peer, cid);
  }
  tables.counters.recount();
  tables.counters.flush();
  db.prepare("UPDATE meta SET value = ? WHERE key = 'digest'").run(tables.digest.text());
  tables.placements.recount();
  tables.placements.flush();
  db.exec('COMMIT');
  for (const one of opened) one.db.close();
  for (const other of others) copyDatabase(catalogOf(node), catalogOf(other.node));
}

export function seedPinTable(file, blocks) {
  const db = new DatabaseSync(file);
  db.exec(fastWrites);
  const block = db.prepare(`INSERT INTO blocks VALUES (?, ?, ${blockBytes})`);
  const pin =
    db.prepare(`INSERT INTO pins (id, cid, state, since_ms, next_try_ms, bytes_done, blocks)
    VALUES (?, ?, 'pinned', ${Date.now()}, ${linkedMark}, ${blockBytes}, 1)`);
  for (const [n, { cid, key }] of blocks.entries()) {
    block.run(n + 1, key);
    pin.run(n + 1, cid);
  }
  db.exec(`INSERT INTO nodes SELECT id * 4, 0, 1, 1 FROM pins;
    INSERT INTO links SELECT -id, 0, id * 4 FROM pins;
    COMMIT`);
  db.close();
}

function seedContent([first, ...others], blocks) {
  for (const [shard, own] of Map.groupBy(blocks, ({ key }) => key.slice(-2))) {
    const folders = [first, ...others].map((node) => join(contentOf(node, 'blocks'), shard));
    for (const folder of folders) mkdirSync(folder, { recursive: true });
    for (const { key, text } of own) {
      const [file, ...links] = folders.map((folder) => join(folder, `${key}.data`));
      writeFileSync(file, text);
      for (const link of links) linkSync(file, link);
    }
  }
  seedPinTable(contentOf(first, 'content.sqlite'), blocks);
  for (const other of others)
    for (const name of ['content.sqlite', 'generation'])
      copyDatabase(contentOf(first, name), contentOf(other, name));
}

/** The first of `nodes` get the copies; `peers` are their peer ids. */
export function seedPins(nodes, peers, count) {
  const blocks = blocksOf(count);
  seedCatalogs(nodes, peers, blocks);
  seedContent(nodes.slice(0, peers.length), blocks);
}
