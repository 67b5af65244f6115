/** A chart of one metric from the agent's history. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { get, urlOf } from '../api.ts';
import { usePolled } from '../live.ts';
import { Empty, Loaded } from './layout.tsx';

type Points = readonly (readonly [number, number])[];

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

/** A pause much longer than the usual step becomes a gap, not a line. */
function seriesOf(points: Points): uPlot.AlignedData {
  const steps = points.slice(1).map(([atMs], i) => atMs - (points[i]?.[0] ?? 0));
  const usual = steps.toSorted((a, b) => a - b)[steps.length >> 1] ?? 0;
  const all = points.flatMap(([atMs, value], i): [number, number | null][] =>
    (steps[i] ?? 0) > usual * 3
      ? [
          [atMs, value],
          [atMs + usual, null],
        ]
      : [[atMs, value]],
  );
  return [all.map(([atMs]) => atMs / 1000), all.map(([, value]) => value)];
}

function Plot({ points, format, max, title }: ChartProps & { points: Points }): VNode {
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
        series: [{}, { stroke: colour('accent-color'), fill: colour('outline-color'), width: 2 }],
        hooks: {
          setCursor: [
            ({ cursor: { idx }, data: [times, values] }) => {
              const value = values?.[idx ?? -1];
              const at = new Date((times[idx ?? -1] ?? 0) * 1000).toLocaleString();
              element.title = typeof value === 'number' ? `${at}: ${format(value)}` : '';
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
  useEffect(() => plot.current?.setData(seriesOf(points)), [points]);
  const values = points.map(([, value]) => value);
  const range = `between ${format(Math.min(...values))} and ${format(Math.max(...values))}`;
  return <div ref={box} class="plot" role="img" aria-label={`${title}: ${range}`} />;
}

/** A young history fills few steps of a long span, so it is asked for again from its start. */
async function loadPoints({ metric, node, spanMs }: ChartProps): Promise<{ points: Points }> {
  const since = (from: number) =>
    get<{ points: Points }>(urlOf(['v1', 'history'], { metric, node, from }));
  const answer = await since(Date.now() - spanMs);
  const [firstMs = 0] = answer.points[0] ?? [];
  return firstMs > Date.now() - spanMs / 10 ? since(firstMs) : answer;
}

export function Chart(props: ChartProps): VNode {
  const { title, metric, node, spanMs } = props;
  const live = usePolled(`${metric} ${node} ${spanMs}`, 10_000, () => loadPoints(props));
  return (
    <figure class="chart">
      <figcaption>{title}</figcaption>
      <Loaded live={live}>
        {({ points }) =>
          points.length < 2 ? (
            <Empty>Not enough history yet.</Empty>
          ) : (
            <Plot {...props} points={points} />
          )
        }
      </Loaded>
    </figure>
  );
}
