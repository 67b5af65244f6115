/** A chart of one metric from the agent's history. */

import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import type { History } from '#api/client/generated/types.ts';
import { moment } from '../format.ts';
import { usePolled } from '../live.ts';
import { loadHistory } from './history.tsx';
import { Empty, Loaded } from './layout.tsx';

export interface ChartProps {
  readonly title: string;
  readonly metric: string;
  readonly node?: string;
  readonly spanMs: number;
  readonly format: (value: number) => string;
  /** The top of the scale, if it has one. */
  readonly max?: number;
}

const height = 130;

/** A point for each step of the whole range, so that a step without samples is a gap. */
function seriesOf({ points, from, to, step }: History): uPlot.AlignedData {
  const values = new Map(points.map(([atMs = 0, value]) => [Math.floor(atMs / step), value]));
  const first = Math.floor(from / step);
  const steps = Array.from({ length: Math.floor(to / step) - first + 1 }, (_, at) => first + at);
  return [steps.map((at) => (at * step) / 1000), steps.map((at) => values.get(at) ?? null)];
}

/** A line needs two points, so one between two gaps is drawn as a dot. */
const lonePoints = ({ data: [, values = []] }: uPlot): number[] =>
  [...values.keys()].filter(
    (at) => values[at] !== null && (values[at - 1] ?? values[at + 1] ?? null) === null,
  );

function Plot({ history, format, max, title }: ChartProps & { history: History }): VNode {
  const [pointedAt, setPointedAt] = useState('');
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  useEffect(() => {
    const element = box.current as HTMLDivElement;
    // A canvas cannot use CSS variables, so the colours are read from the box.
    const colour = (name: string) => (): string => getComputedStyle(element).getPropertyValue(name);
    const axis = {
      stroke: colour('color'),
      ticks: { show: false },
      font: '11px system-ui, sans-serif',
    };
    const made = new uPlot(
      {
        width: element.clientWidth,
        height,
        legend: { show: false },
        cursor: { y: false, drag: { x: false } },
        scales: { y: { range: (_, __, top) => [0, max ?? Math.max(1, top * 1.1)] } },
        axes: [
          {
            ...axis,
            size: 24,
            space: 80,
            grid: { show: false },
            values: (_, ticks, __, ___, step) =>
              ticks
                .map((tick) => new Date(tick * 1000))
                .map((date) =>
                  step >= 86_400
                    ? date.toLocaleDateString([], { month: 'short', day: 'numeric' })
                    : date.toLocaleTimeString([], {
                        timeStyle: step < 60 ? 'medium' : 'short',
                        hour12: false,
                      }),
                ),
          },
          {
            ...axis,
            size: 58,
            grid: { stroke: colour('border-color'), width: 1 },
            values: (_, ticks) => ticks.map(format),
          },
        ],
        series: [
          {},
          {
            stroke: colour('accent-color'),
            fill: colour('outline-color'),
            width: 2,
            points: { show: false, filter: lonePoints },
          },
        ],
        hooks: {
          setCursor: [
            ({ cursor: { idx }, data: [times, values] }) => {
              const value = values?.[idx ?? -1];
              const at = moment((times[idx ?? -1] ?? 0) * 1000);
              const text = value === null ? 'no data' : format(value ?? 0);
              setPointedAt(value === undefined ? '' : `${at}: ${text}`);
            },
          ],
        },
      },
      [[], []],
      element,
    );
    plot.current = made;
    const resize = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    const redraw = (): void => made.redraw(true, true);
    const theme = new MutationObserver(redraw);
    const system = matchMedia('(prefers-color-scheme: dark)');
    system.addEventListener('change', redraw);
    resize.observe(element);
    theme.observe(document.documentElement, { attributes: true });
    return () => {
      resize.disconnect();
      theme.disconnect();
      system.removeEventListener('change', redraw);
      made.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(seriesOf(history)), [history]);
  const values = history.points.map(([, value = 0]) => value);
  const range = `between ${format(Math.min(...values))} and ${format(Math.max(...values))}`;
  return (
    <>
      <span class="reading">{pointedAt}</span>
      <div ref={box} class="plot" role="img" aria-label={`${title}: ${range}`} />
    </>
  );
}

export function Chart(props: ChartProps): VNode {
  const { title, metric, node, spanMs } = props;
  const live = usePolled(`${metric} ${node} ${spanMs}`, 10_000, () =>
    loadHistory(metric, spanMs, node),
  );
  return (
    <figure class="chart">
      <figcaption>{title}</figcaption>
      <Loaded live={live}>
        {(history) =>
          history.points.length === 0 ? (
            <Empty>Not enough history yet.</Empty>
          ) : (
            <Plot {...props} history={history} />
          )
        }
      </Loaded>
    </figure>
  );
}
