import { DatabaseSync } from 'node:sqlite';
import { describe, expect, test } from 'vitest';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { type QueryName, queries } from '#cluster/catalog/queries.ts';
import { reportTiming } from '../../../timing.ts';
import { ask } from './ask.ts';
import { allocate, cidOf, createBench, pin, put } from './log-writer.ts';

interface Paged {
  readonly next: string | null;
}

/** All items of a paged query, asked page by page. */
function walk<T>(db: DatabaseSync, name: QueryName, args: object, pick: (page: Paged) => T[]): T[] {
  const all: T[] = [];
  let after: string | null = null;
  for (let pages = 0; pages < 1000; pages++) {
    const page = ask(db, name, { ...args, after }) as Paged;
    all.push(...pick(page));
    after = page.next;
    if (after === null) return all;
  }
  throw new Error('the pages do not end');
}

const cidsOf = (page: Paged): string[] =>
  (page as unknown as { pins: { cid: string }[] }).pins.map(({ cid }) => cid);
const bareCidsOf = (page: Paged): string[] => (page as unknown as { cids: string[] }).cids;
const keysOf = (page: Paged): string[] =>
  (page as unknown as { entries: { key: string }[] }).entries.map(({ key }) => key);

describe('pages', () => {
  test('of pins end to end, by state and by peer', () => {
    const { db, run } = createBench();
    const all = Array.from({ length: 25 }, (_, i) => cidOf(i));
    for (const [i, cid] of all.entries()) {
      run(pin(cid, 2, 3));
      const peers = ['p1', 'p2', 'p3', 'p4'].slice(0, i % 5);
      if (peers.length > 0) run(allocate(cid, peers, 0));
    }
    const copies = (cid: string) => all.indexOf(cid) % 5;
    for (const limit of [1, 7, 25, 1000]) {
      expect(walk(db, 'pins.list', { limit }, cidsOf)).toEqual(all);
      const listed = (state: string) => walk(db, 'pins.list', { limit, state }, cidsOf);
      expect(listed('below-min')).toEqual(all.filter((cid) => copies(cid) < 2));
      expect(listed('below-max')).toEqual(all.filter((cid) => copies(cid) < 3));
      expect(listed('above-max')).toEqual(all.filter((cid) => copies(cid) > 3));
      expect(walk(db, 'allocations.forPeer', { limit, peer: 'p3' }, bareCidsOf)).toEqual(
        all.filter((cid) => copies(cid) >= 3),
      );
    }
    expect(ask(db, 'stats')).toMatchObject({
      counts: { pins: 25, pins_below_min: 10, pins_below_max: 15, pins_above_max: 5 },
    });
    expect(ask(db, 'pins.getMany', { cids: [cidOf(1), cidOf(99)] })).toMatchObject({
      pins: [{ cid: cidOf(1) }, null],
    });
  });

  test('of the index end to end and below a prefix', () => {
    const { db, run } = createBench();
    const keys = ['a', 'a/', 'a/1', 'a/2', 'a/\u00fc', 'a0', 'b', '\u{1f40f}'];
    for (const key of keys) run(put(key, { key }));
    run({ ...put('a/9', {}), index: 'embeddings' });
    const listed = (prefix: string | null, limit: number) =>
      walk(db, 'index.list', { index: 'knowledge_graph', prefix, limit }, keysOf);
    for (const limit of [1, 2, 100]) {
      expect(listed(null, limit)).toEqual(keys);
      expect(listed('a/', limit)).toEqual(['a/', 'a/1', 'a/2', 'a/\u00fc']);
      expect(listed('\u{1f40f}', limit)).toEqual(['\u{1f40f}']);
      expect(listed('zz', limit)).toEqual([]);
    }
    expect(ask(db, 'index.counts')).toMatchObject({ knowledge_graph: 8, embeddings: 1 });
    const wrong = { index: 'knowledge_graph', prefix: 'a/', after: 'b' };
    expect(() => ask(db, 'index.list', wrong)).toThrow('below the prefix');
  });

  test('of large values end before they fill the memory, and go on', () => {
    const { db, run } = createBench();
    const keys = Array.from({ length: 20 }, (_, i) => `k${i + 10}`);
    for (const key of keys) run(put(key, { text: 'x'.repeat(1_000_000) }));
    const asked = { index: 'knowledge_graph', limit: 1000 };
    expect(keysOf(ask(db, 'index.list', asked) as Paged)).toEqual(keys.slice(0, 9));
    expect(walk(db, 'index.list', asked, keysOf)).toEqual(keys);
  });

  test('of tombstones in the order of removal', () => {
    const { db, run } = createBench();
    for (const n of [3, 1, 2]) run(pin(cidOf(n)));
    const commands = [3, 1, 2].map(
      (n) => ({ type: 'pin.rm', cid: cidOf(n), expectedVersion: null }) as const,
    );
    run({ type: 'batch', commands });
    const pick = (page: Paged) =>
      (page as unknown as { tombstones: { cid: string }[] }).tombstones.map(({ cid }) => cid);
    expect(walk(db, 'tombstones.list', { limit: 1 }, pick)).toEqual([1, 2, 3].map(cidOf));
    expect(walk(db, 'tombstones.list', { limit: 1, above: 5 }, pick)).toEqual([]);
  });
});

test('changed pins in the order of their last change, each once', () => {
  const { db, run } = createBench();
  for (const n of [1, 2, 3, 4, 5]) run(pin(cidOf(n)));
  const { appliedIndex: above } = ask(db, 'stats') as { appliedIndex: number };
  const changed = (from: number, limit: number): string[] =>
    walk(db, 'pins.changed', { above: from, limit }, (page) =>
      (page as unknown as { changes: { cid: string }[] }).changes.map(({ cid }) => cid),
    );
  expect(changed(above, 10)).toEqual([]);
  run(allocate(cidOf(4), ['p1'], 0));
  run({ type: 'pin.rm', cid: cidOf(2), expectedVersion: null });
  run(pin(cidOf(1), 1, 2));
  run({ type: 'batch', commands: [pin(cidOf(6)), pin(cidOf(4), 1, 1)] });
  for (const limit of [1, 2, 10]) {
    expect(changed(above, limit)).toEqual([2, 1, 4, 6].map(cidOf));
    expect(changed(0, limit)).toEqual([3, 5, 2, 1, 4, 6].map(cidOf));
  }
});

test('expired pins, oldest first', () => {
  const { db, run } = createBench();
  for (const [n, at] of [
    [1, 300],
    [2, 100],
    [3, 200],
    [4, null],
  ] as const)
    run({ ...pin(cidOf(n)), expiresAtMs: at });
  expect(ask(db, 'pins.expired', { atMs: 200 })).toMatchObject({
    pins: [{ cid: cidOf(2) }, { cid: cidOf(3) }],
  });
});

describe('reserved rows', () => {
  const keys = ['#first', '$bw', '$bw/edge/c/0', '$bw/edge/c/1', '$bw0', '$other', 'last'];
  const own = keys.filter((key) => !key.startsWith('$bw/'));
  const filled = () => {
    const bench = createBench();
    for (const key of keys) bench.run(put(key, {}));
    return bench;
  };

  test.each([1, 2, 100])('are listed only when asked for, in pages of %i', (limit) => {
    const { db } = filled();
    const listed = (more: object) =>
      walk(db, 'index.list', { index: 'knowledge_graph', limit, ...more }, keysOf);
    expect(listed({})).toEqual(own);
    expect(listed({ prefix: '$b' })).toEqual(['$bw', '$bw0']);
    expect(listed({ derived: true })).toEqual(keys);
    expect(listed({ prefix: '$bw/' })).toEqual(['$bw/edge/c/0', '$bw/edge/c/1']);
  });

  test('are counted apart, also if an earlier release applied them', () => {
    const { db } = filled();
    const counts = () => [ask(db, 'index.counts'), ask(db, 'indexing.counts')];
    expect(counts()).toMatchObject([{ knowledge_graph: 5 }, { edge: 2, file: 0 }]);
    db.exec(`DELETE FROM counters WHERE name LIKE 'reserved.%' OR name LIKE 'indexing.%';
      DELETE FROM meta WHERE key = 'counted-3'`);
    const { log } = createBench();
    openCatalog(db).apply([{ ...log.raw('empty', new Uint8Array()), index: keys.length + 2 }]);
    expect(counts()).toMatchObject([{ knowledge_graph: 5 }, { edge: 2 }]);
  });
});

test('wrong arguments are refused by name', () => {
  const { db } = createBench();
  for (const [name, args] of [
    ['pins.list', { limit: 0 }],
    ['pins.list', { limit: 1001 }],
    ['pins.get', {}],
    ['index.get', { index: 'nonsense', key: 'a' }],
    ['allocations.forPeer', { peer: 5 }],
  ] as const)
    expect(() => ask(db, name, args)).toThrow(expect.objectContaining({ code: 'bad-request' }));
});

/** Runs every query on a connection that notes the statements, then explains each of them. */
test('no page reads a whole table', () => {
  const { db, run } = createBench();
  run(pin(cidOf(1)));
  const statements = new Set<string>();
  const prepare = db.prepare.bind(db);
  const noting = new Proxy(db, {
    get: (target, property) => {
      if (property === 'function') return db.function.bind(db);
      if (property !== 'prepare') return Reflect.get(target, property, target);
      return (sql: string) => {
        statements.add(sql);
        return prepare(sql);
      };
    },
  });
  const args: Record<string, object[]> = {
    'pins.list': ['all', 'below-min', 'below-max', 'above-max'].map((state) => ({ state })),
    'pins.get': [{ cid: cidOf(1) }],
    'pins.getMany': [{ cids: [cidOf(1)] }],
    'pins.expired': [{ atMs: 1 }],
    'addedNames.others': [{ cids: ['c'] }],
    'pins.changed': [{ above: 1 }, { above: 1, after: `2 ${cidOf(1)}` }],
    'allocations.forPeer': [{ peer: 'p' }],
    'tombstones.get': [{ cid: cidOf(1) }],
    'clusterPins.get': [{ cids: [cidOf(1)] }],
    'clusterPins.list': [{ after: cidOf(1), limit: 1 }],
    'index.get': [{ index: 'embeddings', key: 'a' }],
    'index.list': [{ index: 'embeddings' }, { index: 'embeddings', after: 'a' }],
    'index.keys': [{ index: 'embeddings', prefix: '$bw/vector/' }],
    'index.getMany': [{ index: 'embeddings', keys: ['a'] }],
    'holds.get': [{ cids: [cidOf(1)] }],
    'names.find': [{ id: 'example.org' }],
    'names.domainRows': [{ domains: ['example.org'] }],
    'pins.fetchPermit': [{ cid: cidOf(1) }],
    'public.has': [{ cid: cidOf(1) }],
    'public.byCid': [{ cid: cidOf(1) }],
    'public.siteByCid': [{ cid: cidOf(1) }],
    'public.among': [{ cids: [cidOf(1)] }],
    'names.get': [{ name: 'site' }],
    'edits.base': [{ name: 'site', tickets: [{ id: 't', since: 1 }], keys: ['k'], tokens: ['t'] }],
    'edits.rows': [{ name: 'site', cid: cidOf(1) }],
    'leases.facts': [{ peer: 'p', cids: [cidOf(1)], names: ['site'] }],
    'names.searched': [{ name: 'site' }],
    'names.heads': [{ names: ['site'] }],
    'names.busy': [{ afterIndex: 1, afterMs: 1, also: ['site'] }],
    'names.successions': [{ states: [{ name: 'site', cid: cidOf(1), index: 1 }] }],
    'names.stranded': [{}, { name: 'site' }],
    'names.heldBack': [{ wallMs: 1 }],
    'names.due': [{ wallMs: 1 }],
    'names.indexing': [{ cids: [cidOf(1)] }],
    'idempotency.has': [{ key: 'k' }],
    'pins.unindexed': [{ cids: [cidOf(1)] }],
    'public.unmarks': [{ cids: [cidOf(1)] }],
    'suspended.list': [{ wallMs: 1 }],
    'backups.held': [{ cids: [cidOf(1)] }],
    'uploads.partBytes': [{ name: 'site' }],
    'uploads.ended': [{ beforeMs: 1 }],
    'ballots.get': [{ term: 1 }],
    'ballots.winners': [{ limit: 1 }],
    'tokens.refusal': [{ id: 'a', hash: 'b', peer: 'p', atMs: 1 }],
    'allocations.count': [{ peer: 'p' }],
    'allocations.pick': [{ peer: 'p', after: '', skip: 1 }],
    'pins.changedWhole': [{ above: 1 }],
    'pins.changedHeads': [{ above: 1 }],
    'clusterPins.changed': [{ above: 1, after: null }],
    'pins.changedCount': [{ above: 1 }],
    // It scans by design, as query-files.ts explains.
    'pins.sorted': [],
    'tree.sorted': [],
    'pins.byLabel': [],
    // It sorts the eight newest pins of a name.
    'pins.predecessors': [],
    'placements.survey': [{ nodeStates: [] }],
    'placements.outlook': [{ down: [], running: [], holders: [], takers: [] }],
    'placements.unsettled': [{ nodeStates: [] }],
    'placements.ofPeer': [{ peer: 'p', except: [] }],
    'placements.absent': [{ members: [] }],
    'placements.bound': [{ peer: 'p', others: [] }],
    'placements.movable': [{ levels: [], bytesMin: 0 }],
  };
  for (const [name, query] of Object.entries(queries))
    for (const one of args[name] ?? [{}]) query(noting, one as never);
  expect(statements.size).toBeGreaterThan(12);
  const small =
    /\b(members|placement_counts|counters|meta|ballots|takeovers|tokens|revocations|certificates|drains|pauses|network_keys|statements|federation|federation_peers)\b/;
  for (const sql of statements) {
    const steps = prepare(`EXPLAIN QUERY PLAN ${sql}`).all();
    for (const { detail } of steps) {
      const step = String(detail);
      if (small.test(step) || step.includes('CO-ROUTINE')) continue;
      // A partial index is scanned in the order of the page, after its cursor.
      expect(step, sql).not.toMatch(/^SCAN|TEMP B-TREE/);
    }
  }
});

test.each([
  ['copies < copies_min', 'pins_below_min'],
  ['copies < copies_max', 'pins_below_max'],
  ['copies > copies_max', 'pins_above_max'],
])('pins with %s have an index of their own', (condition, index) => {
  const { db } = createBench();
  const sql = `SELECT * FROM pins WHERE cid > ? AND ${condition} ORDER BY cid LIMIT ?`;
  const [step] = db.prepare(`EXPLAIN QUERY PLAN ${sql}`).all();
  expect(step?.detail).toContain(`INDEX ${index}`);
});

test('with many pins, a page and the totals cost no more than the page', () => {
  const db = new DatabaseSync(':memory:');
  const catalog = openCatalog(db);
  db.exec(`INSERT INTO pins
    WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 199999)
    SELECT printf('bafkrei%08d', i), '', 1, 1, 2, 3, '{}', NULL, 1, 1, 0,
      CASE WHEN i % 1000 = 0 THEN '["p1"]' ELSE '["p1","p2","p3"]' END,
      CASE WHEN i % 1000 = 0 THEN 1 ELSE 3 END, 1, '[]', 1, '' FROM n`);
  const tookMs = Array.from({ length: 100 }, (_, i) => {
    const started = performance.now();
    ask(db, 'pins.list', { after: `bafkrei${String(i * 1999).padStart(8, '0')}`, limit: 100 });
    ask(db, 'pins.list', { state: 'below-min', after: 'bafkrei00100000', limit: 100 });
    ask(db, 'stats');
    return performance.now() - started;
  });
  // The median: whoever else works on this machine makes some of them slow.
  const medianMs = tookMs.sort((a, b) => a - b)[50] ?? Number.POSITIVE_INFINITY;
  reportTiming('catalog: two pages and the totals of 200,000 pins, median', medianMs);
  const page = ask(db, 'pins.list', { after: 'bafkrei00100000', limit: 100 });
  expect(page).toHaveProperty('pins.length', 100);
  expect(catalog.appliedIndex()).toBe(0);
});
