/** What the conformance suite needs of an engine, and the real catalog file that it follows. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { onTestFinished } from 'vitest';
import { openCatalog } from '../../src/catalog/catalog.ts';
import type { FileQuery, VectorQuery } from '../../src/search/api.ts';
import type { FileQueries } from '../../src/search/file-engine.ts';
import type { Meaning } from '../../src/search/find-files.ts';
import { idOf, putRow } from '../../src/search/plan/rows.ts';
import { bytesOf } from '../../src/search/plan/vectors.ts';
import type { SimpleCommand } from '../../src/wire/command.ts';
import { createLogWriter, pin, sessionA } from '../unit/catalog/log-writer.ts';

export function createCatalogFile() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-search-'));
  const catalogPath = join(dir, 'catalog.sqlite');
  const db = new DatabaseSync(catalogPath);
  db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  const catalog = openCatalog(db);
  const log = createLogWriter();
  catalog.apply([log.open(sessionA)]);
  onTestFinished(() => {
    db.close();
    rmSync(dir, { recursive: true });
  });
  const apply = (commands: SimpleCommand[]): void => {
    for (let at = 0; at < commands.length; at += 1000)
      catalog.apply([log.command({ type: 'batch', commands: commands.slice(at, at + 1000) })]);
  };
  return { dir, catalogPath, catalog, apply };
}

/** The queries, with defaults for what a test leaves out. */
export const withDefaults = (engine: FileQueries) => ({
  files: (words: string, more: Partial<FileQuery> = {}, meaning: Meaning | null = null) =>
    engine.files({ words, mode: 'hybrid', limit: 10, labels: [], ...more }, meaning),
  text: (cid: string, path: string, offset = 0, length = 1000) =>
    engine.text({ cid, path, offset, length }),
  nearest: (vector: number[], more: Partial<VectorQuery> = {}) =>
    engine.vectors({ vector, limit: 10, exact: false, filter: {}, ...more }),
});

/** Makes an empty index that ends with the test. */
export type SetUp = () => ReturnType<typeof withDefaults> & {
  /** Applies the commands, and has the engine catch up. */
  write(...commands: SimpleCommand[]): Promise<void>;
  /** Applies the commands without the engine. */
  apply(commands: SimpleCommand[]): void;
};

export const named = (cid: string, name: string, labels = {}): SimpleCommand => ({
  ...pin(cid),
  name,
  labels,
});

export const file = (
  cid: string,
  number: number,
  path: string,
  mediaType: string,
  ...bodies: string[]
): SimpleCommand[] => [
  putRow('file', idOf(cid, number), { path, mediaType, bytes: 1 }),
  ...bodies.map((body, at) => putRow('text', idOf(cid, number, at), { path, mediaType, body })),
];

/** The vector of a file's first section, from its fifth character. */
export const chunk = (
  cid: string,
  number: number,
  path: string,
  model: string,
  numbers: number[],
): SimpleCommand =>
  putRow('vector', idOf(cid, number, 0, 0), {
    path,
    mediaType: 'text/plain',
    collection: `$bw/${model}`,
    start: 4,
    vectorBase64: bytesOf(Float32Array.from(numbers)).toString('base64'),
  });
