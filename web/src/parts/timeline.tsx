/** A node's latest events, newest first, each with its cause. */
import type { VNode } from 'preact';
import { type AnyEvent, type EventNames, eventText } from '#base/wording/event-text.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { get, urlOf } from '../api.ts';
import { moment } from '../format.ts';
import { type Live, usePolled } from '../live.ts';
import { Empty } from './layout.tsx';

interface EventPage extends EventNames {
  readonly events: readonly AnyEvent[];
  readonly next: number;
  readonly restarted: boolean;
}

/** Loads the last `limit` events once, and then only the new ones. `asked` is another member. */
export const useEvents = (
  limit: number,
  { node, members }: StatusPage,
  asked?: string,
): Live<EventPage> =>
  usePolled<EventPage>(`events ${limit} ${asked}`, 1500, async (known) => {
    const page = await get<EventPage>(
      urlOf(['v1', 'events'], { last: limit, after: known?.next, limit, node: asked }),
    );
    const earlier = known === null || page.restarted ? [] : known.events;
    const given = Object.entries({ ...known?.names, ...page.names }).slice(-2 * limit);
    // An agent that is busy or stopping answers without names.
    const names = [...members.map(({ peerId, name }) => [peerId, name]), ...given];
    const events = [...earlier, ...page.events].slice(-limit);
    return { node: asked ?? node.name, ...page, events, names: Object.fromEntries(names) };
  });

export function Timeline({
  events,
  names,
  withData,
}: {
  events: readonly AnyEvent[];
  names: EventNames;
  withData?: boolean;
}): VNode {
  if (events.length === 0) return <Empty>No events.</Empty>;
  return (
    <ol class="timeline">
      {events.toReversed().map((event) => {
        const { title, cause, level } = eventText(event, names);
        const text = [
          <span key="title">{title}</span>,
          cause && (
            <span key="cause" class="muted">
              {cause}
            </span>
          ),
        ];
        return (
          <li key={event.seq} class={level}>
            <time dateTime={event.at}>{moment(event.at)}</time>
            {withData ? (
              <details>
                <summary>{text}</summary>
                <pre>{JSON.stringify({ type: event.type, ...event.data }, null, 2)}</pre>
              </details>
            ) : (
              <div>{text}</div>
            )}
          </li>
        );
      })}
    </ol>
  );
}
