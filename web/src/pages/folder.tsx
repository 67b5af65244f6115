/** One page of a folder's entries, in the order that the agent has sorted them in. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { FileEntry, FolderEntry } from '#api/client/generated/types.ts';
import { type ApiError, get } from '../api.ts';
import { count, moment, size } from '../format.ts';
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
  contains,
}: Params): Promise<FileEntry> {
  const load = (order: Params): Promise<FileEntry> =>
    get(urlBelow('files', cid, path, { ...order, offset, limit: folderPageSize }));
  return load({ sort, descending, contains }).catch((thrown: ApiError) => {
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
  /** The buttons for the ticked entries. */
  actionsOfAll(entries: readonly Placed[]): VNode;
}

export function Folder({
  folder: { path, entries, next, total },
  params,
  actionsOf,
  actionsOfAll,
}: Props): VNode {
  const [ticked, setTicked] = useState<readonly string[]>([]);
  const chosen = entries.filter(({ name }) => ticked.includes(name));
  const isAllChosen = chosen.length > 0 && chosen.length === entries.length;
  const toggle = (name: string): void =>
    setTicked(ticked.includes(name) ? ticked.filter((one) => one !== name) : [...ticked, name]);
  const placed = (entry: FolderEntry): Placed => ({ ...entry, path: pathIn(path, entry.name) });
  const isFiltered = Boolean(params.contains) && total !== undefined;
  const offset = Number(params.offset) || 0;
  const isWhole = next === null && offset === 0;
  const emptyText = isWhole ? 'The folder is empty.' : 'The folder has no more entries.';
  const placeOf = (name: string): Params => ({
    cid: params.cid,
    name: params.name,
    path: pathIn(path, name),
  });
  const linkAt = (at: number): string => linkTo('files', { ...params, offset: String(at) });
  return (
    <>
      {total !== undefined && (total > 1 || isFiltered) && (
        <form
          class="filters"
          onSubmit={onSubmit(({ part }) =>
            goTo('files', { ...params, offset: undefined, contains: part || undefined }),
          )}
        >
          <label class="wide">
            Name contains <input name="part" type="search" defaultValue={params.contains} />
          </label>
          <button type="submit">Filter</button>
        </form>
      )}
      {total === undefined && (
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
      {((total ?? entries.length) > 1 || chosen.length > 0) && (
        <div class="buttons">
          {total !== undefined && <Orders params={params} of={['name', 'size']} />}
          <button
            type="button"
            onClick={() => setTicked(isAllChosen ? [] : entries.map(({ name }) => name))}
          >
            {isAllChosen ? 'Select none' : 'Select all'}
          </button>
          {chosen.length > 0 && actionsOfAll(chosen.map(placed))}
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
        empty={isFiltered ? 'No name contains that.' : emptyText}
        columns={{
          Name: ({ name, type }) => (
            <span class="ticked">
              <input
                type="checkbox"
                aria-label={`Select ${name}`}
                checked={ticked.includes(name)}
                onChange={() => toggle(name)}
              />
              <a class="file-name" href={linkTo('files', placeOf(name))}>
                {name}
                {type === 'directory' && '/'}
              </a>
            </span>
          ),
          Type: ({ type, mediaType }) =>
            type === 'directory' ? 'folder' : (mediaType?.split(';')[0] ?? type),
          Size: ({ bytes }) => size(bytes),
          ...(entries.some(({ modifiedAt }) => modifiedAt) && {
            Modified: ({ modifiedAt }: FolderEntry) => modifiedAt && moment(modifiedAt),
          }),
          Actions: (entry) => <span class="row-actions">{actionsOf(placed(entry))}</span>,
        }}
      />
      <nav class="buttons" aria-label="Pages of files">
        {offset > 0 && <a href={linkAt(Math.max(0, offset - folderPageSize))}>Previous page</a>}
        {next !== null && <a href={linkAt(next)}>Next page</a>}
      </nav>
    </>
  );
}
