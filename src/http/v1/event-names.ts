/** Looks up the names of the members and pins that events mention by peer id or CID. */

import type { Ms } from '../../base/brand.ts';
import type { AgentEvent } from '../../node/telemetry/event-log.ts';
import { within } from '../../system/deadline.ts';
import type { Agent } from '../agent.ts';

type Deps = Pick<Agent, 'query' | 'status'>;

/** Events explain a hung catalog or a failed join, so they do not wait long for names. */
const lookupMsMax: Ms = 500;

interface EventNames {
  readonly node?: string;
  readonly names: Record<string, string>;
}

async function lookUp(agent: Deps, events: readonly AgentEvent[]): Promise<EventNames> {
  const { node, members, departed } = await agent.status();
  const mentioned = new Set(JSON.stringify(events).match(/\w{40,}/g));
  const peers = [...departed, ...members].filter(({ peerId }) => mentioned.has(peerId));
  const cids = [...new Set(events.flatMap(({ data }) => ('cid' in data ? data.cid : [])))];
  const how = { consistency: 'local', timeoutMs: lookupMsMax } as const;
  const pins = cids.length > 0 ? (await agent.query('pins.getMany', { cids }, how)).value.pins : [];
  const names = Object.fromEntries([
    ...peers.map(({ peerId, name }) => [peerId, name]),
    ...pins.flatMap((pin) => (pin?.name ? [[pin.cid, pin.name]] : [])),
  ]);
  return { node: node.name, names };
}

export const namesIn = (agent: Deps, events: readonly AgentEvent[]): Promise<EventNames> =>
  within(lookupMsMax, 'names', lookUp(agent, events)).catch(() => ({ names: {} }));
