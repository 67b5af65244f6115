/** The pins by name, size or date, with upload and the removal of many; or one place in a pin. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { listOf } from '../../../src/base/words.ts';
import type { FilePage } from '../../../src/client/generated/types.ts';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { moment, plural, shortCid, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Card, Loaded, Table } from '../parts/layout.tsx';
import { Upload } from '../parts/upload.tsx';
import { goTo, linkTo, onSubmit, type Params } from '../route.ts';
import { FileView, Orders, Pages } from './file-view.tsx';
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
          {listOf(pins.map((pin) => pin.name || shortCid(pin.cid)))}. This cannot be undone.
        </p>
      ),
      confirm: 'Remove',
      harmful: true,
    },
    async () => {
      for (const { cid } of pins) await send('DELETE', urlOf(['v1', 'pins', cid]));
      return `Removed ${plural(pins.length, 'pin')}.`;
    },
  );

function Pins({ params, blocked }: { params: Params; blocked: string | null }): VNode {
  const { sort, descending, contains, offset } = params;
  const query = { sort, descending, contains, offset, limit: pageSize };
  const live = useLive<FilePage>(urlOf(['v1', 'files'], query), everyMs);
  const [ticked, setTicked] = useState<readonly string[]>([]);
  // Only what is on the page can be removed.
  const chosen = live.data?.pins.filter(({ cid }) => ticked.includes(cid)) ?? [];
  const toggle = (cid: string): void =>
    setTicked(ticked.includes(cid) ? ticked.filter((one) => one !== cid) : [...ticked, cid]);
  const title = live.data ? `${plural(live.data.total, 'pin')}, ${size(live.data.bytes)}` : 'Pins';
  const buttons = (
    <>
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
      <a href={linkTo('files', { cid: pin.cid })}>{pin.name || '(no name)'}</a>
    </span>
  );
  return (
    <Card title={title} aside={buttons}>
      <form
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
        {({ pins, total }) => (
          <>
            <Table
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
            <Pages
              params={params}
              size={pageSize}
              hasNext={Number(offset ?? 0) + pageSize < total}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Files({ status, params }: PageProps): VNode {
  if (params.cid !== undefined) return <FileView params={params} />;
  const blocked = whyNoChanges(status);
  return (
    <>
      <Upload blocked={blocked} />
      <Pins params={params} blocked={blocked} />
    </>
  );
}
