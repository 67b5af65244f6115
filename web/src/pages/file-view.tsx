/** One place inside a pin: a folder's entries or a file's preview, below its breadcrumbs. */
import type { VNode } from 'preact';
import type {
  FileEntry,
  NameHistory,
  PublicList,
  PublicWritten,
} from '../../../src/client/generated/types.ts';
import { ApiError, send, urlOf } from '../api.ts';
import { count, shortCid, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Download } from '../parts/download.tsx';
import { Blocked, Card, Empty, Loaded, Table } from '../parts/layout.tsx';
import { Preview, urlBelow } from '../parts/preview.tsx';
import { PublicLink, PublishButton } from '../parts/publishing.tsx';
import { goTo, linkTo, onSubmit, type Params } from '../route.ts';
import { giveName } from './names.tsx';

const pageSize = 500;
/** Content never changes, so it is asked for again only in case the request failed. */
const againMs = 30_000;

/** Links that choose the order. The chosen one reverses it. */
export function Orders({ params, of }: { params: Params; of: readonly string[] }): VNode {
  const { sort = 'name', descending } = params;
  const linkOf = (order: string): string => {
    const isDescending = order === sort ? !descending : order !== 'name';
    return linkTo('files', {
      ...params,
      offset: undefined,
      after: undefined,
      sort: order,
      descending: isDescending ? 'true' : undefined,
    });
  };
  return (
    <>
      <span class="muted">Sort by</span>
      {of.map((order) => (
        <a key={order} href={linkOf(order)} class={`badge ${order === sort ? 'accent' : 'plain'}`}>
          {order}
          {order === sort && (descending ? ' ↓' : ' ↑')}
        </a>
      ))}
    </>
  );
}

function Pages(props: { params: Params; size: number; hasNext: boolean }): VNode {
  const offset = Number(props.params.offset) || 0;
  const linkAt = (at: number): string => linkTo('files', { ...props.params, offset: String(at) });
  return (
    <nav class="buttons" aria-label="Pages of files">
      {offset > 0 && <a href={linkAt(Math.max(0, offset - props.size))}>Previous page</a>}
      {props.hasNext && <a href={linkAt(offset + props.size)}>Next page</a>}
    </nav>
  );
}

function Folder({ folder, params }: { folder: FileEntry; params: Params }): VNode {
  const { cid, sort, descending } = params;
  const offset = Number(params.offset) || 0;
  const isWhole = folder.next === null && offset === 0;
  type Row = FileEntry['entries'][number];
  const compare = (a: Row, b: Row): number =>
    sort === 'size'
      ? (a.bytes ?? 0) - (b.bytes ?? 0)
      : a.name.localeCompare(b.name, undefined, { numeric: true });
  const isFile = ({ type }: Row): number => Number(type !== 'directory');
  const rows = isWhole
    ? folder.entries.toSorted(
        (a, b) => isFile(a) - isFile(b) || compare(a, b) * (descending ? -1 : 1),
      )
    : folder.entries;
  const pathOf = (name: string): string => (folder.path === '' ? name : `${folder.path}/${name}`);
  const placeOf = (name: string): Params => ({ cid, name: params.name, path: pathOf(name) });
  return (
    <>
      {isWhole && rows.length > 1 && (
        <div class="buttons">
          <Orders params={params} of={['name', 'size']} />
        </div>
      )}
      {!isWhole && (
        <>
          <form
            class="filters"
            onSubmit={onSubmit(({ entry = '' }) => goTo('files', placeOf(entry)))}
          >
            <label class="wide">
              Open an entry by its exact name <input name="entry" required />
            </label>
            <button type="submit">Open</button>
          </form>
          {rows.length > 0 && (
            <Empty>
              Entries {count(offset + 1)} to {count(offset + rows.length)}, in their stored order.
            </Empty>
          )}
        </>
      )}
      <Table
        isCompact
        rows={rows}
        keyOf={({ name }) => name}
        empty={isWhole ? 'The folder is empty.' : 'The folder has no more entries.'}
        columns={{
          Name: ({ name, type }) => (
            <a class="file-name" href={linkTo('files', placeOf(name))}>
              {name}
              {type === 'directory' && '/'}
            </a>
          ),
          Type: ({ type }) => (type === 'directory' ? 'folder' : type),
          Size: ({ bytes }) => size(bytes),
        }}
      />
      <Pages params={params} size={pageSize} hasNext={folder.next !== null} />
    </>
  );
}

/** A pin that was reached through a name goes by its version. */
function useRootTitle({ cid = '', name }: Params): string {
  const pinName = useLive<FileEntry>(urlBelow('files', cid, '', { limit: 1 }), againMs).data
    ?.pinName;
  const url = name === undefined ? null : urlOf(['v1', 'names', name, 'history']);
  const versions = useLive<NameHistory>(url, againMs).data?.versions ?? [];
  const at = versions.findIndex((version) => version.cid === cid);
  if (at < 0) return pinName || shortCid(cid);
  return at === 0 ? 'current version' : `version ${versions[at]?.version}`;
}

function Breadcrumbs({ params, root }: { params: Params; root: string }): VNode {
  const { cid, path = '' } = params;
  const names = path.split('/').filter(Boolean);
  return (
    <nav class="breadcrumbs" aria-label="Breadcrumbs">
      <a href={linkTo('files')}>Files</a>
      {params.name !== undefined && (
        <span>
          <a href={linkTo('files', { name: params.name })}>@{params.name}</a>
        </span>
      )}
      {[root, ...names].map((name, at) => (
        <span key={names.slice(0, at).join('/')}>
          <a
            href={linkTo('files', { cid, name: params.name, path: names.slice(0, at).join('/') })}
            class="file-name"
            aria-current={at === names.length ? 'page' : undefined}
          >
            {name}
          </a>
        </span>
      ))}
    </nav>
  );
}

/** The link to a path of a pin, if that is public itself or as a name's current version. */
function publicLinkOf({ names, pins }: PublicList, cid: string, path: string) {
  const found = [...names, ...pins].find((one) => one.cid === cid);
  if (!found?.url || path === '') return { public: found !== undefined, url: found?.url ?? null };
  return { public: true, url: `${found.url.replace(/\/$/, '')}/${urlOf(path.split('/'))}` };
}

export function FileView({ params, blocked }: { params: Params; blocked: string | null }): VNode {
  const { cid = '', path = '', offset } = params;
  const live = useLive<FileEntry>(
    urlBelow('files', cid, path, { offset, limit: pageSize }),
    againMs,
  );
  const published = useLive<PublicList>('v1/public', againMs).data;
  const root = useRootTitle(params);
  // The agent names a path by its pin's CID.
  const error =
    live.error &&
    new ApiError(
      live.error.status,
      live.error.code,
      live.error.message.replace(`${cid}/`, `${root}/`),
    );
  const link = published && publicLinkOf(published, cid, path);
  const buttons = ({ name, pinName, cid: target }: FileEntry): VNode => (
    <>
      {pinName !== null && <a href={linkTo('content', { cid })}>Copies and policy</a>}
      <Download cid={cid} path={path} name={name} />
      <button type="button" disabled={blocked !== null} onClick={() => giveName(target)}>
        Give a name
      </button>
      {link && pinName !== null && path === '' && (
        <PublishButton
          title={pinName || shortCid(cid)}
          isPublic={link.public}
          blocked={blocked}
          set={(isPublic) =>
            send<PublicWritten>(isPublic ? 'PUT' : 'DELETE', urlOf(['v1', 'public', cid]))
          }
        />
      )}
    </>
  );
  return (
    <>
      <Breadcrumbs params={params} root={root} />
      <Loaded live={{ ...live, error }}>
        {(entry) => (
          <Card title={entry.name || shortCid(entry.cid)} aside={buttons(entry)}>
            <p class="muted">
              {entry.type === 'file' &&
                `${size(entry.bytes)} · ${entry.mediaType?.split(';')[0]} · `}
              <code>{entry.cid}</code>
            </p>
            {link?.public && (
              <p>
                <span class="muted">Public link: </span>
                <PublicLink of={link} />
              </p>
            )}
            <Blocked reason={blocked} />
            {entry.type === 'directory' ? (
              <Folder folder={entry} params={params} />
            ) : (
              <Preview cid={cid} file={entry} />
            )}
          </Card>
        )}
      </Loaded>
    </>
  );
}
