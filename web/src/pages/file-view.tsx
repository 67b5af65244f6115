/**
 * One place in a name or a pin: a folder's entries or a file's preview, below its breadcrumbs.
 * `cid=@NAME` is the current version, which can be edited. A CID with `name` is one of its versions.
 */
import type { VNode } from 'preact';
import type {
  FileEntry,
  Name,
  NameHistory,
  PublicList,
  PublicWritten,
} from '#api/client/generated/types.ts';
import { ApiError, send, urlOf } from '../api.ts';
import { shortCid, size } from '../format.ts';
import { useLive, usePolled } from '../live.ts';
import { Download, DownloadAll } from '../parts/download.tsx';
import { FolderUpload, type Placed, remove, rename, restore } from '../parts/edits.tsx';
import { FileVersions } from '../parts/file-versions.tsx';
import { Blocked, Card, Loaded } from '../parts/layout.tsx';
import { Preview } from '../parts/preview.tsx';
import { AnnouncedMark, PublicLink, PublishButton } from '../parts/publishing.tsx';
import { ShareButton } from '../parts/sharing.tsx';
import { goTo, linkTo, type Params } from '../route.ts';
import { lastNameOf, linkToName, parentOf, pathIn, urlBelow } from '../tree.ts';
import { Folder, loadEntry } from './folder.tsx';
import { giveName } from './names.tsx';

/** Content never changes, so it is asked for again only in case the request failed. */
const againMs = 30_000;
const nameEveryMs = 5000;

/** What the path starts at. */
interface Root {
  /** A CID or `@NAME`. */
  readonly cid: string;
  readonly title: string;
  readonly isCurrent: boolean;
  /** The name that it was reached through, without `@`. */
  readonly through: string | undefined;
  /** That name and its history, once they are loaded. */
  readonly name: Name | null;
  readonly history: NameHistory | null;
}

function useRoot({ cid = '', name: given }: Params): Root {
  const isCurrent = cid.startsWith('@');
  const through = isCurrent ? cid.slice(1) : given;
  const urlOfName = (...below: string[]): string | null =>
    through === undefined ? null : urlOf(['v1', 'names', through, ...below]);
  const name = useLive<Name>(urlOfName(), nameEveryMs).data;
  const history = useLive<NameHistory>(urlOfName('history'), nameEveryMs).data;
  const pinUrl = isCurrent ? null : urlBelow('files', cid, '', { limit: 1 });
  const pinName = useLive<FileEntry>(pinUrl, againMs).data?.pinName;
  const version = history?.versions.find((one) => one.cid === cid)?.version;
  const fixedTitle = version === undefined ? pinName || shortCid(cid) : `version ${version}`;
  return { cid, title: isCurrent ? cid : fixedTitle, isCurrent, through, name, history };
}

function Breadcrumbs({ root, path }: { root: Root; path: string }): VNode {
  const names = path.split('/').filter(Boolean);
  const name = root.isCurrent ? undefined : root.through;
  return (
    <nav class="breadcrumbs" aria-label="Breadcrumbs">
      <a href={linkTo('files')}>Files</a>
      {name !== undefined && (
        <span>
          <a href={linkToName(name)}>@{name}</a>
        </span>
      )}
      {[root.title, ...names].map((title, at) => (
        <span key={names.slice(0, at).join('/')}>
          <a
            href={linkTo('files', { cid: root.cid, name, path: names.slice(0, at).join('/') })}
            class="file-name"
            aria-current={at === names.length ? 'page' : undefined}
          >
            {title}
          </a>
        </span>
      ))}
    </nav>
  );
}

/** The link to a path of a pin, if that is public itself or as a name's current version. */
function publicLinkOf({ names, pins }: PublicList, root: Root, path: string) {
  const cid = root.isCurrent ? root.name?.cid : root.cid;
  const own = names.find(({ name }) => root.isCurrent && name === root.through);
  const found = own ?? [...names, ...pins].find((one) => one.cid === cid);
  if (!found?.url || path === '')
    return { ...found, public: found !== undefined, url: found?.url ?? null };
  return {
    ...found,
    public: true,
    url: `${found.url.replace(/\/$/, '')}/${urlOf(path.split('/'))}`,
  };
}

/** Says why this can't be edited, if so. */
function ReadOnly({ root, entry }: { root: Root; entry: FileEntry }): VNode | null {
  const { name, isCurrent, through } = root;
  const note = (text: string, link?: VNode): VNode => (
    <p class="notice plain">
      <span>
        Read-only: {text} {link}
      </span>
    </p>
  );
  if (through === undefined) {
    const isFile = entry.path === '' && entry.type !== 'directory';
    const advice = isFile
      ? 'Upload a file into a name to replace it later'
      : '“Give a name” makes a folder one that you can edit';
    return note(`a pin is fixed by its CID. ${advice}.`);
  }
  if (name === null) return null;
  if (name.follows !== null)
    return note(
      `@${through} follows ${name.follows}. “bellwether name unfollow ${through}” ends that.`,
    );
  if (!isCurrent)
    return note(
      `this is ${root.title} of @${through}.`,
      <a href={linkToName(through)}>Open the current one</a>,
    );
  if (entry.path === '' && entry.type !== 'directory')
    return note(`@${through} points to a file, and only a folder can be edited.`);
  return null;
}

interface ActionProps {
  readonly root: Root;
  readonly entry: Placed;
  readonly blocked: string | null;
  /** Whether the page shows the entry itself, and so must move when the entry does. */
  readonly isShown?: boolean;
}

function Actions({ root, entry, blocked, isShown }: ActionProps): VNode {
  const { cid, name, isCurrent } = root;
  const title = lastNameOf(entry.path) || root.title;
  const button = (verb: string, onClick: () => unknown): VNode => (
    <button
      type="button"
      aria-label={`${verb} ${title}`}
      disabled={blocked !== null}
      onClick={onClick}
    >
      {verb}
    </button>
  );
  const open = (path: string): void => {
    if (isShown) goTo('files', { cid, path });
  };
  const isEditable = name !== null && name.follows === null && entry.path !== '';
  return (
    <>
      <ShareButton path={pathIn(cid, entry.path)} title={title} blocked={blocked} />
      {isEditable && isCurrent && button('Rename', () => rename(name, entry, open))}
      {isEditable &&
        isCurrent &&
        button('Delete', () => remove(name, [entry], () => open(parentOf(entry.path))))}
      {isEditable &&
        !isCurrent &&
        cid !== name.cid &&
        button('Restore', () => restore(name, cid, entry))}
    </>
  );
}

export function FileView({ params, blocked }: { params: Params; blocked: string | null }): VNode {
  const { path = '' } = params;
  const root = useRoot(params);
  const { cid, name, history, isCurrent, through } = root;
  const everyMs = isCurrent ? nameEveryMs : againMs;
  const live = usePolled(JSON.stringify(params), everyMs, () => loadEntry(params));
  const published = useLive<PublicList>('v1/public', everyMs).data;
  // The agent names a path by its pin's CID.
  const error =
    live.error &&
    new ApiError(
      live.error.status,
      live.error.code,
      live.error.message.replace(/\bba[a-z2-7]{50,}\//, () => `${root.title}/`),
    );
  const link = published && publicLinkOf(published, root, path);
  const editable = isCurrent && name?.follows === null ? name : null;
  const titleOf = (entry: FileEntry): string =>
    path === '' && through !== undefined ? root.title : entry.name || shortCid(entry.cid);
  const buttons = (entry: FileEntry): VNode => (
    <>
      {through !== undefined && (
        <a href={linkTo('files', { name: through })}>History and settings</a>
      )}
      {!isCurrent && entry.pinName !== null && (
        <a href={linkTo('files', { pin: cid })}>Copies and policy</a>
      )}
      <Download cid={cid} path={path} name={path === '' ? (through ?? entry.name) : entry.name} />
      <Actions root={root} entry={entry} blocked={blocked} isShown />
      {!(isCurrent && path === '') && (
        <button type="button" disabled={blocked !== null} onClick={() => giveName(entry.cid)}>
          Give a name
        </button>
      )}
      {link && !isCurrent && entry.pinName !== null && path === '' && (
        <PublishButton
          title={entry.pinName || shortCid(cid)}
          isPublic={link.public}
          blocked={blocked}
          set={(isPublic) =>
            send<PublicWritten>(isPublic ? 'PUT' : 'DELETE', urlOf(['v1', 'public', cid]))
          }
        />
      )}
    </>
  );
  const actionsOfAll = (entries: readonly Placed[]): VNode => (
    <>
      <DownloadAll cid={cid} paths={entries.map((one) => one.path)} />
      {editable && (
        <button type="button" disabled={blocked !== null} onClick={() => remove(editable, entries)}>
          Delete {entries.length}
        </button>
      )}
    </>
  );
  return (
    <>
      <Breadcrumbs root={root} path={path} />
      <Loaded live={{ ...live, error }}>
        {(entry) => (
          <>
            {editable && entry.type === 'directory' && (
              <FolderUpload name={editable} path={entry.path} blocked={blocked} />
            )}
            <Card title={titleOf(entry)} aside={buttons(entry)}>
              <p class="muted">
                {entry.type === 'file' &&
                  `${size(entry.bytes)} · ${entry.mediaType?.split(';')[0]} · `}
                <code>{entry.cid}</code>
              </p>
              {link?.public && (
                <p>
                  <span class="muted">Public link: </span>
                  <PublicLink of={link} />
                  <AnnouncedMark of={link.announcement} />
                </p>
              )}
              <Blocked reason={blocked} />
              <ReadOnly root={root} entry={entry} />
              {editable && history && entry.type !== 'directory' && entry.path !== '' && (
                <FileVersions name={editable} history={history} file={entry} blocked={blocked} />
              )}
              {entry.type === 'directory' ? (
                <Folder
                  key={JSON.stringify(params)}
                  actionsOfAll={actionsOfAll}
                  folder={entry}
                  params={params}
                  actionsOf={(one) => <Actions root={root} entry={one} blocked={blocked} />}
                />
              ) : (
                <Preview key={entry.cid} cid={cid} file={entry} />
              )}
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
