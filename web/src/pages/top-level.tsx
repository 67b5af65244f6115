/** The top level of the tree: the names, and the pins that no name holds. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { FilePage, PinWritten } from '#api/client/generated/types.ts';
import { listOf } from '#base/words.ts';
import { act, eachOf } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { moment, plural, shortCid, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Card, Loaded, Table } from '../parts/layout.tsx';
import { PublicMark } from '../parts/publishing.tsx';
import { ShareButton } from '../parts/sharing.tsx';
import { goTo, linkTo, onSubmit, type Params } from '../route.ts';
import { cidIn } from '../tree.ts';
import { Orders } from './folder.tsx';
import { type PageProps, whyNoChanges } from './page.ts';
import { whyKept } from './pin-detail.tsx';

const pageSize = 50;
/** Each page scans all pins, so beyond these it is renewed less often. */
const fewPins = 1000;

type Pin = FilePage['pins'][number];

const titleOf = ({ isName, name, cid }: Pin): string =>
  isName ? `@${name}` : name || shortCid(cid);
const rootOf = ({ isName, name, cid }: Pin): string => (isName ? `@${name}` : cid);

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

/** Content that was added under several names has a row for each, and one pin. */
const distinct = (rows: readonly Pin[]): Pin[] => [
  ...new Map(rows.map((row) => [row.cid, row])).values(),
];

const withOtherNames = (pin: Pin): string =>
  titleOf(pin) + (pin.otherNames ? ` (with its ${plural(pin.otherNames, 'other name')})` : '');

const remove = (pins: readonly Pin[]): Promise<void> =>
  act(
    {
      title: `Remove ${plural(pins.length, 'pin')}?`,
      body: (
        <p>
          Every node deletes its copies of {listOf(pins.map(withOtherNames))}, except for what a
          name or a share keeps. This cannot be undone.
        </p>
      ),
      confirm: 'Remove',
      harmful: true,
    },
    async () => {
      const stays: string[] = [];
      await eachOf(pins, async (pin) => {
        const kept = whyKept(await send<PinWritten>('DELETE', urlOf(['v1', 'pins', pin.cid])));
        if (kept !== null) stays.push(`${titleOf(pin)} stays pinned ${kept}.`);
      });
      const removed = pins.length - stays.length;
      return [...(removed > 0 ? [`Removed ${plural(removed, 'pin')}.`] : []), ...stays].join(' ');
    },
  );

export function TopLevel({ status, params }: Pick<PageProps, 'status' | 'params'>): VNode {
  const blocked = whyNoChanges(status);
  const everyMs = (status.replication?.pins ?? fewPins) < fewPins ? 2000 : 10_000;
  const { sort, descending, contains, after } = params;
  const query = { tree: 'true', sort, descending, contains, after, limit: pageSize };
  const live = useLive<FilePage>(urlOf(['v1', 'files'], query), everyMs);
  const [ticked, setTicked] = useState<readonly string[]>([]);
  // Only what is on the page can be removed. A name is removed on its own page.
  const loose = live.data?.pins.filter(({ isName }) => !isName) ?? [];
  const chosen = loose.filter(({ cid }) => ticked.includes(cid));
  const toggle = (cid: string): void =>
    setTicked(ticked.includes(cid) ? ticked.filter((one) => one !== cid) : [...ticked, cid]);
  const title = live.data
    ? `${plural(live.data.total, 'item')}, ${size(live.data.bytes)}`
    : 'Files';
  const all = loose.map(({ cid }) => cid);
  const hasAll = chosen.length === all.length;
  const buttons = (
    <>
      {all.length > 1 && (
        <button type="button" onClick={() => setTicked(hasAll ? [] : all)}>
          {hasAll ? 'Select none' : `Select these ${all.length}`}
        </button>
      )}
      {chosen.length > 0 && (
        <button type="button" disabled={blocked !== null} onClick={() => remove(distinct(chosen))}>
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
      {pin.isName ? (
        <span class="no-tick" />
      ) : (
        <input
          type="checkbox"
          aria-label={`Select ${pin.name || pin.cid}`}
          checked={ticked.includes(pin.cid)}
          onChange={() => toggle(pin.cid)}
        />
      )}
      <a class="file-name" href={linkTo('files', { cid: rootOf(pin) })}>
        {pin.name ? titleOf(pin) : '(no name)'}
      </a>
      <PublicMark of={pin} />
    </span>
  );
  const actionsOf = (pin: Pin): VNode => (
    <span class="row-actions">
      <ShareButton path={rootOf(pin)} title={titleOf(pin)} blocked={blocked} />
      {pin.isName ? (
        <a href={linkTo('files', { name: pin.name })} aria-label={`History of @${pin.name}`}>
          History
        </a>
      ) : (
        <a href={linkTo('files', { pin: pin.cid })} aria-label={`Copies of ${titleOf(pin)}`}>
          Copies
        </a>
      )}
    </span>
  );
  // A CID in the filter opens that content.
  const apply = (fields: Params): void => {
    const cid = cidIn(fields.text);
    goTo(
      'files',
      cid === undefined ? { sort, descending, contains: fields.text?.replace(/^@/, '') } : { cid },
    );
  };
  return (
    <Card title={title} aside={buttons}>
      <form key={contains ?? ''} class="filters" onSubmit={onSubmit(apply)}>
        <label class="wide">
          Name contains <input name="text" type="search" defaultValue={contains} />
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
              keyOf={(pin) => `${rootOf(pin)} ${pin.name}`}
              empty={contains ? 'No name matches.' : 'No files yet.'}
              columns={{
                Name: nameOf,
                Size: ({ bytes }) => size(bytes),
                Date: ({ createdAt }) => moment(createdAt),
                CID: ({ given }) => <code title={given}>{shortCid(given)}</code>,
                Actions: actionsOf,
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
