/** `backup ls SNAPSHOT` and `backup ls @NAME/path`. They need no agent, but ask one that runs. */

import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { sizeOf } from '#base/words.ts';
import { nameReferenceOf } from '#content/ipld/name-reference.ts';
import { readHistory } from '#files/backup/history.ts';
import { changesOfPath } from '#files/backup/path-history.ts';
import { readList } from '#files/backup/snapshot-files.ts';
import type { ListedName, ListedPin } from '#files/backup/snapshots.ts';
import { type Contents, withContents } from '#files/backup/stored-dags.ts';
import type { CommandOutcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { tableOf } from '../table.ts';
import type { BackupOptions } from './options.ts';
import { disputeOf, snapshotRangeOf } from './target-contents.ts';
import { namesIn, withRepository } from './target-options.ts';

async function listSnapshot(contents: Contents, id: string, io: Io): Promise<CommandOutcome> {
  const [snapshot] = snapshotRangeOf(contents, { snapshot: id }).snapshots;
  const names: Pick<ListedName, 'name' | 'cid'>[] = [];
  const pins: Pick<ListedPin, 'name' | 'cid' | 'bytes' | 'labels'>[] = [];
  for await (const entry of readList(contents, snapshot)) {
    const { name, cid } = entry;
    if (entry.type === 'name') names.push({ name, cid });
    else if (!isPackPin(entry)) pins.push({ name, cid, bytes: entry.bytes, labels: entry.labels });
  }
  const rows = [
    ...names.map(({ name, cid }) => [cid, '', `@${name}`]),
    ...pins.map(({ name, cid, bytes }) => [cid, bytes === null ? '' : sizeOf(bytes), name]),
  ];
  const text = rows.length === 0 ? 'no pins\n' : tableOf(['CID', 'SIZE', 'NAME'], rows, ['SIZE']);
  const isAbandoned = contents.snapshots.some((one) => one.manifest.id === id && one.isAbandoned);
  if (isAbandoned) io.err(`bellwether: snapshot ${id} is of an abandoned history\n`);
  return { value: { snapshot: id, isAbandoned, names, pins }, text, isData: true };
}

async function listChanges(contents: Contents, text: string): Promise<CommandOutcome> {
  const { name, path } = present(nameReferenceOf(text), 'the name of a reference');
  const found = await changesOfPath(contents, snapshotRangeOf(contents, {}), {
    name,
    path: namesIn(path),
  });
  if (found.length === 0)
    throw new AgentError(
      'not-found',
      `no snapshot in ${contents.repository.target.shown} has ${text}`,
    );
  const changes = found.map(({ snapshot: { manifest }, change, cid }) => ({
    snapshot: manifest.id,
    createdAt: manifest.createdAt,
    change,
    cid,
  }));
  const rows = changes.map(({ snapshot, change, cid }) => [snapshot, change, cid ?? '']);
  const isUnsure = changes.some(({ change }) => change === 'unknown') || contents.unread.length > 0;
  return {
    value: { path: text, changes },
    text: tableOf(['SNAPSHOT', 'CHANGE', 'CID'], rows),
    isData: true,
    lacks: isUnsure
      ? `some snapshots lack ${text} or can't be read, so changes may be missing`
      : null,
  };
}

export const listContents = (
  what: string,
  options: BackupOptions,
  io: Io,
): Promise<CommandOutcome> =>
  withRepository(options, io, async ({ repository, workspace }) =>
    withContents(await readHistory(repository, workspace.folder), workspace, async (contents) => {
      if (!what.startsWith('@')) return listSnapshot(contents, what, io);
      const changes = await listChanges(contents, what);
      const dispute = await disputeOf(contents, options, io);
      return dispute === null ? changes : { ...changes, lacks: dispute.text };
    }),
  );
