/** The small building blocks of the pages. */
import type { ComponentChildren, VNode } from 'preact';
import { duration, unknown } from '../format.ts';
import { type Live, useNow } from '../live.ts';
import { linkTo } from '../route.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'accent' | 'plain';

interface Parent {
  readonly children?: ComponentChildren;
}

export const Badge = ({ tone = 'plain', children }: Parent & { tone?: Tone }): VNode => (
  <span class={`badge ${tone}`}>{children}</span>
);

export const Empty = ({ children }: Parent): VNode => <p class="empty">{children}</p>;

/** Says why the buttons nearby are disabled. */
export const Blocked = ({ reason }: { reason: string | null }): VNode | null =>
  reason === null ? null : <Empty>Changes are disabled: {reason}.</Empty>;

export const Card = (props: Parent & { title: string; aside?: ComponentChildren }): VNode => (
  <section class="card" aria-label={props.title}>
    <header>
      <h2>{props.title}</h2>
      <div class="buttons">{props.aside}</div>
    </header>
    {props.children}
  </section>
);

export const Stat = (props: { label: string; value: string; note: string; tone?: Tone }): VNode => (
  <div class="card stat">
    <dt>{props.label}</dt>
    <dd class="value">{props.value}</dd>
    <dd class={`note ${props.tone ?? 'plain'}`}>{props.note}</dd>
  </div>
);

export const Facts = ({ of }: { of: Readonly<Record<string, ComponentChildren>> }): VNode => (
  <dl class="facts">
    {Object.entries(of).map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value ?? unknown}</dd>
      </div>
    ))}
  </dl>
);

/** A filter that applies as soon as it is chosen. */
export const Choice = (props: {
  label: string;
  name: string;
  value?: string | undefined;
  of: readonly string[];
  /** What is shown in place of a value. */
  titles?: Readonly<Record<string, string>>;
}): VNode => (
  <label>
    {props.label}
    <select name={props.name} onChange={({ currentTarget }) => currentTarget.form?.requestSubmit()}>
      <option value="">{props.titles?.[''] ?? 'any'}</option>
      {props.of.map((value) => (
        <option key={value} value={value} selected={value === props.value}>
          {props.titles?.[value] ?? value}
        </option>
      ))}
    </select>
  </label>
);

export function Meter(props: {
  percent: number | null | undefined;
  tone?: Tone;
  text?: string;
}): VNode {
  const { percent, tone = 'accent' } = props;
  if (typeof percent !== 'number') return <>{unknown}</>;
  return (
    <span class="meter">
      <span class="track" aria-hidden="true">
        <span class={tone} style={{ width: `${Math.min(100, percent)}%` }} />
      </span>
      {props.text ?? `${Math.round(percent)}%`}
    </span>
  );
}

export interface Order {
  readonly heading: string;
  readonly isDescending: boolean;
}

interface Sorting {
  /** Those by which the rows can be sorted. */
  readonly headings: readonly string[];
  readonly order: Order;
  readonly onChange: (order: Order) => void;
}

function Heading({ heading, sorting }: { heading: string; sorting: Sorting | undefined }): VNode {
  if (!sorting?.headings.includes(heading)) return <th scope="col">{heading}</th>;
  const { order, onChange } = sorting;
  const isChosen = order.heading === heading;
  const direction = order.isDescending ? 'descending' : 'ascending';
  const sort = (): void => onChange({ heading, isDescending: isChosen && !order.isDescending });
  return (
    <th scope="col" aria-sort={isChosen ? direction : undefined}>
      <button type="button" onClick={sort}>
        {heading}
      </button>
    </th>
  );
}

interface TableProps<Row> {
  readonly sorting?: Sorting;
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  readonly columns: Readonly<Record<string, (row: Row) => ComponentChildren>>;
  readonly empty?: string;
  /** On a narrow screen the cells after the first share a line, without their headings. */
  readonly isCompact?: boolean;
}

/** On a narrow screen each row becomes a list, so each cell carries its heading. */
export function Table<Row>(props: TableProps<Row>): VNode {
  const { rows, keyOf, columns, empty, isCompact, sorting } = props;
  if (rows.length === 0) return <Empty>{empty}</Empty>;
  return (
    <table class={isCompact ? 'compact' : undefined}>
      <thead>
        <tr>
          {Object.keys(columns).map((heading) => (
            <Heading key={heading} heading={heading} sorting={sorting} />
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={keyOf(row)}>
            {Object.entries(columns).map(([heading, cell]) => (
              <td key={heading} data-heading={heading}>
                <div>{cell(row)}</div>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Data older than this says how old it is. */
const freshMsMax = 5000;

export const Age = ({ sinceMs }: { sinceMs: number }): VNode => <>{duration(useNow() - sinceMs)}</>;

const NeedsToken = (): VNode => (
  <p class="notice plain">
    <span>
      This needs a token. <a href={linkTo('files')}>Sign in</a>
    </span>
  </p>
);

/** Shows live data, with its age if it could not be renewed or if the agent's copy lags. */
export function Loaded<T>({
  live,
  children,
}: {
  live: Live<T>;
  children(data: T): ComponentChildren;
}): VNode {
  const { data, error, atMs } = live;
  if (data === null) {
    if (error === null) return <Empty>Loading…</Empty>;
    if (error.status === 0) return <Empty>Not loaded: {error.message}.</Empty>;
    if (error.status === 401) return <NeedsToken />;
    return <p class="notice warn">{error.message}</p>;
  }
  const { staleMs = 0 } = data as { staleMs?: number | null };
  // A lost connection has one notice for the whole page.
  const isOld = error === null ? staleMs === null || staleMs > freshMsMax : error.status !== 0;
  return (
    <>
      {isOld && (
        <p class="notice warn">
          {staleMs === null
            ? 'The age of this data is unknown'
            : ['This is ', <Age key="age" sinceMs={atMs - staleMs} />, ' old']}
          : {error?.message ?? 'this node does not hear a leader'}.
        </p>
      )}
      {children(data)}
    </>
  );
}
