/**
 * Finds what earlier releases have left to do: pins that they indexed or whose results are in the
 * log, and rows of the kinds `textless` and `partial`, which they do not delete with
 * a pin. It walks each once, a page in each round.
 */

import type { CidText } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { allDerived, type DerivedRows } from '../packs/pack-reader.ts';
import { cidIn, indexerVersion, numbersIn, putRow, type Row, removeRow } from '../plan/rows.ts';
import type { RowReader } from './row-reader.ts';

export interface OutdatedPins {
  isDone(): boolean;
  /** Passes the next commands to `commit`. They come again unless it resolves with true. */
  next(commit: (commands: SimpleCommand[]) => Promise<boolean>): Promise<void>;
}

interface Page {
  readonly commands: SimpleCommand[];
  readonly next: string | null;
}

const limit = 400;
/** Few pins are queued at a time, so that new content does not wait behind them. */
export const queuedMax = 20;

export function createOutdatedPins(reader: RowReader): OutdatedPins {
  async function requests(after: string | null): Promise<Page> {
    const page = await reader.list('pin', { after, limit });
    const outdated = page.entries
      .filter(({ value }) => value.hasText && value.kept === undefined)
      .filter(({ value }) => value.indexer < indexerVersion || !value.isPacked)
      .slice(0, queuedMax);
    const cids = outdated.map(({ key }) => cidIn(key));
    const queued = await reader.rows('queue', cids);
    return {
      commands: cids.filter((_, at) => !queued[at]).map((cid) => putRow('queue', cid, {}, 0)),
      next: outdated[queuedMax - 1]?.key ?? page.next,
    };
  }

  async function removals(kind: 'textless' | 'partial', after: string | null): Promise<Page> {
    const { entries, next } = await reader.list(kind, { after, limit });
    const markers = await reader.rows(
      'pin',
      entries.map(({ key }) => cidIn(key)),
    );
    const orphans = entries.filter((_, at) => !markers[at]);
    return {
      commands: orphans.map(({ key, version }) => removeRow(kind, key, version)),
      next,
    };
  }

  const walks = [requests, removals.bind(null, 'textless'), removals.bind(null, 'partial')];
  let after: string | null = null;
  return {
    isDone: () => walks.length === 0,
    next: async (commit) => {
      const page = await walks[0]?.(after);
      if (page === undefined) return;
      if (page.commands.length > 0 && !(await commit(page.commands))) return;
      after = page.next;
      if (after === null) walks.shift();
    },
  };
}

/** The version of the files up to a cursor, which a node of an earlier release may have written. */
export async function versionUpTo(
  rows: DerivedRows,
  cid: CidText,
  cursor: string,
): Promise<number> {
  let version = indexerVersion;
  for await (const { key, value } of allDerived(rows, 'file', `${cid}/`))
    if ((numbersIn(key)[0] ?? 0) <= Number(cursor)) version = Math.min(version, value.indexer ?? 1);
  return version;
}

/** What version 3 of the extractor reads better. Version 2 took some mailboxes for plain text. */
const improvedTypes = /pdf$|officedocument|macroenabled|epub|rfc822|mbox|calendar|vcard/i;
const mailboxNames = /(^|\/)[^./]*$|\.(emlx|mbx|sbd)$/i;

/** Whether version 2 indexed the pin, and reading and embedding it again would change nothing. */
export async function isReadAlike(rows: DerivedRows, { key, value }: Row<'pin'>): Promise<boolean> {
  if (value.indexer !== 2 || !value.hasText) return false;
  for await (const { value: file } of allDerived(rows, 'file', `${cidIn(key)}/`)) {
    const mayBeMailbox = file.mediaType === 'text/plain' && mailboxNames.test(file.path);
    if (mayBeMailbox || improvedTypes.test(file.mediaType)) return false;
  }
  return true;
}
