/**
 * How edits appear in a name's history. Each state that a batch of edits commits is a version. When
 * the next edit follows soon, that state is marked `passed`: the history hides it, and it is soon
 * released. So a run of edits leaves one entry. A few states before an overwrite or removal (a
 * *loss*) are kept, marked `step`. Neither kind counts towards `keep`, so a busy
 * program evicts no older version. The step before a removal stays for a day
 * (cluster/catalog/names/name-undo.ts).
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import { type Indexing, type NameVersion, stepsMax } from '#cluster/catalog/names/names.ts';

/** A longer pause ends a run. */
const runPauseMs: Ms = 5 * 60_000;
/** Losses that follow each other faster come from a program, and only the first makes a step. */
const stepPauseMs: Ms = 1000;

type Versions = readonly [NameVersion, ...NameVersion[]];

interface NextEdit {
  readonly hasLoss: boolean;
  /** An unbroken series of S3 deletes has one step, so a rollback undoes all of it. */
  readonly isDeletion?: boolean;
  /** Whether it removes a path of a name that keeps undo points. */
  readonly needsUndo?: boolean;
  readonly wallMs: Ms;
}

/** The versions as they are once another edit follows the newest. */
export function beforeEdit(
  [{ awaitsIndexing: _, ...current }, ...older]: Versions,
  { hasLoss, isDeletion, needsUndo, wallMs }: NextEdit,
): Versions {
  const pauseMs = wallMs - current.atMs;
  // The undo point before a quick series of removals has all that they remove.
  const isPoint = needsUndo && !(current.onlyRemoves && pauseMs < stepPauseMs);
  const newest: NameVersion = {
    ...current,
    ...(isPoint && { precedesRemoval: true }),
    replacedAtMs: wallMs,
  };
  // What a name began with, such as an uploaded folder, must outlast the steps that follow it.
  const isOriginal = hasLoss && older.length === 0;
  if (newest.edit === undefined || pauseMs >= runPauseMs || isOriginal) return [newest, ...older];
  const hasStep = older.find(({ edit }) => edit !== 'passed')?.edit === 'step';
  const isStep = isDeletion ? !newest.isDeletion : hasLoss && (pauseMs >= stepPauseMs || !hasStep);
  return [{ ...newest, edit: isStep || isPoint ? 'step' : 'passed' }, ...older];
}

/** A version with its copies on the holders that answer. */
export interface VersionCopies {
  readonly version: LogIndex;
  readonly copies: readonly { readonly peerId: PeerId; readonly verified: boolean | null }[];
}

/**
 * Selects the versions that slow holders need. `versions` are newest first. Each holder needs the
 * newest one that it has, and the next one. Otherwise every state would be released before it had
 * fetched it, and it would walk the whole tree again for the next.
 */
export function versionsInUse(versions: readonly VersionCopies[]): Set<LogIndex> {
  const slow = versions[0]?.copies.filter(({ verified }) => !verified) ?? [];
  const inUse = slow.flatMap(({ peerId }) => {
    const own = versions.flatMap(({ version, copies }) =>
      copies
        .filter((copy) => copy.peerId === peerId)
        .map(({ verified }) => ({ version, verified })),
    );
    const at = own.findIndex(({ verified }) => verified);
    return at < 0 ? own.slice(-1) : own.slice(at - 1, at + 1);
  });
  return new Set(inUse.map(({ version }) => version));
}

export interface Compaction {
  readonly released: ReadonlySet<LogIndex>;
  /** Whether the newest version is now to be indexed. */
  readonly indexesNewest: boolean;
}

/**
 * Selects the states to release. Search needs those that it is working on, and the newest one that
 * it has indexed: the next is indexed as a difference from that. It gets one state of a run at a
 * time.
 */
export function planCompaction(
  versions: Versions,
  indexingOf: (cid: CidText) => Indexing,
  undoPoints: ReadonlySet<LogIndex>,
): Compaction {
  const [newest] = versions;
  const passed = versions.filter(({ edit }) => edit === 'passed');
  const waiting = passed.filter(({ cid }) => indexingOf(cid) === 'waiting');
  const isIndexed = versions.some(({ cid }) => indexingOf(cid) !== 'none');
  const isDue = newest.awaitsIndexing === true && isIndexed;
  const isIndexingPending = isDue || indexingOf(newest.cid) === 'waiting';
  const searched = isIndexingPending && versions.find(({ cid }) => indexingOf(cid) === 'done');
  const needless = passed.filter((one) => one !== searched && !waiting.includes(one));
  const oldSteps = versions.filter(({ edit }) => edit === 'step').slice(stepsMax);
  return {
    released: new Set([...needless, ...oldSteps].map(({ version }) => version)).difference(
      undoPoints,
    ),
    indexesNewest: isDue && waiting.length === 0,
  };
}
