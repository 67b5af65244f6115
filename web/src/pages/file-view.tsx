/** One place inside a pin: a folder's entries or a file's preview, below its breadcrumbs. */
import type { VNode } from 'preact';
import type { FileEntry } from '../../../src/client/generated/types.ts';
import { count, shortCid, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Download } from '../parts/download.tsx';
import { Card, Empty, Loaded, Table } from '../parts/layout.tsx';
import { Preview, urlBelow } from '../parts/preview.tsx';
import { linkTo, type Params } from '../route.ts';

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

export function Pages(props: { params: Params; size: number; hasNext: boolean }): VNode {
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
  const isWhole = folder.next === null && !Number(params.offset);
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
  return (
    <>
      <div class="buttons">
        {isWhole ? (
          <Orders params={params} of={['name', 'size']} />
        ) : (
          <Empty>
            It has more than {count(pageSize)} entries, which come in their stored order.
          </Empty>
        )}
      </div>
      <Table
        rows={rows}
        keyOf={({ name }) => name}
        empty="The folder is empty."
        columns={{
          Name: ({ name, type }) => (
            <a href={linkTo('files', { cid, path: pathOf(name) })}>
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

function Breadcrumbs({ cid, path, root }: { cid: string; path: string; root: string }): VNode {
  const names = path.split('/').filter(Boolean);
  return (
    <nav class="breadcrumbs" aria-label="Breadcrumbs">
      <a href={linkTo('files')}>Files</a>
      {[root, ...names].map((name, at) => (
        <span key={names.slice(0, at).join('/')}>
          <a
            href={linkTo('files', { cid, path: names.slice(0, at).join('/') })}
            aria-current={at === names.length ? 'page' : undefined}
          >
            {name}
          </a>
        </span>
      ))}
    </nav>
  );
}

export function FileView({ params }: { params: Params }): VNode {
  const { cid = '', path = '', offset } = params;
  const live = useLive<FileEntry>(
    urlBelow('files', cid, path, { offset, limit: pageSize }),
    againMs,
  );
  const buttons = ({ name, pinName }: FileEntry): VNode => (
    <>
      {pinName !== null && <a href={linkTo('content', { cid })}>Copies and policy</a>}
      <Download cid={cid} path={path} name={name} />
    </>
  );
  return (
    <>
      <Breadcrumbs cid={cid} path={path} root={live.data?.pinName || shortCid(cid)} />
      <Loaded live={live}>
        {(entry) => (
          <Card title={entry.name || shortCid(entry.cid)} aside={buttons(entry)}>
            <p class="muted">
              {entry.type === 'file' &&
                `${size(entry.bytes)} · ${entry.mediaType?.split(';')[0]} · `}
              <code>{entry.cid}</code>
            </p>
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
