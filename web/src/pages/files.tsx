/** The names and the pins, with upload and the removal of many; or one of them. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { listOf } from '../../../src/base/words.ts';
import type { FilePage } from '../../../src/client/generated/types.ts';
import { act, eachOf } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { moment, plural, shortCid, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Card, Loaded, Table } from '../parts/layout.tsx';
import { PublicMark } from '../parts/publishing.tsx';
import { Upload } from '../parts/upload.tsx';
import { goTo, linkTo, onSubmit, type Params } from '../route.ts';
import { FileView, Orders } from './file-view.tsx';
import { NameDetail, Names } from './names.tsx';
import { type PageProps, whyNoChanges } from './page.ts';

const pageSize = 50;
/** Each page scans all pins. */
const everyMs = 10_000;

type Pin = FilePage['pins'][number];

const pinCid = (): Promise<void> =>
  act(
    {
      title: 'Pin a CID',
      body: (
        <>
          <p>The nodes ask the members, their kubos and the configured gateways for it.</p>
          <label>
            CID <input name="cid" required />
          </label>
          <label>
            Name <input name="name" maxLength={512} />
          </label>
        </>
      ),
      confirm: 'Pin',
    },
    ({ cid, name }) =>
      send('POST', 'v1/pins', { cid, name: name || undefined }).then(() => 'It is pinned.'),
  );

const remove = (pins: readonly Pin[]): Promise<void> =>
  act(
    {
      title: `Remove ${plural(pins.length, 'pin')}?`,
      body: (
        <p>
          Every node deletes its copies of{' '}
          {listOf(pins.map((pin) => pin.name || shortCid(pin.cid)))}, except for the versions of a
          name. This cannot be undone.
        </p>
      ),
      confirm: 'Remove',
      harmful: true,
    },
    async () => {
      let kept = 0;
      await eachOf(pins, async ({ cid }) => {
        const answer = await send<{ keptFor?: string[] }>('DELETE', urlOf(['v1', 'pins', cid]));
        if (answer.keptFor?.length) kept += 1;
      });
      const removed = kept === pins.length ? '' : `Removed ${plural(pins.length - kept, 'pin')}.`;
      const stays = kept === 1 ? 'stays as a version of a name' : 'stay as versions of names';
      return kept === 0 ? removed : `${removed} ${plural(kept, 'pin')} ${stays}.`;
    },
  );

function Pins({ params, blocked }: { params: Params; blocked: string | null }): VNode {
  const { sort, descending, contains, after } = params;
  const query = { sort, descending, contains, after, limit: pageSize };
  const live = useLive<FilePage>(urlOf(['v1', 'files'], query), everyMs);
  const [ticked, setTicked] = useState<readonly string[]>([]);
  // Only what is on the page can be removed.
  const chosen = live.data?.pins.filter(({ cid }) => ticked.includes(cid)) ?? [];
  const toggle = (cid: string): void =>
    setTicked(ticked.includes(cid) ? ticked.filter((one) => one !== cid) : [...ticked, cid]);
  const title = live.data ? `${plural(live.data.total, 'pin')}, ${size(live.data.bytes)}` : 'Pins';
  const all = live.data?.pins.map(({ cid }) => cid) ?? [];
  const hasAll = chosen.length === all.length;
  const buttons = (
    <>
      {all.length > 1 && (
        <button type="button" onClick={() => setTicked(hasAll ? [] : all)}>
          {hasAll ? 'Select none' : `Select these ${all.length}`}
        </button>
      )}
      {chosen.length > 0 && (
        <button type="button" disabled={blocked !== null} onClick={() => remove(chosen)}>
          Remove {chosen.length}
        </button>
      )}
      <button type="button" disabled={blocked !== null} onClick={pinCid}>
        Pin a CID
      </button>
    </>
  );
  const nameOf = (pin: Pin): VNode => (
    <span class="ticked">
      <input
        type="checkbox"
        aria-label={`Select ${pin.name || pin.cid}`}
        checked={ticked.includes(pin.cid)}
        onChange={() => toggle(pin.cid)}
      />
      <a class="file-name" href={linkTo('files', { cid: pin.cid })}>
        {pin.name || '(no name)'}
      </a>
      <PublicMark of={pin} />
    </span>
  );
  return (
    <Card title={title} aside={buttons}>
      <form
        key={contains ?? ''}
        class="filters"
        onSubmit={onSubmit((fields) => goTo('files', { sort, descending, ...fields }))}
      >
        <label class="wide">
          Name contains <input name="contains" type="search" defaultValue={contains} />
        </label>
        <button type="submit">Filter</button>
      </form>
      <div class="buttons">
        <Orders params={params} of={['name', 'size', 'date']} />
      </div>
      <Loaded live={live}>
        {({ pins, next }) => (
          <>
            <Table
              isCompact
              rows={pins}
              keyOf={({ cid }) => cid}
              empty={contains ? 'No name matches.' : 'No files yet.'}
              columns={{
                Name: nameOf,
                Size: ({ bytes }) => size(bytes),
                Added: ({ createdAt }) => moment(createdAt),
                CID: ({ given }) => <code title={given}>{shortCid(given)}</code>,
              }}
            />
            <nav class="buttons" aria-label="Pages of files">
              {after && <a href={linkTo('files', { sort, descending, contains })}>First page</a>}
              {next !== null && <a href={linkTo('files', { ...params, after: next })}>Next page</a>}
            </nav>
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Files({ status, params }: PageProps): VNode {
  const blocked = whyNoChanges(status);
  if (params.cid !== undefined) return <FileView params={params} blocked={blocked} />;
  if (params.name !== undefined) return <NameDetail params={params} blocked={blocked} />;
  return (
    <>
      <Upload blocked={blocked} />
      <Names params={params} />
      <Pins params={params} blocked={blocked} />
    </>
  );
}
