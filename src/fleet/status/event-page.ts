/** Reads a page of this node's events, with the names of the members and pins that they mention. */
import type { CidText, Ms } from '#base/brand.ts';
import { within } from '#base/system/deadline.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { AgentEvent, EventLog } from '#cluster/telemetry/event-log.ts';
import type { StatusPage } from './status-document.ts';

/** Events explain a hung catalog or a failed join, so they do not wait long for names. */
const lookupMsMax: Ms = 500;

export interface EventPageDeps {
  readonly events: Pick<EventLog, 'after' | 'since' | 'nextSeq'>;
  readonly status: () => Promise<StatusPage>;
  readonly pins: (cids: CidText[]) => Promise<readonly (PinRecord | null)[]>;
}

export interface EventRange {
  readonly after: number;
  readonly limit: number;
  /** The page begins no earlier than this many events before the newest. */
  readonly last: number | null;
}

interface EventNames {
  readonly node?: string;
  readonly names: Record<string, string>;
}

export interface EventPage extends EventNames {
  readonly events: readonly AgentEvent[];
  readonly next: number;
  /** `after` is from another history: this node was set up anew since. */
  readonly restarted: boolean;
}

async function namesIn(deps: EventPageDeps, events: readonly AgentEvent[]): Promise<EventNames> {
  const { node, members, departed } = await deps.status();
  const mentioned = new Set(JSON.stringify(events).match(/\w{40,}/g));
  const peers = [...departed, ...members].filter(({ peerId }) => mentioned.has(peerId));
  const cids = [...new Set(events.flatMap(({ data }) => ('cid' in data ? (data.cid ?? []) : [])))];
  const pins = cids.length > 0 ? await deps.pins(cids) : [];
  const names = Object.fromEntries([
    ...peers.map(({ peerId, name }) => [peerId, name]),
    ...pins.flatMap((pin) => (pin?.name ? [[pin.cid, pin.name]] : [])),
  ]);
  return { node: node.name, names };
}

/** The number after which the newest `count` events come. Numbers jump at a crash. */
function beforeLast({ events }: EventPageDeps, count: number): number {
  const recent = events.after(0, Number.POSITIVE_INFINITY);
  return recent.at(-count - 1)?.seq ?? (recent[0]?.seq ?? 1) - 1;
}

export async function readEventPage(deps: EventPageDeps, range: EventRange): Promise<EventPage> {
  const restarted = range.after >= (deps.events.nextSeq() ?? Number.POSITIVE_INFINITY);
  const earliest = range.last === null ? 0 : beforeLast(deps, range.last);
  const after = Math.max(restarted ? 0 : range.after, earliest);
  const events = await deps.events.since(after, range.limit);
  const named = await within(lookupMsMax, 'names', namesIn(deps, events)).catch(() => ({
    names: {},
  }));
  return { events, next: events.at(-1)?.seq ?? after, restarted, ...named };
}
