/**
 * Ends multipart uploads. Removing the upload's row closes it. Its parts are released afterwards,
 * and the leader's round catches what was left over or forgotten.
 */
import type { Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { pinKindOf } from '#base/wire/files/pin-kind.ts';
import type { Row } from '#base/wire/row.ts';
import {
  type PartRow,
  partRows,
  rangeBelow,
  type UploadPlace,
  uploadRowId,
  uploadRows,
  uploadsLastMs,
} from '#cluster/catalog/names/upload-rows.ts';
import type { Holds } from '#cluster/catalog/pins/holds.ts';
import { commit } from '#cluster/replica/commit.ts';
import { latestRead, localRead, plainWrite } from '../pins/api.ts';
import { proposerOf } from '../pins/changes.ts';
import { deletionWallMs, mayRelease } from '../pins/release-rounds.ts';
import type { S3Deps } from './api.ts';

export const uploadsEveryMs: Ms = 10_000;
const partsAtOnce = 200;

/** A pin that a user or a name has taken over stays. */
const unpinCommands = ({ cid, pin, count }: Holds): SimpleCommand[] =>
  pin !== null && count === 0 && pinKindOf(pin) === 'upload'
    ? [{ type: 'pin.rm', cid, expectedVersion: pin.version }]
    : [];

export async function planUnpins(
  deps: S3Deps,
  parts: readonly Row<PartRow>[],
): Promise<SimpleCommand[]> {
  const cids = parts.map(({ value }) => value.cid);
  return (await deps.query('holds.get', { cids }, localRead)).value.flatMap(unpinCommands);
}

/** Resolves with whether more rows may be left. */
function removeRows(deps: S3Deps, place: UploadPlace): Promise<boolean> {
  const rowId = uploadRowId(place);
  return commit(proposerOf(deps, plainWrite), async () => {
    const { value: open } = await deps.query('index.get', uploadRows.at(rowId), latestRead());
    const page = { ...rangeBelow(partRows, rowId), limit: partsAtOnce };
    const { entries, next } = (await deps.query('index.list', page, localRead)).value;
    const parts = entries.flatMap((entry) => partRows.read(entry) ?? []);
    const commands = [
      ...(open === null ? [] : [uploadRows.remove(rowId, open.version)]),
      ...entries.map(({ key, version }) => partRows.remove(partRows.idOf(key), version)),
      ...(await planUnpins(deps, parts)),
    ];
    return { commands, result: () => next !== null };
  });
}

export async function endUpload(deps: S3Deps, place: UploadPlace): Promise<void> {
  for (let hasMore = true; hasMore;) hasMore = await removeRows(deps, place);
}

export async function endAbandonedUploads(deps: S3Deps): Promise<void> {
  if (!deps.leader().acting) return;
  const beforeMs = Math.max(0, deletionWallMs(deps) - uploadsLastMs);
  for (const place of (await deps.query('uploads.ended', { beforeMs }, localRead)).value) {
    if (!(await mayRelease(deps))) return;
    await endUpload(deps, place);
  }
}
