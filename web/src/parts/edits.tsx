/**
 * Changes the files of a name. Each change has a condition, so it never replaces or removes what
 * somebody else wrote after the user was asked.
 */
import type { VNode } from 'preact';
import type { FolderEntry, Name, NameWritten, Operations } from '#api/client/generated/types.ts';
import { listOf } from '#base/words.ts';
import { act, prepare, type Question } from '../actions.tsx';
import { get, send, urlOf } from '../api.ts';
import { duration, plural } from '../format.ts';
import { findEntries, findEntry, lastNameOf, parentOf, pathIn, urlBelow } from '../tree.ts';
import { fileCountOf, type LocalFolder } from './chosen-files.ts';
import { warningsText } from './publishing.tsx';
import { type SendUpload, Upload } from './upload.tsx';

type EditInput = Operations['editNameFiles']['input'];
type Change = EditInput['body']['changes'][number];

/** A file or folder, with its path in a name. */
export type Placed = Pick<FolderEntry, 'cid' | 'type'> & { readonly path: string };

async function edit(
  { name }: Name,
  change: Change | readonly Change[],
  { expectedVersion, confirmPublic }: Pick<EditInput, 'expectedVersion' | 'confirmPublic'> = {},
): Promise<string> {
  const query = { expectedVersion, confirmPublic: confirmPublic ? 'true' : undefined };
  const url = urlOf(['v1', 'names', name, 'files'], query);
  return warningsText(await send<NameWritten>('POST', url, { changes: [change].flat() }));
}

/** Only a removal has an undo point. */
function lossText({ name, keep, undoMs }: Name, isRemoval: boolean): string {
  if (keep === 1) return `@${name} keeps no earlier versions, so this cannot be undone.`;
  if (isRemoval && undoMs)
    return `You can restore it from the history of @${name} for ${duration(undoMs)}, unless dozens more deletions follow or a disk fills up.`;
  return `You can restore it from the history of @${name} until five more files are deleted or replaced, or newer versions push it out.`;
}

const LossNote = ({ name, isRemoval = false }: { name: Name; isRemoval?: boolean }): VNode => (
  <p>{lossText(name, isRemoval)}</p>
);

const PublicNote = ({ name }: { name: Name }): VNode | null =>
  name.public ? <p class="notice warn">@{name.name} is public, so anybody can read this.</p> : null;

const EntryField = ({ present }: { present?: string }): VNode => (
  <label>
    Name <input name="entry" required defaultValue={present} />
  </label>
);

/** Throws unless a new entry of the folder can have this name. */
async function checkFree(root: string, folder: string, entry: string): Promise<void> {
  if (entry.includes('/') || /^\.\.?$/.test(entry))
    throw new Error('a name has no “/”, and is not “.” or “..”');
  const { found } = await findEntries(root, folder, [entry]);
  if (found.length > 0) throw new Error(`${entry} exists already`);
}

const makeFolder = (name: Name, folder: string): Promise<void> =>
  act({ title: 'New folder', body: <EntryField />, confirm: 'Make' }, async ({ entry = '' }) => {
    await checkFree(`@${name.name}`, folder, entry);
    await edit(name, { type: 'mkdir', path: pathIn(folder, entry), parents: false });
    return `Made ${entry}.`;
  });

/** `then` gets the new path. */
export function rename(name: Name, { path }: Placed, then?: (path: string) => void): Promise<void> {
  const present = lastNameOf(path);
  return act(
    { title: `Rename ${present}`, body: <EntryField present={present} />, confirm: 'Rename' },
    async ({ entry = '' }) => {
      if (entry === present) return 'Nothing has changed.';
      // A move replaces a file at its target, so it must find the version that was checked.
      const { cid, version } = await get<Name>(urlOf(['v1', 'names', name.name]));
      await checkFree(cid, parentOf(path), entry);
      const to = pathIn(parentOf(path), entry);
      const move = { type: 'move', from: path, to } as const;
      const warnings = await edit(name, move, { expectedVersion: version });
      then?.(to);
      return `Renamed ${present} to ${entry}.${warnings}`;
    },
  );
}

/** One edit removes them all, so one step in the history undoes it. */
export function remove(name: Name, entries: readonly Placed[], then?: () => void): Promise<void> {
  const names = entries.map(({ path }) => lastNameOf(path));
  const isOne = entries.length === 1;
  const what = isOne ? names.join() : `${entries.length} entries`;
  const hasFolder = entries.some(({ type }) => type === 'directory');
  const body = (
    <>
      {!isOne && <p class="file-name">{listOf(names)}</p>}
      <LossNote name={name} isRemoval />
    </>
  );
  const title = `Delete ${what}${hasFolder ? ` and all that is in ${isOne ? 'it' : 'them'}` : ''}?`;
  return act({ title, body, confirm: 'Delete', harmful: true }, async () => {
    await edit(
      name,
      entries.map(({ path, cid }) => ({ type: 'remove', path, recursive: true, expectedCid: cid })),
    );
    then?.();
    return `Deleted ${what}.`;
  });
}

/** Copies an entry of the earlier version `from` to the same path of the current one. */
export const restore = (name: Name, from: string, { path, cid, type }: Placed): Promise<void> =>
  prepare(async () => {
    const title = lastNameOf(path);
    const present = await findEntry(`@${name.name}`, path);
    if (present?.cid === cid) throw new Error(`the current version has the same ${title}`);
    const effect =
      type === 'directory'
        ? 'Its files replace those of the same names, and newer files stay.'
        : 'It replaces the present file.';
    const body = (
      <>
        <p>
          {present === null ? `It returns to @${name.name}/${path}.` : effect} Nothing else changes.
        </p>
        <PublicNote name={name} />
      </>
    );
    await act({ title: `Restore ${title}?`, body, confirm: 'Restore' }, async () => {
      // Without the last slash, white space at the end of a file name would be dropped.
      const source = `${from}/${path}/`;
      const put = { type: 'put', path, source, expectedCid: present?.cid ?? null } as const;
      return `Restored ${title}.${await edit(name, put, { confirmPublic: name.public })}`;
    });
  });

/** The paths that an upload would replace, if the folder has these entries of the same names. */
async function replacedBy(
  root: string,
  folder: string,
  chosen: LocalFolder,
  found: readonly FolderEntry[],
): Promise<string[]> {
  const replaced: string[][] = [];
  for (const { name, type } of found) {
    const path = pathIn(folder, name);
    const entry = chosen.get(name);
    if (entry instanceof Map !== (type === 'directory'))
      throw new Error(
        type === 'directory'
          ? `${path} is a folder, so a file can't replace it`
          : `${path} is a file, so a folder can't be put there`,
      );
    if (entry instanceof Map) {
      const inner = await findEntries(root, path, [...entry.keys()]);
      replaced.push(await replacedBy(root, path, entry, inner.found));
    } else replaced.push([path]);
  }
  return replaced.flat();
}

function uploadQuestion(name: Name, title: string, replaced: readonly string[]): Question | null {
  const note = <PublicNote name={name} />;
  if (replaced.length === 0)
    return name.public ? { title: `Upload ${title}?`, body: note, confirm: 'Upload' } : null;
  return {
    title: `Replace ${plural(replaced.length, 'file')}?`,
    body: (
      <>
        <p class="file-name">The upload replaces {listOf(replaced)}.</p>
        <LossNote name={name} />
        {note}
      </>
    ),
    confirm: 'Replace',
    harmful: true,
  };
}

/** One edit stores all of it. So it is all or nothing, and one step in the history undoes it. */
async function store(name: Name, folder: string, chosen: LocalFolder, upload: SendUpload) {
  const root = `@${name.name}`;
  const { cid, found } = await findEntries(root, folder, [...chosen.keys()]);
  const replaced = await replacedBy(root, folder, chosen, found);
  // With one item the condition is on that alone, so the rest of the folder may change meanwhile.
  const [only] = chosen.size === 1 ? chosen : [];
  const [below, entry] = only ?? ['', chosen];
  const expected = only === undefined ? cid : found[0]?.cid;
  const headers: Record<string, string> =
    expected === undefined ? { 'if-none-match': '*' } : { 'if-match': `"${expected}"` };
  const path = pathIn(folder, below);
  const url = `${urlBelow('names', name.name, 'files')}/${urlOf(path.split('/'))}`;
  const title = below || plural(fileCountOf(chosen), 'file');
  await act(uploadQuestion(name, title, replaced), async () => {
    const done = await upload<NameWritten>({ method: 'PUT', url, headers, entry, title });
    return done.moved ? `Uploaded ${title}.${warningsText(done)}` : 'Nothing has changed.';
  });
}

export const FolderUpload = (props: {
  name: Name;
  path: string;
  blocked: string | null;
}): VNode => (
  <Upload
    invitation="Drop files or folders here to add them to this folder."
    blocked={props.blocked}
    store={(chosen, upload) => store(props.name, props.path, chosen, upload)}
    makeFolder={() => makeFolder(props.name, props.path)}
  />
);
