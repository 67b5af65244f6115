/**
 * Reads the parts of the status page that come from the catalog. The page must also answer when
 * the catalog does not, as after a failed commit or on a disk that hangs. It then shows what was
 * last read, with a warning.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { asAgentError, type ErrorCode, errorText } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { Warning } from '#cluster/config/warnings.ts';
import type { CatalogStore } from '#cluster/log/api.ts';
import { type Lock, readLocks, shownLock } from '../locks/rows.ts';
import type { StatusPage } from './status-document.ts';

/** The counts of the index on the status page may be this old. */
const countsMsMax: Ms = 250;
const readMsMax: Ms = 3000;
/** The errors of a catalog that hangs or has failed. An agent that starts or stops has others. */
const faults: ReadonlySet<ErrorCode> = new Set(['timeout', 'disk-full', 'damaged', 'internal']);

export interface StoredFactsDeps {
  readonly catalog: Pick<CatalogStore, 'appliedIndex' | 'query'>;
  readonly monoMs: () => Ms;
  readonly indexing: () => Promise<StatusPage['indexing']>;
  /** Refreshes the pause and the drains, which their owner keeps. */
  readonly readMaintenance: () => Promise<unknown> | undefined;
}

export interface StoredFacts {
  readonly index: Readonly<Record<string, number>>;
  readonly indexing: StatusPage['indexing'];
  readonly locks: Lock[];
  readonly warnings: readonly Warning[];
}

const neverRead: StoredFacts = {
  index: {},
  indexing: {
    pending: 0,
    indexed: 0,
    failed: 0,
    withoutText: 0,
    partlyRead: 0,
    waiting: "this node's catalog can't be read",
    embedder: { name: null, state: 'idle', detail: null },
  },
  locks: [],
  warnings: [],
};

const unreadable = (thrown: unknown): Warning => ({
  code: 'catalog-unreadable',
  detail:
    `this node's catalog can't be read (${errorText(thrown)}), so the locks, the pause and the ` +
    'counts of the index may be outdated or missing',
  remedy: "ask another node, and check this machine's disk",
});

export function createStoredFacts(deps: StoredFactsDeps): () => Promise<StoredFacts> {
  const { catalog } = deps;
  let last = neverRead;
  let counts = neverRead.index;
  let countsAtMs: Ms = Number.NEGATIVE_INFINITY;
  let countsIndex: LogIndex | null = null;
  let locks: { readonly index: LogIndex; readonly shown: Lock[] } | null = null;
  /** Set while a read is overdue. Further reads would only queue up behind it. */
  let overdue: Warning | null = null;

  async function indexCounts(): Promise<StoredFacts['index']> {
    const nowMs = deps.monoMs();
    if (catalog.appliedIndex() !== countsIndex && nowMs - countsAtMs > countsMsMax) {
      countsAtMs = nowMs;
      const answer = await catalog.query('index.counts', {});
      counts = answer.value as typeof counts;
      countsIndex = answer.appliedIndex;
    }
    return counts;
  }

  async function currentLocks(): Promise<Lock[]> {
    const index = catalog.appliedIndex();
    if (locks?.index !== index) locks = { index, shown: (await readLocks(catalog)).map(shownLock) };
    return locks.shown;
  }

  async function read(): Promise<StoredFacts> {
    const index = await indexCounts();
    const indexing = await deps.indexing();
    await deps.readMaintenance();
    return { index, indexing, locks: await currentLocks(), warnings: [] };
  }

  return async () => {
    if (overdue !== null) return { ...last, warnings: [overdue] };
    const reading = read();
    try {
      last = await within(readMsMax, 'the catalog', reading);
      return last;
    } catch (thrown) {
      if (!faults.has(asAgentError(thrown).code)) throw thrown;
      const warning = unreadable(thrown);
      const end = (): void => {
        overdue = null;
      };
      overdue = warning;
      reading.then(end, end);
      return { ...last, warnings: [warning] };
    }
  };
}
