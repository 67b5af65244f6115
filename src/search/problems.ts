/** Lists the files that were not read, or not wholly, and the pins that will be tried again. */
import type { CidText } from '../base/brand.ts';
import type { IndexingProblems, Problem } from './api.ts';
import { pinsShowing } from './jobs/layer-rows.ts';
import type { RowReader } from './jobs/row-reader.ts';
import { cidIn, type Values } from './plan/rows.ts';

/** `refused` are the files that the engine has not taken. */
export async function readProblems(
  reader: RowReader,
  refused: readonly Problem[],
  limit: number,
): Promise<IndexingProblems> {
  const hasLayers = (await reader.counts()).layer > 0;

  /** A file of a removed version is named by a version that still has it. */
  async function filesOf<Kind extends 'failed' | 'textless' | 'partial'>(kind: Kind) {
    const files: (Values[Kind] & { readonly cid: CidText })[] = [];
    for (const { key, value } of (await reader.list(kind, { limit })).entries) {
      const own = { cid: cidIn(key) };
      const [pin] = hasLayers ? await pinsShowing(reader, own.cid, value.path) : [own];
      if (pin !== undefined) files.push({ cid: pin.cid, ...value });
    }
    return files;
  }

  async function retriesOf(kind: 'queue' | 'embed'): Promise<Problem[]> {
    const { entries } = await reader.list(kind, { limit: 1000 });
    return entries.flatMap(({ key, value: { error } }) =>
      error === undefined ? [] : [{ cid: cidIn(key), path: '', error }],
    );
  }

  return {
    failures: [...refused, ...(await filesOf('failed'))].slice(0, limit),
    retrying: [...(await retriesOf('queue')), ...(await retriesOf('embed'))].slice(0, limit),
    filesWithoutText: await filesOf('textless'),
    filesPartlyRead: await filesOf('partial'),
  };
}
