/** What a file was in the earlier versions of its name. */
import type { VNode } from 'preact';
import type { FileEntry, Name, NameHistory } from '#api/client/generated/types.ts';
import { moment, size } from '../format.ts';
import { usePolled } from '../live.ts';
import { linkTo } from '../route.ts';
import { findEntry } from '../tree.ts';
import { restore } from './edits.tsx';
import { Empty, Table } from './layout.tsx';

/** A version never changes, so it is asked for again only in case the request failed. */
const againMs = 30_000;

type Version = NameHistory['versions'][number];
type Earlier = Version & { readonly file: FileEntry };

/** Each content of the file once, with the newest version that has it. */
async function loadEarlier(versions: readonly Version[], path: string): Promise<Earlier[]> {
  const files = await Promise.all(versions.map(({ cid }) => findEntry(cid, path)));
  return versions.flatMap((version, at) => {
    const file = files[at];
    const isFirst = files.findIndex((one) => one?.cid === file?.cid) === at;
    return file && file.type !== 'directory' && isFirst ? [{ ...version, file }] : [];
  });
}

interface Props {
  readonly name: Name;
  readonly history: NameHistory;
  readonly file: FileEntry;
  readonly blocked: string | null;
}

export function FileVersions({ name, history, file: { path, cid }, blocked }: Props): VNode | null {
  const versions = history.versions.slice(1).filter(({ pin }) => pin !== 'missing');
  const key = JSON.stringify([path, versions.map(({ version }) => version)]);
  const { data, error } = usePolled(key, againMs, () => loadEarlier(versions, path));
  if (data === null)
    return error && <Empty>Earlier versions are not known: {error.message}.</Empty>;
  const earlier = data.filter(({ file }) => file.cid !== cid);
  if (earlier.length === 0) return null;
  return (
    <Table
      isCompact
      rows={earlier}
      keyOf={({ file }) => file.cid}
      columns={{
        'Earlier versions': (one) => (
          <a href={linkTo('files', { cid: one.cid, name: name.name, path })}>
            earlier version {one.version}
          </a>
        ),
        'As of': ({ createdAt }) => moment(createdAt),
        Size: ({ file }) => size(file.bytes),
        Action: (one) => (
          <span class="row-actions">
            <button
              type="button"
              aria-label={`Restore version ${one.version}`}
              disabled={blocked !== null}
              onClick={() => restore(name, one.cid, one.file)}
            >
              Restore
            </button>
          </span>
        ),
      }}
    />
  );
}
