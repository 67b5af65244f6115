/** What the conformance suite needs of an engine, and the real catalog file that it follows. */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { onTestFinished } from 'vitest';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import {
  type Command,
  type CommandResult,
  decodeResult,
  type SimpleCommand,
} from '#base/wire/cluster/command.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { queries } from '#cluster/catalog/queries.ts';
import type { FileQuery, VectorQuery } from '#search/api.ts';
import type { FileQueries } from '#search/file-engine.ts';
import type { Meaning } from '#search/find-files.ts';
import { createRowReader } from '#search/jobs/row-reader.ts';
import { encodePack } from '#search/packs/format.ts';
import { divide, type PackedRow, packedKindOf, packNameOf, summaryOf } from '#search/plan/packs.ts';
import { cidIn, idOf, putRow, removeRow } from '#search/plan/rows.ts';
import { bytesOfVector } from '#search/plan/vectors.ts';
import { createLogWriter, pin, sessionA } from '../unit/cluster/catalog/log-writer.ts';

/** Stands in for the content engine. */
export function createMemoryPacks() {
  const stored = new Map<string, Uint8Array>();
  /** Packs that cannot be read for now. */
  const away = new Set<string>();
  const reads: string[] = [];

  async function store(rows: readonly PackedRow[]): Promise<string> {
    const bytes = await encodePack(rows.map(({ key, value }) => ({ key, value })));
    const cid = `bafk${hash('sha256', bytes).slice(0, 20)}`;
    stored.set(cid, bytes);
    return cid;
  }

  return {
    stored,
    away,
    reads,
    store,
    read: async (cid: string): Promise<Uint8Array> => {
      reads.push(cid);
      const bytes = away.has(cid) ? undefined : stored.get(cid);
      if (bytes === undefined) throw new AgentError('unavailable', `no node has ${cid}`);
      return bytes;
    },
    /** The same commands with the derived rows in packs, as a job commits them. */
    packed: async (commands: readonly SimpleCommand[]): Promise<SimpleCommand[]> => {
      const rows = commands.flatMap((command) =>
        command.type === 'index.put' && packedKindOf(command.key) !== null ? [command] : [],
      );
      const rest = commands.filter((command) => !rows.includes(command as never));
      for (const [source, own] of Map.groupBy(rows, ({ key }) => cidIn(key)))
        for (const some of divide(own)) {
          const cid = await store(some);
          rest.push(named(cid, packNameOf(source)));
          rest.push(putRow('pack', `${source}/${cid}`, summaryOf(some)));
        }
      return rest;
    },
  };
}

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
  const reader = createRowReader({
    query: async (name, args) => ({
      value: queries[name](db, args),
      appliedIndex: catalog.appliedIndex(),
    }),
    appliedIndex: catalog.appliedIndex,
  });
  const propose = async (command: Command): Promise<CommandResult> =>
    decodeResult(present(catalog.apply([log.command(command)])[0], 'a result').result);
  return { dir, catalogPath, db, catalog, apply, reader, propose, packs: createMemoryPacks() };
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

/** The same engine with its results in packs. A write that changes a pin's rows replaces its packs. */
export const inPacks =
  (setUp: () => ReturnType<SetUp> & Pick<ReturnType<typeof createCatalogFile>, 'packs'>): SetUp =>
  () => {
    const engine = setUp();
    const rows = new Map<string, SimpleCommand>();
    const keyIn = (command: SimpleCommand): string => ('key' in command ? String(command.key) : '');
    let packKeys: string[] = [];

    async function write(...commands: SimpleCommand[]): Promise<void> {
      const derived = commands.filter((command) => packedKindOf(keyIn(command)) !== null);
      for (const command of derived)
        if (command.type === 'index.put') rows.set(command.key, command);
        else rows.delete(keyIn(command));
      const sources = new Set(derived.map((command) => cidIn(keyIn(command))));
      const isChanged = (key: string): boolean => sources.has(cidIn(key));
      const packed = await engine.packs.packed(
        [...rows.values()].filter((row) => isChanged(keyIn(row))),
      );
      const removals = packKeys.filter(isChanged).map((key) => removeRow('pack', key));
      packKeys = [
        ...packKeys.filter((key) => !isChanged(key)),
        ...packed.map(keyIn).filter(Boolean),
      ];
      const others = commands.filter((command) => !derived.includes(command));
      await engine.write(...others, ...removals, ...packed);
    }

    return { ...engine, write };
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
    vectorBase64: bytesOfVector(Float32Array.from(numbers)).toString('base64'),
  });
