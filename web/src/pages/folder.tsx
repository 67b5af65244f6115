/** One page of a folder's entries, in the order that the agent has sorted them in. */
import type { VNode } from 'preact';
import type { FileEntry } from '../../../src/client/generated/types.ts';
import { type ApiError, get } from '../api.ts';
import { count, size } from '../format.ts';
import type { Placed } from '../parts/edits.tsx';
import { Empty, Table } from '../parts/layout.tsx';
import { goTo, linkTo, onSubmit, type Params } from '../route.ts';
import { pathIn, urlBelow } from '../tree.ts';

const folderPageSize = 500;

/** What lies at the place. A folder that is too large to sort comes in its stored order. */
export function loadEntry({
  cid = '',
  path = '',
  offset,
  sort = 'name',
  descending,
}: Params): Promise<FileEntry> {
  const load = (order: Params): Promise<FileEntry> =>
    get(urlBelow('files', cid, path, { ...order, offset, limit: folderPageSize }));
  return load({ sort, descending }).catch((thrown: ApiError) => {
    if (thrown.code !== 'too-large') throw thrown;
    return load({});
  });
}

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

interface Props {
  readonly folder: FileEntry;
  readonly params: Params;
  actionsOf(entry: Placed): VNode;
}

export function Folder({
  folder: { path, entries, next, total },
  params,
  actionsOf,
}: Props): VNode {
  const offset = Number(params.offset) || 0;
  const isWhole = next === null && offset === 0;
  const placeOf = (name: string): Params => ({
    cid: params.cid,
    name: params.name,
    path: pathIn(path, name),
  });
  const linkAt = (at: number): string => linkTo('files', { ...params, offset: String(at) });
  return (
    <>
      {!isWhole && (
        <form
          class="filters"
          onSubmit={onSubmit(({ entry = '' }) => goTo('files', placeOf(entry)))}
        >
          <label class="wide">
            Open an entry by its exact name <input name="entry" required />
          </label>
          <button type="submit">Open</button>
        </form>
      )}
      {total !== undefined && total > 1 && (
        <div class="buttons">
          <Orders params={params} of={['name', 'size']} />
        </div>
      )}
      {!isWhole && entries.length > 0 && (
        <Empty>
          Entries {count(offset + 1)} to {count(offset + entries.length)}
          {total === undefined
            ? ' in their stored order; there are too many to sort'
            : ` of ${count(total)}`}
        </Empty>
      )}
      <Table
        isCompact
        rows={entries}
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
          Actions: (entry) => (
            <span class="row-actions">
              {actionsOf({ ...entry, path: pathIn(path, entry.name) })}
            </span>
          ),
        }}
      />
      <nav class="buttons" aria-label="Pages of files">
        {offset > 0 && <a href={linkAt(Math.max(0, offset - folderPageSize))}>Previous page</a>}
        {next !== null && <a href={linkAt(next)}>Next page</a>}
      </nav>
    </>
  );
}
