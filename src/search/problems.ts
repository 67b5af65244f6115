/** Lists the files that were not read, or not wholly, and the pins that will be tried again. */
import type { CidText } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { IndexingProblems, Problem } from './api.ts';
import { pinsShowing } from './jobs/layer-rows.ts';
import type { RowReader } from './jobs/row-reader.ts';
import { cidIn, type Values } from './plan/rows.ts';

/** For each list, with the rows of earlier versions that it passes over. */
const rowsReadMax = 10_000;

type Place = Pick<Problem, 'cid' | 'inName'>;

/** `refused` are the files that the engine has not taken. */
export async function readProblems(
  reader: RowReader,
  refused: readonly Problem[],
  limit: number,
): Promise<IndexingProblems> {
  const hasLayers = (await reader.counts()).layer > 0;
  const { names, folded } = await reader.query('tree.searched', {});
  const earlier = new Set(folded);
  const placeOf = (cid: CidText): Place => ({ cid, ...(names[cid] && { inName: names[cid] }) });

  /** A file of an earlier version is listed only if a current one still has it. */
  async function shownIn(cid: CidText, path: string): Promise<CidText | undefined> {
    if (hasLayers) return (await pinsShowing(reader, cid, path, earlier))[0]?.cid;
    return earlier.has(cid) ? undefined : cid;
  }

  async function filesOf<Kind extends 'failed' | 'textless' | 'partial'>(kind: Kind) {
    const files: (Values[Kind] & Place)[] = [];
    let read = 0;
    const pages = pagesOf((after: string | null) => reader.list(kind, { after, limit: 1000 }));
    for await (const { entries } of pages) {
      for (const { key, value } of entries) {
        const cid = await shownIn(cidIn(key), value.path);
        if (cid !== undefined) files.push({ ...placeOf(cid), ...value });
        read += 1;
        if (files.length === limit || read === rowsReadMax) return files;
      }
    }
    return files;
  }

  async function retriesOf(kind: 'queue' | 'embed'): Promise<Problem[]> {
    const { entries } = await reader.list(kind, { limit: 1000 });
    return entries.flatMap(({ key, value: { error } }) =>
      error === undefined ? [] : [{ ...placeOf(cidIn(key)), path: '', error }],
    );
  }

  return {
    failures: [...refused, ...(await filesOf('failed'))].slice(0, limit),
    retrying: [...(await retriesOf('queue')), ...(await retriesOf('embed'))].slice(0, limit),
    filesWithoutText: await filesOf('textless'),
    filesPartlyRead: await filesOf('partial'),
  };
}
