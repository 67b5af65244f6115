/** What a disk does to a file, and where the pages of an SQLite file are. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { createPrng, type Prng } from '#base/prng.ts';
import { testSeed } from '../seed.ts';

/** The random numbers of one case, whichever other cases run. */
export const prngFor = (what: string): Prng =>
  createPrng(
    [...what].reduce((sum, letter) => (31 * sum + letter.charCodeAt(0)) % 2 ** 31, testSeed),
  );

/** The bytes from `start` up to `end`. */
export interface Range {
  readonly start: number;
  readonly end: number;
}

/** Flips a bit, more often in a header and never in a run of zeros, where it would do nothing. */
export function flipBit(path: string, { start, end }: Range, prng: Prng): number {
  const bytes = readFileSync(path);
  const last = Math.min(bytes.length, prng.chance(0.3) ? Math.min(end, start + 32) : end);
  const all = Array.from({ length: last - start }, (_, i) => start + i);
  const used = all.filter((at) => bytes[at] !== 0 || bytes[at + 1] !== 0);
  const at = prng.pick(used.length > 0 ? used : all);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << prng.int(8)), at);
  writeFileSync(path, bytes);
  return at;
}

export function zero(path: string, { start, end }: Range): void {
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(0, start, Math.min(end, bytes.length)));
}

export interface Page extends Range {
  /** Such as `index leaf`. */
  readonly kind: string;
  /** The table or index that it belongs to. */
  readonly owner: string;
}

/** Every page of an intact SQLite file, without what its log has. */
export function pagesOf(path: string): Page[] {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-pages-'));
  try {
    const copy = join(dir, 'copy.sqlite');
    cpSync(path, copy);
    using db = new DatabaseSync(copy);
    const pragma = (name: string) => Number(db.prepare(`PRAGMA ${name}`).get()?.[name]);
    const size = pragma('page_size');
    const rows = db
      .prepare(
        `SELECT pageno, name, pagetype, ifnull(type, 'schema') AS type FROM dbstat
         LEFT JOIN sqlite_schema USING (name)`,
      )
      .all();
    const known = new Map(rows.map((row) => [Number(row.pageno), row]));
    return Array.from({ length: pragma('page_count') }, (_, i) => {
      const row = known.get(i + 1);
      const unused = i === 1 && pragma('auto_vacuum') > 0 ? 'pointer map' : 'free';
      const kind = i === 0 ? 'header' : row ? `${row.type} ${row.pagetype}` : unused;
      return { start: i * size, end: (i + 1) * size, kind, owner: `${row?.name ?? 'no table'}` };
    });
  } finally {
    rmSync(dir, { recursive: true });
  }
}
