/** Makes a snapshot's list from the catalog in its backup file, so that the two always agree. */
import { createWriteStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { pipeline } from 'node:stream/promises';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { openDatabase } from '#base/system/sqlite.ts';
import { corsRows } from '#base/wire/files/cors-rules.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { indexGet, indexList } from '#cluster/catalog/index/query-index.ts';
import { allNames, domainsOf, type NameRecord, policyOf } from '#cluster/catalog/names/names.ts';
import { copiesDefault } from '#cluster/catalog/pins/pin-request.ts';
import { type PinRecord, pinsGet, pinsList } from '#cluster/catalog/pins/query-pins.ts';
import { allPages, pageLimitMax } from '#cluster/catalog/query.ts';
import { type BackupHeader, extractBackup } from '#cluster/log/backup-file.ts';
import { readSnapshot } from '#cluster/log/snapshot-file.ts';
import { keyReportOf } from '#fleet/operations/recovery/name-keys.ts';
import { neededSeedOf, seedReportOf } from '#fleet/operations/recovery/s3-keys.ts';
import type { ListedName, ListedPin } from './snapshots.ts';

interface PinFacts {
  /** Without those of search results. */
  pins: number;
  /** The sizes of the pins, added up. */
  bytes: number;
  /** The pins that edits have made. */
  readonly states: CidText[];
}

export interface ListFacts extends Readonly<PinFacts> {
  readonly header: BackupHeader;
  readonly names: number;
  readonly keysLeftOut: readonly string[];
  readonly s3KeysLeftOut: boolean;
}

export interface ListOptions {
  readonly backupFile: string;
  readonly listFile: string;
  /** For the catalog, while it is read. */
  readonly folder: string;
  readonly only: readonly string[] | null;
}

function listedName(db: DatabaseSync, record: NameRecord): ListedName {
  const { name, versions, settings } = record;
  const [{ cid }] = versions;
  const { min, max, on } = policyOf(record, pinsGet(db, { cid }), copiesDefault);
  return {
    type: 'name',
    name,
    cid,
    versions: [...new Set(versions.map((one) => one.cid))],
    keep: settings.keep,
    keepForMs: settings.keepForMs ?? null,
    quotaBytes: settings.quotaBytes ?? null,
    hasCors: indexGet(db, corsRows.at(name)) !== null,
    ...(settings.bucketPolicy && { policy: { madePublic: settings.bucketPolicy.madePublic } }),
    public: settings.public,
    site: {
      listing: settings.listing,
      domains: domainsOf(settings),
      previousFilesMs: settings.previousFilesMs,
      follows: settings.follow?.source ?? null,
    },
    ipns: settings.ipns?.id ?? null,
    min,
    max,
    on: [...on],
  };
}

function listedPin({ name, cid, bytes, labels, min, max, on = [] }: PinRecord): ListedPin {
  return { type: 'pin', name, cid, bytes, labels, min, max, on: [...on] };
}

function namesIn(db: DatabaseSync, only: readonly string[] | null): NameRecord[] {
  const all = [...allNames(db)];
  const absent = only?.find((name) => !all.some((one) => one.name === name));
  if (absent !== undefined)
    throw new AgentError('not-found', `no name ${absent}; 'bellwether name ls' lists them`);
  return all.filter(({ name }) => only?.includes(name) ?? true);
}

async function writeList(
  db: DatabaseSync,
  names: readonly NameRecord[],
  { listFile, only }: ListOptions,
): Promise<PinFacts> {
  const versions = new Set(names.flatMap((name) => name.versions.map(({ cid }) => cid)));
  const facts: PinFacts = { pins: 0, bytes: 0, states: [] };

  function* lines(): Generator<string> {
    for (const name of names) yield `${JSON.stringify(listedName(db, name))}\n`;
    for (const page of allPages((after) => pinsList(db, { after, limit: pageLimitMax }))) {
      const pins = page.pins.filter(({ cid }) => only === null || versions.has(cid));
      for (const pin of pins) {
        facts.pins += Number(!isPackPin(pin));
        facts.bytes += pin.bytes ?? 0;
        if (pin.kind === 'state') facts.states.push(pin.cid);
      }
      yield pins.map((pin) => `${JSON.stringify(listedPin(pin))}\n`).join('');
    }
  }

  await pipeline(lines(), createWriteStream(listFile, { mode: 0o600 }));
  return facts;
}

/** Reads the catalog in the calling thread, so it is for a command and not for an agent. */
export async function listCatalog(options: ListOptions): Promise<ListFacts> {
  const { header, keys, catalogPath } = await extractBackup(options.backupFile, options.folder);
  const path = join(options.folder, 'catalog.sqlite');
  const db = openDatabase(path);
  try {
    db.exec('PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF');
    readSnapshot(catalogPath, (_, chunks) => openCatalog(db).restore(chunks));
    const names = namesIn(db, options.only);
    const sealed = Object.keys(keys?.sealed ?? {});
    const { leftOut } = keyReportOf(names, sealed);
    const neededSeed = await neededSeedOf(async (page) => indexList(db, page));
    const s3KeysLeftOut = seedReportOf(neededSeed, sealed) === 'leftOut';
    const facts = await writeList(db, names, options);
    return { header, names: names.length, ...facts, keysLeftOut: leftOut, s3KeysLeftOut };
  } finally {
    db.close();
    await Promise.all([rm(path), rm(catalogPath)]);
  }
}
