/** Lists the top level of the one tree, with a total that counts shared bytes once. */
import type { CidText, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { QueryArgs } from '#cluster/catalog/queries.ts';
import { localRead, type PinDeps } from './api.ts';

const countMsMax: Ms = 5000;

interface Sized {
  readonly cid: CidText;
  readonly bytes: number;
}

const sumOf = (rows: Iterable<Sized>): number =>
  [...rows].reduce((sum, { bytes }) => sum + bytes, 0);

/** The bytes that these rows' sizes count more than once. Only local copies can show that. */
async function repeatedBytesOf(deps: PinDeps, rows: readonly Sized[]): Promise<number> {
  const distinct = new Map(rows.map((row) => [row.cid, row]));
  const ofSameCids = sumOf(rows) - sumOf(distinct.values());
  if (distinct.size < 2) return ofSameCids;
  const counting = deps.reads.distinctBytes([...distinct.keys()]);
  const counted = await within(countMsMax, 'counting', counting).catch((thrown: unknown) => {
    // The catalog alone gives the list, also while the store is down.
    if (asAgentError(thrown).code === 'internal') throw thrown;
    return { cids: [], bytes: 0 };
  });
  const plainBytes = sumOf(counted.cids.flatMap((cid) => distinct.get(cid) ?? []));
  // The size of an added pin leaves out the blocks of its folders.
  return ofSameCids + Math.max(0, plainBytes - counted.bytes);
}

export async function listPinTree(deps: PinDeps, query: QueryArgs<'tree.sorted'>) {
  const { value, ...fresh } = await deps.query('tree.sorted', query, localRead);
  const { largest, ...page } = value;
  const bytes = page.bytes - (await repeatedBytesOf(deps, largest));
  return { ...fresh, value: { ...page, bytes } };
}
