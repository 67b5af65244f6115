/**
 * Brings OpenSearch in line with the stored results. It compares the documents of a pin with what
 * they should be, and writes only the difference, so work that is repeated writes nothing. Each
 * write has the leader's log index as its version, so a former leader cannot undo a later one's.
 */
import { setImmediate as yieldToEvents } from 'node:timers/promises';
import type { CidText, LogIndex } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { packIn } from '../plan/packs.ts';
import type { Row } from '../plan/rows.ts';
import type { StoredResults } from '../stored-results.ts';
import { type Document, documentsIn, documentsOf } from './documents.ts';
import type { Dsl, IndexApi, Write } from './index-api.ts';

/** What the agent has applied. */
export interface AppliedChanges {
  /** `cids` has every pin whose results changed above this index. */
  readonly fromIndex: LogIndex;
  readonly toIndex: LogIndex;
  readonly cids: readonly CidText[];
}

const pinsMax = 500;
const writesMax = 500;
const charactersMax = 1_000_000;

/** The packs that need not be read, since OpenSearch has all their documents, by their stamps. */
async function wholePacks(
  index: IndexApi,
  scope: Dsl,
  pins: readonly PinRecord[],
  packs: readonly (readonly Row<'pack'>[])[],
): Promise<Map<string, CidText>> {
  const lacking = new Map<string, { pack: CidText; count: number }>();
  for (const [at, pin] of pins.entries())
    for (const row of packs[at] ?? []) {
      const { stamp, count } = documentsIn(pin, row);
      lacking.set(stamp, { pack: packIn(row.key), count });
    }
  if (lacking.size > 0)
    for await (const { stamp } of index.stamps(scope)) {
      const rest = lacking.get(stamp);
      if (rest !== undefined) rest.count -= 1;
    }
  const whole = [...lacking].filter(([, { count }]) => count === 0);
  return new Map(whole.map(([stamp, { pack }]) => [stamp, pack]));
}

/** `scope` matches the documents of these pins, and any others that are to be deleted. */
async function reconcile(
  index: IndexApi,
  results: StoredResults,
  { cids, scope, version }: { cids: readonly CidText[]; scope: Dsl; version: LogIndex },
): Promise<void> {
  let writes: Write[] = [];
  let characters = 0;

  async function add(write: Write): Promise<void> {
    writes.push(write);
    characters += (write[1]?.body ?? write[1]?.vectorBase64 ?? '').length;
    if (writes.length < writesMax && characters < charactersMax) return;
    await index.write(writes, version);
    writes = [];
    characters = 0;
  }

  // The last comparison may have been interrupted after some writes.
  await index.refresh();
  const pins = cids.toSorted().flatMap((cid) => results.pin(cid) ?? []);
  const packs = await Promise.all(pins.map(({ cid }) => results.packs(cid)));
  const whole = await wholePacks(index, scope, pins, packs);
  const skipped = new Set(whole.values());
  const present = index.stamps(scope);
  let next = (await present.next()).value;

  /** While a pack cannot be read, the documents that it may replace stay. */
  async function remove({ id, stamp }: Pick<Document, 'id' | 'stamp'>): Promise<void> {
    if (!whole.has(stamp) && !results.unread.has(id.split('/', 1).join())) await add([id, null]);
  }

  for (const [at, pin] of pins.entries()) {
    const wanted = documentsOf(results, pin, { packs: packs[at] ?? [], skipped });
    for await (const { id, stamp, make } of wanted) {
      for (; next && next.id < id; next = (await present.next()).value) await remove(next);
      const old = next?.id === id ? next : null;
      if (old) next = (await present.next()).value;
      if (old?.stamp !== stamp) await add([id, make()]);
    }
  }
  for (; next; next = (await present.next()).value) await remove(next);
  await index.write(writes, version);
  await index.refresh();
}

/** Creates the index if it is missing, and applies all changes since its recorded progress. */
export async function sync(
  index: IndexApi,
  results: StoredResults,
  changes: AppliedChanges,
): Promise<void> {
  const { fromIndex, toIndex } = changes;
  const progress = await index.progress();
  if (progress === null) await index.create();
  const reached = progress ?? 0;
  if (reached >= toIndex) return;
  const batch = new Set<CidText>();

  async function flush(): Promise<void> {
    const cids = [...batch];
    batch.clear();
    if (cids.length > 0) await compare(index, results, cids, toIndex);
  }

  const sources = [results.pinsChanged(reached)];
  if (reached >= fromIndex) sources.push([[...changes.cids]]);
  else if (reached > 0) sources.push(results.resultsChanged(reached));
  for (const pages of sources)
    for (const page of pages) {
      for (const cid of page) if (batch.add(cid).size === pinsMax) await flush();
      await yieldToEvents();
    }
  await flush();
  await index.setProgress(toIndex);
}

/** Brings the documents of these pins in line. */
export const compare = (
  index: IndexApi,
  results: StoredResults,
  cids: readonly CidText[],
  version: LogIndex,
): Promise<void> => reconcile(index, results, { cids, scope: { terms: { cid: cids } }, version });

/**
 * Compares the next pins whether they have changed or not, and deletes the documents of CIDs
 * between them. Returns where to go on, or null at the end.
 */
export async function audit(
  index: IndexApi,
  results: StoredResults,
  after: CidText | null,
  version: LogIndex,
): Promise<CidText | null> {
  const { cids, next } = results.pinsAfter(after, pinsMax);
  const scope = { range: { cid: { gt: after ?? '', ...(next !== null && { lte: next }) } } };
  await reconcile(index, results, { cids, scope, version });
  return next;
}
