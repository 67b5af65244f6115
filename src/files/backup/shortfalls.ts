/** Finds the names and pins that a target can't fully restore, and what is left of each. */
import type { CID } from 'multiformats/cid';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { wantedCid } from '#content/ipld/cid-text.ts';
import { type Restorable, restorable } from './restorable.ts';
import { covers, type SnapshotRange, statesOfNames } from './saved-states.ts';
import { readList, readWholeList } from './snapshot-files.ts';
import { type Listed, type ListedRoot, rootsOf, type Snapshot } from './snapshots.ts';
import type { Contents } from './stored-dags.ts';

const rootsAtOnce = 10_000;

/**
 * - `damaged`: the target had all of it.
 * - `incomplete`: the cluster did not have all of it at the snapshot.
 * - `excused`: the same, but a snapshot is complete without it.
 * - `unsaved`: no run was meant to save it, as when the snapshot is limited to other names.
 */
export type Cause = 'damaged' | 'incomplete' | 'excused' | 'unsaved';

export interface BrokenPin extends ListedRoot {
  readonly root: CID;
  readonly cause: Cause;
}

export interface Shortfall extends Omit<Restorable, 'rewrittenBlocks'> {
  /** `@NAME` or a CID, as `restore --only` takes it. */
  readonly what: string;
  readonly pin: BrokenPin;
}

function causeOf(snapshot: Snapshot, pin: ListedRoot, isMissing: boolean): Cause {
  const isCovered = [pin.versionOf, ...pin.currentOf].some((name) => covers(snapshot, name));
  if (isCovered && !isMissing && pin.bytes !== null) return 'damaged';
  if (pin.isExcusable) return 'excused';
  return isCovered ? 'incomplete' : 'unsaved';
}

async function brokenIn(
  { dags }: Contents,
  snapshot: Snapshot,
  list: AsyncIterable<Listed>,
): Promise<BrokenPin[]> {
  const missing = new Set(snapshot.manifest.pinsMissing);
  const broken: BrokenPin[] = [];
  const batch: Omit<BrokenPin, 'cause'>[] = [];

  async function checkBatch(): Promise<void> {
    const pins = batch.splice(0);
    const states = await dags.statesOf(pins.map(({ root }) => root));
    for (const pin of pins.filter((_, at) => states[at] !== 'whole')) {
      const isMissing = missing.has(pin.cid);
      const isDamaged = !isMissing && dags.wasWhole(pin.root);
      broken.push({ ...pin, cause: isDamaged ? 'damaged' : causeOf(snapshot, pin, isMissing) });
    }
  }

  for await (const pin of rootsOf(list)) {
    const root = wantedCid(pin.cid);
    if (root !== null) batch.push({ ...pin, root });
    if (batch.length >= rootsAtOnce) await checkBatch();
  }
  await checkBatch();
  return broken;
}

/** The pins that were whole when the snapshot was made, and are not now. */
export async function damagedIn(contents: Contents, snapshot: Snapshot): Promise<BrokenPin[]> {
  const broken = await brokenIn(contents, snapshot, readList(contents, snapshot));
  return broken.filter(({ cause }) => cause === 'damaged');
}

/** Names come first. Search results are left out, since they are no user's content. */
export async function shortfallsOfPins(
  contents: Contents,
  scope: SnapshotRange,
  pins: readonly BrokenPin[],
): Promise<Shortfall[]> {
  const states = await statesOfNames(
    contents,
    scope,
    pins.flatMap(({ currentOf }) => currentOf),
  );
  const [snapshot] = scope.snapshots;
  const ofNames = pins.flatMap((pin) =>
    pin.currentOf.map((name) => ({ what: `@${name}`, pin, own: states.get(name) ?? [] })),
  );
  const ofPins = pins
    .filter((pin) => pin.currentOf.length === 0 && !isPackPin(pin))
    .map((pin) => {
      const wasSaved = pin.cause === 'damaged';
      return {
        what: pin.cid,
        pin,
        own: [{ cid: pin.root, snapshot, listed: pin, isCurrent: true, wasSaved }],
      };
    });
  const shortfalls: Shortfall[] = [];
  for (const { what, pin, own } of [...ofNames, ...ofPins]) {
    const { rewrittenBlocks: _, ...left } = await restorable(contents.dags, own);
    shortfalls.push({ what, pin, ...left });
  }
  return shortfalls;
}

/** What a restore of the scope's first catalog lacks. */
export async function shortfallsOf(contents: Contents, scope: SnapshotRange): Promise<Shortfall[]> {
  const [snapshot] = scope.snapshots;
  const damageCount = contents.dags.damageCount();
  const broken = await brokenIn(contents, snapshot, readWholeList(contents, snapshot));
  const shortfalls = await shortfallsOfPins(contents, scope, broken);
  return contents.dags.damageCount() === damageCount ? shortfalls : shortfallsOf(contents, scope);
}

/** Whether a restore has failed to bring something back. A name may have an older state. */
export const failsRestore = ({ pin, found }: Shortfall): boolean =>
  pin.cause !== 'excused' || (pin.currentOf.length > 0 && found !== null);

/** The CIDs that may be missing without failing a restore. */
export function excusedAmong(shortfalls: readonly Shortfall[]): Set<string> {
  const excused = new Set(shortfalls.map(({ pin }) => pin.cid));
  for (const { pin } of shortfalls.filter(failsRestore)) excused.delete(pin.cid);
  return excused;
}

/** Whether the target has lost a part of the newest state that it had. */
export const isDamage = ({ pin, found, skipped, losses }: Shortfall): boolean =>
  pin.cause === 'damaged' ||
  skipped.some(({ wasSaved }) => wasSaved) ||
  (losses.length > 0 && found?.state.wasSaved === true);
