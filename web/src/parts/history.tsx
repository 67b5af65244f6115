/** Loads a span of a node's history, and lets the user choose that span. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { History } from '#api/client/generated/types.ts';
import { get, urlOf } from '../api.ts';

const hourMs = 3_600_000;

/** Older points are coarser. A step below their resolution would show gaps where none are. */
const spans = [
  { label: '1 hour', spanMs: hourMs, step: '10s' },
  { label: '24 hours', spanMs: 24 * hourMs, step: '5m' },
  { label: '7 days', spanMs: 168 * hourMs, step: '1h' },
  { label: '90 days', spanMs: 2160 * hourMs, step: '6h' },
];

export function loadHistory(metric: string, spanMs: number, node?: string): Promise<History> {
  const step = spans.find((span) => span.spanMs >= spanMs)?.step;
  return get(urlOf(['v1', 'history'], { metric, node, step, from: Date.now() - spanMs }));
}

/** The chosen span, and the buttons that change it. */
export function useSpan(): [spanMs: number, buttons: VNode[]] {
  const [chosenMs, choose] = useState(hourMs);
  const buttons = spans.map(({ label, spanMs }) => (
    <button
      key={label}
      type="button"
      aria-pressed={spanMs === chosenMs}
      onClick={() => choose(spanMs)}
    >
      {label}
    </button>
  ));
  return [chosenMs, buttons];
}
