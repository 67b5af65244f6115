/** This node's events as a timeline, with a filter. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type AnyEvent, eventText } from '../../../src/wire/event-text.ts';
import { Card, Loaded } from '../parts/layout.tsx';
import { Timeline, useEvents } from '../parts/timeline.tsx';
import type { PageProps } from './page.ts';

const eventsMax = 500;

export function Events({ status }: PageProps): VNode {
  const live = useEvents(eventsMax, status);
  const [filter, setFilter] = useState('');
  const [onlyProblems, setOnlyProblems] = useState(false);
  const matches = (event: AnyEvent): boolean => {
    const { title, cause, level } = eventText(event, live.data ?? {});
    const hasText = `${event.type} ${title} ${cause}`.toLowerCase().includes(filter.toLowerCase());
    return hasText && (!onlyProblems || level === 'bad' || level === 'warn');
  };
  return (
    <Card title={`The last ${eventsMax} events of ${status.node.name}`}>
      <div class="filters">
        <label class="wide">
          Filter{' '}
          <input type="search" onInput={({ currentTarget }) => setFilter(currentTarget.value)} />
        </label>
        <button
          type="button"
          aria-pressed={onlyProblems}
          onClick={() => setOnlyProblems(!onlyProblems)}
        >
          Only problems
        </button>
      </div>
      <Loaded live={live}>
        {(page) => <Timeline events={page.events.filter(matches)} names={page} withData />}
      </Loaded>
    </Card>
  );
}
