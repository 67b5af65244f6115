/** This node's settings by section, each with its source. The cluster-wide ones can be changed. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { severities } from '#base/wire/fleet/alert-rules.ts';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { count, duration, plural, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Badge, Blocked, Card, Empty, Loaded, Table } from '../parts/layout.tsx';
import { type PageProps, whyNoChanges } from './page.ts';

interface Setting {
  readonly key: string;
  readonly value: unknown;
  readonly unit: string | null;
  readonly source: string;
  readonly clusterWide: boolean;
  readonly clusterValue: unknown;
  readonly description: string | null;
}

/** A filter that leaves no more settings than this opens their sections. */
const openedMax = 20;
/** Enough for all settings of an alert rule. */
const previewedMax = 4;

const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value);

/** The exact value with its unit, and a large one also in a unit that people read. */
function Value({ value, unit }: Pick<Setting, 'value' | 'unit'>): VNode {
  if (value === null) return <span class="muted">not set</span>;
  if (Array.isArray(value) && value.length === 0) return <span class="muted">none</span>;
  if (Array.isArray(value))
    return (
      <>
        {value.map(textOf).map((text) => (
          <div key={text}>
            <code>{text}</code>
          </div>
        ))}
      </>
    );
  if (typeof value !== 'number') return <code>{textOf(value)}</code>;
  const exact = unit ? `${count(value)} ${unit}` : String(value);
  if (value < 10_000 || (unit !== 'ms' && !unit?.startsWith('bytes'))) return <>{exact}</>;
  return (
    <>
      {unit === 'ms' ? duration(value) : `${size(value)}${unit.slice('bytes'.length)}`}
      <div class="muted">{exact}</div>
    </>
  );
}

const urlFor = ({ key }: Setting): string => urlOf(['v1', 'settings', key]);

function Field({ key, value }: Setting): VNode {
  const isSeverity = key.endsWith('.severity');
  if (typeof value !== 'boolean' && !isSeverity)
    return <input name="value" required defaultValue={textOf(value)} />;
  return (
    <select name="value">
      {(isSeverity ? severities : ['true', 'false']).map((choice) => (
        <option key={choice} selected={choice === textOf(value)}>
          {choice}
        </option>
      ))}
    </select>
  );
}

const change = (setting: Setting): Promise<void> =>
  act(
    {
      title: `Change ${setting.key}`,
      body: (
        <>
          <p>{setting.description}</p>
          {/* biome-ignore lint/a11y/noLabelWithoutControl: Field is the control */}
          <label>
            Value
            {setting.unit === 'ms' ? ' (ms, or such as 5m)' : setting.unit && ` (${setting.unit})`}
            {Field(setting)}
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
  Value,
  Source: ({ source, clusterValue }: Setting) => (
    <>
      <Badge tone={source === 'default' ? 'plain' : 'accent'}>{source}</Badge>
      {source !== 'cluster' && clusterValue !== null && (
        <div class="muted">overrides the cluster's {textOf(clusterValue)}</div>
      )}
    </>
  ),
};

function buttonsOf(setting: Setting, isBlocked: boolean): VNode {
  const button = (label: string, run: typeof change): VNode => (
    <button
      type="button"
      aria-label={`${label} ${setting.key}`}
      disabled={isBlocked}
      onClick={() => run(setting)}
    >
      {label}
    </button>
  );
  return (
    <span class="buttons">
      {button('Change', change)}
      {setting.clusterValue !== null && button('Reset', reset)}
    </span>
  );
}

/** Each alert rule is a section. Other settings go by the first part of their key. */
function sectionOf({ key }: Setting): string {
  const [first = '', ...rest] = key.split('.');
  if (key.startsWith('alerts.rules.')) return `alerts.rules.${rest[1]}`;
  return rest.length === 0 ? 'general' : first;
}

function briefOf({ value, unit }: Setting): string {
  if (Array.isArray(value)) return value.length === 0 ? 'none' : plural(value.length, 'item');
  return unit === 'ms' && typeof value === 'number' ? duration(value) : textOf(value ?? 'not set');
}

/** What a closed section shows: its first values, beginning with those that are set. */
function previewOf(section: string, settings: readonly Setting[]): string {
  const shown = settings
    .toSorted((a, b) => Number(a.source === 'default') - Number(b.source === 'default'))
    .slice(0, previewedMax)
    .map((setting) => `${setting.key.replace(`${section}.`, '')}: ${briefOf(setting)}`);
  const rest = settings.length - shown.length;
  return shown.join(', ') + (rest > 0 ? ` and ${rest} more` : '');
}

function Sections(props: { of: readonly Setting[]; isOpen: boolean; isBlocked: boolean }): VNode {
  if (props.of.length === 0) return <Empty>No setting matches.</Empty>;
  const Action = (setting: Setting): VNode => buttonsOf(setting, props.isBlocked);
  const sections = [...Map.groupBy(props.of, sectionOf)].map(([name, settings]) => {
    const set = settings.filter(({ source }) => source !== 'default').length;
    return (
      <details key={name} open={props.isOpen || (set > 0 && settings[0]?.clusterWide === true)}>
        <summary>
          <span>{name}</span> {set > 0 && <Badge tone="accent">{set} set</Badge>}
          <span class="muted">{previewOf(name, settings)}</span>
        </summary>
        <Table
          rows={settings}
          keyOf={({ key }) => key}
          columns={settings[0]?.clusterWide ? { ...columns, Action } : columns}
        />
      </details>
    );
  });
  return <div class="sections">{sections}</div>;
}

export function Settings({ status, params }: PageProps): VNode {
  const live = useLive<{ settings: readonly Setting[] }>('v1/settings', 5000);
  const [filter, setFilter] = useState(params.filter ?? '');
  const blocked = whyNoChanges(status);
  const matching =
    live.data?.settings.filter(({ key, description }) =>
      `${key} ${description ?? ''}`.toLowerCase().includes(filter.toLowerCase()),
    ) ?? [];
  const sections = (isClusterWide: boolean): VNode => (
    <Sections
      of={matching.filter(({ clusterWide }) => clusterWide === isClusterWide)}
      isOpen={matching.length <= openedMax}
      isBlocked={blocked !== null}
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
        {() => (
          <>
            <Card title="Cluster-wide">
              <Blocked reason={blocked} />
              {sections(true)}
            </Card>
            <Card
              title={`Only ${status.node.name}`}
              aside={<span class="muted">set in its configuration; applied at a restart</span>}
            >
              {sections(false)}
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
