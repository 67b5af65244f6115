/**
 * Plans the commands with which an edit moves a name. They pin the new state where it is stored,
 * and release the intermediate states that it supersedes.
 */
import type { CidText, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { pinKindOf } from '#base/wire/files/pin-kind.ts';
import { undoMsOf, undoPointsOf } from '#cluster/catalog/names/name-undo.ts';
import {
  type NamePolicy,
  type NameSettings,
  type NameVersion,
  type NewVersion,
  settingsDefault,
  writeName,
} from '#cluster/catalog/names/names.ts';
import type { EditRows } from '#cluster/catalog/names/query-edits.ts';
import { holdTemporary, release } from '#cluster/catalog/pins/holds.ts';
import { type PinPut, pinPut, replacing } from '#cluster/catalog/pins/pin-request.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { checkNameCount, checkVersionCount, holdCommands, passNamesFence } from './rules.ts';
import { beforeEdit, planCompaction } from './runs.ts';

/** S3 clients expect the space of what they overwrite or delete to come back. */
const bucketSettings: NameSettings = {
  ...settingsDefault,
  keepForMs: 30 * 86_400_000,
  isBucket: true,
};

/** A state that enough holders have stored. */
export interface NewState {
  readonly name: string;
  readonly cid: CidText;
  /** Both are unknown if the state has holes. */
  readonly bytes: number | null;
  readonly blocks: number | null;
  readonly policy: NamePolicy;
  /** Gives the state its holders, unless it has a pin already. */
  readonly allocation: SimpleCommand;
  /** Whether the edits have replaced or removed something. */
  readonly hasLoss: boolean;
  /** Whether a path is gone. The previous version must not serve its file in that case. */
  readonly hasRemoval: boolean;
  /** Whether the edits have done nothing else. */
  readonly onlyRemoves?: boolean;
  /** Whether the edits have deleted S3 objects. */
  readonly isDeletion?: boolean;
  readonly isNewBucket?: boolean;
}

export interface EntryContext {
  readonly wallMs: Ms;
  readonly isSearchEnabled: boolean;
  /** The states that a slow holder is still storing. */
  readonly inUse: ReadonlySet<CidText>;
}

function pinCommands(
  state: NewState,
  { record, holds: [holds], hasTombstone }: EditRows,
): SimpleCommand[] {
  const { name, cid, policy, bytes, blocks } = state;
  const { pin } = holds;
  const put = pinPut(cid, { ...policy, name, labels: {}, expiresAtMs: null }, { bytes, blocks });
  if (pin !== null && pinKindOf(pin) === 'upload') return holdTemporary(holds, put, name);
  const succeeding = record === null ? put : replacing(put, record.versions[0].cid);
  // A node that has not acted on the tombstone yet has a copy without a lease.
  const made: PinPut = hasTombstone ? succeeding : { ...succeeding, kind: 'state' };
  return holdCommands(name, holds, [made, state.allocation]);
}

/** Throws if the name may not get this state. */
export function planEntry(state: NewState, rows: EditRows, context: EntryContext): SimpleCommand[] {
  const { name, cid, policy, hasLoss, isDeletion = false } = state;
  const { record, holds, indexing } = rows;
  const { wallMs, isSearchEnabled, inUse } = context;
  if (record === null) checkNameCount(rows.names);
  const first = {
    ...(state.isNewBucket ? bucketSettings : settingsDefault),
    sinceIndex: rows.fence,
  };
  const settings = { ...(record?.settings ?? first), copies: policy };
  const needsUndo = hasLoss && state.hasRemoval && undoMsOf(settings) > 0;
  const next = { hasLoss, isDeletion, needsUndo, wallMs };
  const older = record === null ? [] : beforeEdit(record.versions, next);
  // Buckets, and names that were synced without indexing, are indexed only on request.
  const isIndexed = record === null ? !state.isNewBucket : indexing.some((one) => one !== 'none');
  const wantsIndex = isSearchEnabled && isIndexed;
  // Within a run, the leader has one state indexed at a time.
  const isBehind = older.some(({ edit }, at) => edit === 'passed' && indexing[at] === 'waiting');
  const awaitsIndexing = wantsIndex && (isBehind || older[0]?.edit === 'passed');
  const servesPreviousFiles = older[0]?.hasPreviousFiles ?? older[0]?.keepsPreviousFiles;
  const newest: NewVersion = {
    cid,
    edit: 'last',
    ...(isDeletion && { isDeletion }),
    ...(needsUndo && state.onlyRemoves && { onlyRemoves: true }),
    ...(servesPreviousFiles && !state.hasRemoval && { keepsPreviousFiles: true }),
  };
  const indexingOf = (wanted: CidText) => {
    if (wanted === cid && wantsIndex && !awaitsIndexing) return 'waiting';
    return indexing[older.findIndex((one) => one.cid === wanted)] ?? 'none';
  };
  const { released } = planCompaction(
    [
      { ...newest, ...(awaitsIndexing && { awaitsIndexing }), version: Infinity, atMs: wallMs },
      ...older,
    ],
    indexingOf,
    // Only the leader lets them expire, since it knows the voters' clocks.
    undoPointsOf(older, settings, Number.NEGATIVE_INFINITY),
  );
  const isRetained = (one: NameVersion): boolean =>
    !released.has(one.version) || inUse.has(one.cid) || !holds.some((held) => held.cid === one.cid);
  const retained = older.filter(isRetained);
  // The leader looks only at names that have a passed state.
  const isDeferred = awaitsIndexing && retained.some(({ edit }) => edit === 'passed');
  const versions = [{ ...newest, ...(isDeferred && { awaitsIndexing }) }, ...retained];
  checkVersionCount(name, versions.length - 1, true);
  const kept = new Set(versions.map((one) => one.cid));
  const dropped = new Map(holds.flatMap((held) => (kept.has(held.cid) ? [] : [[held.cid, held]])));
  return [
    ...writeName(name, record, { versions, settings }),
    ...pinCommands(state, rows),
    ...(record === null ? passNamesFence(rows.namesFence ?? null, rows.names) : []),
    ...[...dropped.values()].flatMap((held) => release(held, { name })),
    ...(wantsIndex && !isDeferred ? [requestIndexing(cid)] : []),
  ];
}
