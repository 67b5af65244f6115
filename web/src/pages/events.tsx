/** A node's events as a timeline, a page at a time, with a filter. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type AnyEvent, eventText, isRoutine } from '#base/wording/event-text.ts';
import { count } from '../format.ts';
import { Card, Loaded } from '../parts/layout.tsx';
import { MemberChoice } from '../parts/member-choice.tsx';
import { Timeline, useEvents } from '../parts/timeline.tsx';
import type { PageProps } from './page.ts';

const eventsMax = 500;
const pageSize = 25;

interface View {
  readonly filter: string;
  readonly onlyProblems: boolean;
  readonly withRoutine: boolean;
  /** The newest event of an older page, so that new events do not shift it. */
  readonly fromSeq: number | null;
}

export function Events({ status, params: { node } }: PageProps): VNode {
  const live = useEvents(eventsMax, status, node);
  const [view, setView] = useState<View>({
    filter: '',
    onlyProblems: false,
    withRoutine: false,
    fromSeq: null,
  });
  const { filter, onlyProblems, withRoutine, fromSeq } = view;
  const change = (changes: Partial<View>): void => setView({ ...view, fromSeq: null, ...changes });
  const matches = (event: AnyEvent): boolean => {
    const { title, cause, level } = eventText(event, live.data ?? {});
    const isProblem = level === 'bad' || level === 'warn';
    if (onlyProblems && !isProblem) return false;
    if (filter === '') return withRoutine || isProblem || !isRoutine(event);
    return `${event.type} ${title} ${cause}`.toLowerCase().includes(filter.toLowerCase());
  };
  const newestFirst = live.data?.events.filter(matches).toReversed() ?? [];
  const found = newestFirst.findIndex(({ seq }) => fromSeq === null || seq <= fromSeq);
  const start = Math.max(0, found);
  const shown = newestFirst.slice(start, start + pageSize);
  const older = newestFirst[start + pageSize];
  const newer = start > pageSize ? newestFirst[start - pageSize] : undefined;
  return (
    <Card
      title={`Events of ${node ?? status.node.name}`}
      aside={<MemberChoice status={status} page="events" node={node} />}
    >
      <div class="filters">
        <label class="wide">
          Filter{' '}
          <input
            type="search"
            onInput={({ currentTarget }) => change({ filter: currentTarget.value })}
          />
        </label>
        <button
          type="button"
          aria-pressed={onlyProblems}
          onClick={() => change({ onlyProblems: !onlyProblems })}
        >
          Only problems
        </button>
        <button
          type="button"
          aria-pressed={withRoutine}
          onClick={() => change({ withRoutine: !withRoutine })}
        >
          Routine events
        </button>
      </div>
      <Loaded live={live}>
        {(page) => <Timeline events={shown.toReversed()} names={page} withData />}
      </Loaded>
      {shown.length < newestFirst.length && (
        <nav class="buttons" aria-label="Pages of events">
          <button
            type="button"
            disabled={start === 0}
            onClick={() => change({ fromSeq: newer?.seq ?? null })}
          >
            Newer
          </button>
          <button
            type="button"
            disabled={older === undefined}
            onClick={() => change({ fromSeq: older?.seq ?? null })}
          >
            Older
          </button>
          <span class="muted">
            {start + 1} to {start + shown.length} of {count(newestFirst.length)}
          </span>
        </nav>
      )}
    </Card>
  );
}
