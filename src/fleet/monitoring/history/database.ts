/**
 * The history in SQLite. Every sample is added to one slot in each of three tiers, and finer tiers
 * are kept for a shorter time. Above the size cap, the periods are shortened: first those of the
 * other members, then this node's own. All calls block, so only the history process uses this.
 */
import type { Ms } from '#base/brand.ts';
import { openDatabase, transactionsOf } from '#base/system/sqlite.ts';
import type { HistoryQuery, Point } from '../api.ts';
import { historyMetrics, type Sample, sampleMs } from './metrics.ts';

const hourMs: Ms = 3_600_000;
/** Finest first. A tier is cut only at a slot of the next, so that the two join without a gap. */
const tiers = [
  { slotMs: sampleMs, keptMs: 6 * hourMs },
  { slotMs: 300_000, keptMs: 7 * 24 * hourMs },
  { slotMs: hourMs, keptMs: 90 * 24 * hourMs },
] as const;

/** The shares of the usual periods that are tried in turn until the history fits. */
const shares = [0.75, 0.5, 0.25, 0.1, 0.02, 0];

const schema = `
PRAGMA auto_vacuum = FULL;
PRAGMA synchronous = NORMAL;
CREATE TABLE IF NOT EXISTS series (id INTEGER PRIMARY KEY, node TEXT NOT NULL,
  metric TEXT NOT NULL, UNIQUE (node, metric)) STRICT;
CREATE TABLE IF NOT EXISTS slots (series INTEGER NOT NULL, tier INTEGER NOT NULL,
  slot INTEGER NOT NULL, total REAL NOT NULL, peak REAL NOT NULL, samples INTEGER NOT NULL,
  PRIMARY KEY (series, tier, slot)) WITHOUT ROWID, STRICT;`;

export interface HistoryDatabase {
  add(samples: readonly Sample[], nowMs: Ms): void;
  /** Returns null if nothing is known about the node. */
  points(query: HistoryQuery): Point[] | null;
  close(): void;
}

export function openHistory(file: string, bytesMax: number): HistoryDatabase {
  const db = openDatabase(file, { timeout: 5000 });
  try {
    db.exec(schema);
  } catch (thrown) {
    db.close();
    throw thrown;
  }
  const findSeries = db.prepare('SELECT id FROM series WHERE node = ? AND metric = ?');
  const findNode = db.prepare('SELECT 1 FROM series WHERE node = ?');
  const addSeries = db.prepare('INSERT INTO series (node, metric) VALUES (?, ?)');
  const addValue = db.prepare(
    `INSERT INTO slots VALUES (?1, ?2, ?3, ?4, ?4, 1)
     ON CONFLICT DO UPDATE SET total = total + ?4, peak = max(peak, ?4), samples = samples + 1`,
  );
  const cut = db.prepare(
    `DELETE FROM slots WHERE series IN (SELECT id FROM series WHERE (node = '') = ?)
     AND tier = ? AND slot < ?`,
  );
  const usedBytes = db.prepare(
    `SELECT (page_count - freelist_count) * page_size AS bytes
     FROM pragma_page_count, pragma_freelist_count, pragma_page_size`,
  );
  const firstSlot = db.prepare('SELECT min(slot) AS slot FROM slots WHERE series = ? AND tier = ?');
  const readSlots = db.prepare(
    'SELECT * FROM slots WHERE series = ? AND tier = ? AND slot >= ? AND slot < ?',
  );

  function insert(samples: readonly Sample[]): void {
    const ids = new Map<string, number>();
    const seriesOf = (node: string, metric: string): number =>
      Number(findSeries.get(node, metric)?.id ?? addSeries.run(node, metric).lastInsertRowid);
    for (const { atMs, nodes } of samples)
      for (const [node, figures] of Object.entries(nodes))
        for (const [metric, value] of Object.entries(figures)) {
          const id = ids.get(`${node} ${metric}`) ?? seriesOf(node, metric);
          ids.set(`${node} ${metric}`, id);
          for (const [tier, { slotMs }] of tiers.entries())
            addValue.run(id, tier, Math.floor(atMs / slotMs), value);
        }
  }

  /** Keeps this share of each tier's period. A share of 0 also drops slots in the future. */
  function keep(whose: 'own' | 'others', share: number, nowMs: Ms): void {
    for (const [tier, { slotMs, keptMs }] of tiers.entries()) {
      const cutMs = tiers[tier + 1]?.slotMs ?? slotMs;
      const fromMs = Math.floor((nowMs - keptMs * share) / cutMs) * cutMs;
      cut.run(Number(whose === 'own'), tier, share === 0 ? Infinity : fromMs / slotMs);
    }
  }

  function prune(nowMs: Ms): void {
    keep('own', 1, nowMs);
    keep('others', 1, nowMs);
    for (const whose of ['others', 'own'] as const)
      for (const share of shares)
        if (Number(usedBytes.get()?.bytes) > bytesMax) keep(whose, share, nowMs);
    db.exec('DELETE FROM series WHERE NOT EXISTS (SELECT 1 FROM slots WHERE series = id)');
  }

  function points({ metric, node, fromMs, toMs, stepMs }: HistoryQuery): Point[] | null {
    const series = findSeries.get(node ?? '', metric)?.id;
    if (series === undefined) return node === null || findNode.get(node) ? [] : null;
    const steps = new Map<Ms, { total: number; peak: number; samples: number }>();
    /** Finer tiers have covered the time from here on. */
    let coveredMs = Infinity;
    for (const [tier, { slotMs }] of tiers.entries()) {
      const end = Math.min(Math.floor(toMs / slotMs) + 1, Math.floor(coveredMs / slotMs));
      for (const row of readSlots.iterate(series, tier, Math.floor(fromMs / slotMs), end)) {
        const atMs = Math.max(fromMs, Math.floor((Number(row.slot) * slotMs) / stepMs) * stepMs);
        const { total = 0, peak = -Infinity, samples = 0 } = steps.get(atMs) ?? {};
        steps.set(atMs, {
          total: total + Number(row.total),
          peak: Math.max(peak, Number(row.peak)),
          samples: samples + Number(row.samples),
        });
      }
      coveredMs = Math.min(
        coveredMs,
        Number(firstSlot.get(series, tier)?.slot ?? Infinity) * slotMs,
      );
    }
    const isMean = historyMetrics.find(({ name }) => name === metric)?.aggregation === 'mean';
    return [...steps]
      .sort(([a], [b]) => a - b)
      .map(([atMs, { total, peak, samples }]) => {
        return [atMs, isMean ? Math.round((total / samples) * 100) / 100 : peak];
      });
  }

  const inTransaction = transactionsOf(db);
  return {
    add: (samples, nowMs) =>
      inTransaction(() => {
        insert(samples);
        prune(nowMs);
      }),
    points,
    close: () => db.close(),
  };
}
