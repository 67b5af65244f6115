/** Every setting of this node with its source. The cluster-wide ones can be changed here. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { duration, size, unknown } from '../format.ts';
import { useLive } from '../live.ts';
import { Badge, Card, Loaded, Table } from '../parts/layout.tsx';
import type { PageProps } from './page.ts';

interface Setting {
  readonly key: string;
  readonly value: unknown;
  readonly unit: string | null;
  readonly source: string;
  readonly clusterWide: boolean;
  readonly clusterValue: unknown;
  readonly description: string | null;
}

const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value);

/** A large number of milliseconds or bytes is also shown in a unit that people read. */
function unitOf({ value, unit }: Setting): string {
  if (typeof value !== 'number' || value < 10_000) return unit || unknown;
  const friendly = unit === 'ms' ? duration(value) : unit === 'bytes' ? size(value) : null;
  return friendly === null ? unit || unknown : `${unit} (${friendly})`;
}

const urlFor = ({ key }: Setting): string => urlOf(['v1', 'settings', key]);

const change = (setting: Setting): Promise<void> =>
  act(
    {
      title: `Change ${setting.key}`,
      body: (
        <>
          <p>{setting.description}</p>
          <label>
            Value{setting.unit && ` (${setting.unit})`}
            <input name="value" required defaultValue={textOf(setting.value)} />
          </label>
          <p>It applies at once to every node whose own configuration does not set it.</p>
        </>
      ),
      confirm: 'Save',
    },
    async ({ value }) => {
      const { key, source } = await send<Setting>('PUT', urlFor(setting), { value });
      if (source === 'cluster') return `${key} is changed.`;
      return `${key} is set for the cluster, but this node keeps the value from its ${source}.`;
    },
  );

const reset = (setting: Setting): Promise<void> =>
  act(
    {
      title: `Reset ${setting.key}?`,
      body: <p>The cluster goes back to the default.</p>,
      confirm: 'Reset',
    },
    () => send('DELETE', urlFor(setting)).then(() => `${setting.key} is reset.`),
  );

const columns = {
  Setting: ({ key, description }: Setting) => (
    <>
      <code>{key}</code>
      {description && <div class="muted">{description}</div>}
    </>
  ),
  Value: ({ value }: Setting) => <code>{textOf(value)}</code>,
  Unit: unitOf,
  Source: ({ source, clusterValue }: Setting) => (
    <>
      <Badge tone={source === 'default' ? 'plain' : 'accent'}>{source}</Badge>
      {source !== 'cluster' && clusterValue !== null && (
        <div class="muted">overrides the cluster's {textOf(clusterValue)}</div>
      )}
    </>
  ),
};

const Buttons = (setting: Setting): VNode => (
  <span class="buttons">
    <button type="button" aria-label={`Change ${setting.key}`} onClick={() => change(setting)}>
      Change
    </button>
    {setting.clusterValue !== null && (
      <button type="button" aria-label={`Reset ${setting.key}`} onClick={() => reset(setting)}>
        Reset
      </button>
    )}
  </span>
);

export function Settings({ status, params }: PageProps): VNode {
  const live = useLive<{ settings: readonly Setting[] }>('v1/settings', 5000);
  const [filter, setFilter] = useState(params.filter ?? '');
  const table = (settings: readonly Setting[], wide: boolean): VNode => (
    <Table
      rows={settings.filter(
        ({ key, clusterWide }) =>
          clusterWide === wide && key.toLowerCase().includes(filter.toLowerCase()),
      )}
      keyOf={({ key }) => key}
      empty="No setting matches."
      columns={wide ? { ...columns, Action: Buttons } : columns}
    />
  );
  return (
    <>
      <div class="card filters">
        <label class="wide">
          Filter{' '}
          <input
            type="search"
            value={filter}
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
        </label>
      </div>
      <Loaded live={live}>
        {({ settings }) => (
          <>
            <Card title="Cluster-wide">{table(settings, true)}</Card>
            <Card
              title={`Only ${status.node.name}`}
              aside={<span class="muted">set in its configuration; applied at a restart</span>}
            >
              {table(settings, false)}
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
