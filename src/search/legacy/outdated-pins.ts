/**
 * Finds what earlier releases have left to do: pins that they indexed or whose results are in the
 * log for their sake, and rows of the kind `textless`, which they do not delete with a pin. It
 * walks both once, a page in each round.
 */

import type { CidText } from '../../base/brand.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { rowsBelow } from '../jobs/file-rows.ts';
import type { RowReader } from '../jobs/row-reader.ts';
import { cidIn, idOf, indexerVersion, keyOf, putRow, removeRow } from '../plan/rows.ts';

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
/** So few pins are queued at a time that new content does not wait behind them. */
export const queuedMax = 20;

/** `packs`: results are stored in packs by now. */
export function createOutdatedPins(reader: RowReader, packs: boolean): OutdatedPins {
  async function requests(after: string | null): Promise<Page> {
    const page = await reader.list('pin', { after, limit });
    const outdated = page.entries
      .filter(({ value }) => value.hasText)
      .filter(({ value }) => value.indexer < indexerVersion || (packs && !value.isPacked))
      .slice(0, queuedMax);
    const cids = outdated.map(({ key }) => cidIn(key));
    const queued = await reader.rows('queue', cids);
    return {
      commands: cids.filter((_, at) => !queued[at]).map((cid) => putRow('queue', cid, {}, 0)),
      next: outdated[queuedMax - 1]?.key ?? page.next,
    };
  }

  async function removals(after: string | null): Promise<Page> {
    const { entries, next } = await reader.list('textless', { after, limit });
    const markers = await reader.rows(
      'pin',
      entries.map(({ key }) => cidIn(key)),
    );
    const orphans = entries.filter((_, at) => !markers[at]);
    return {
      commands: orphans.map(({ key, version }) => removeRow('textless', key, version)),
      next,
    };
  }

  const walks = [requests, removals];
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
  reader: RowReader,
  cid: CidText,
  cursor: string,
): Promise<number> {
  const last = keyOf('file', idOf(cid, Number(cursor)));
  const files = await rowsBelow(reader, 'file', `${cid}/`);
  return files.some(({ key, value }) => key <= last && value.indexer === undefined)
    ? 1
    : indexerVersion;
}
