/** Every pin with its copies, a page at a time, filtered by name, label, state or node. */

import type { VNode } from 'preact';
import type { ShownPin } from '#files/pins/listing.ts';
import { get, urlOf } from '../api.ts';
import { count, shortCid, size } from '../format.ts';
import { usePolled } from '../live.ts';
import { Card, Choice, Loaded, Table } from '../parts/layout.tsx';
import { PublicMark } from '../parts/publishing.tsx';
import { goTo, linkTo, onSubmit, type Params } from '../route.ts';
import { cidIn } from '../tree.ts';
import { namesDown, type PageProps } from './page.ts';
import { Copies, Labels } from './pin-detail.tsx';
import { useVersions } from './pin-versions.ts';

const pageSize = 50;
/** A filter that matches little is followed for this many requests before the user is asked. */
const requestsMax = 5;
const states = ['pinned', 'under-replicated', 'queued', 'fetching', 'failed', 'unavailable'];

interface PinPage {
  readonly pins: readonly (ShownPin & { readonly public: boolean })[];
  readonly next: string | null;
}

async function loadPins(query: Params): Promise<PinPage> {
  let page: PinPage = { pins: [], next: query.after ?? '' };
  for (let asked = 0; asked < requestsMax && page.pins.length === 0 && page.next !== null; asked++)
    page = await get(urlOf(['v1', 'pins'], { ...query, after: page.next, limit: pageSize }));
  return page;
}

export function PinList({ status, params }: PageProps): VNode {
  const { name, label, state, node, after } = params;
  const down = namesDown(status);
  const filter = { name, label, state, node };
  const isFiltered = Object.values(filter).some(Boolean);
  const key = JSON.stringify([filter, after]);
  const live = usePolled(key, isFiltered ? 5000 : 2000, () => loadPins({ ...filter, after }));
  const versions = useVersions(live.data?.pins ?? []);
  const view = 'copies';
  // A CID in the name field opens that pin.
  const apply = (fields: Params): void => {
    const pin = cidIn(fields.name);
    goTo('files', pin === undefined ? { view, ...fields } : { pin });
  };
  return (
    <Card title={status.replication ? `Pins (${count(status.replication.pins)})` : 'Pins'}>
      <form key={JSON.stringify(filter)} class="filters" onSubmit={onSubmit(apply)}>
        <label>
          Name or CID <input name="name" type="search" defaultValue={name} />
        </label>
        <label>
          Label <input name="label" placeholder="key=value" defaultValue={label} />
        </label>
        <Choice label="State" name="state" value={state} of={states} />
        <Choice
          label="Node"
          name="node"
          value={node}
          of={status.members.map((member) => member.name)}
        />
        <button type="submit">Filter</button>
      </form>
      <Loaded live={live}>
        {({ pins, next }) => (
          <>
            <Table
              rows={pins}
              keyOf={({ cid }) => cid}
              empty={
                next !== null
                  ? 'No match so far. The next page looks further.'
                  : isFiltered
                    ? 'No pin matches.'
                    : 'No pins yet.'
              }
              columns={{
                Name: (pin) => (
                  <>
                    <a href={linkTo('files', { pin: pin.cid })}>{pin.name || '(no name)'}</a>
                    <PublicMark of={pin} />
                    {versions?.has(pin.cid) && <div class="muted">{versions.get(pin.cid)}</div>}
                  </>
                ),
                CID: ({ given }) => <code title={given}>{shortCid(given)}</code>,
                Size: ({ bytes }) => size(bytes),
                Copies: (pin) => <Copies pin={pin} />,
                Nodes: ({ copies }) =>
                  copies
                    .map((copy) => (down.includes(copy.node) ? `${copy.node} (down)` : copy.node))
                    .join(', '),
                Labels: (pin) => <Labels pin={pin} />,
              }}
            />
            <nav class="buttons" aria-label="Pages of pins">
              {after && <a href={linkTo('files', { view, ...filter })}>First page</a>}
              {next !== null && (
                <a href={linkTo('files', { view, ...filter, after: next })}>Next page</a>
              )}
            </nav>
          </>
        )}
      </Loaded>
    </Card>
  );
}
