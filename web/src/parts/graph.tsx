/** Draws the knowledge graph around a node. */
import {
  forceCollide,
  forceLink,
  forceManyBody,
  forceSimulation,
  forceX,
  forceY,
  type SimulationNodeDatum,
} from 'd3-force';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Neighbors } from '#search/api.ts';
import { urlOf } from '../api.ts';
import { shortCid } from '../format.ts';
import { useLive } from '../live.ts';
import { Empty, Loaded } from './layout.tsx';

const nodesMax = 20;

type Point = SimulationNodeDatum & { id: string; depth: number; x: number; y: number };

function layOut({ nodes, edges }: Neighbors) {
  const points = nodes.map((node) => ({
    ...node,
    ...(node.depth === 0 && { fx: 0, fy: 0 }),
  })) as Point[];
  const links = edges.map(({ from, to, type }) => ({ source: from, target: to, type }));
  forceSimulation(points)
    .force(
      'link',
      forceLink<Point, (typeof links)[number]>(links)
        .id(({ id }) => id)
        .distance(110),
    )
    .force('charge', forceManyBody().strength(-420))
    .force('collide', forceCollide(36))
    .force('x', forceX().strength(0.04))
    .force('y', forceY().strength(0.08))
    .stop()
    .tick(200);
  // The simulation has replaced each id with its point.
  return { points, links: links as unknown as { source: Point; target: Point; type: string }[] };
}

const labelOf = (id: string): string => shortCid(id.split('/').at(-1) ?? id);

function Drawing({ graph, linkOf }: { graph: Neighbors; linkOf(node: string): string }): VNode {
  const { points, links } = useMemo(() => layOut(graph), [JSON.stringify(graph.edges)]);
  const x = Math.max(170, ...points.map((point) => Math.abs(point.x))) + 65;
  const y = Math.max(60, ...points.map((point) => Math.abs(point.y))) + 35;
  return (
    <svg class="graph" viewBox={`${-x} ${-y} ${2 * x} ${2 * y}`}>
      <title>The files and folders that this one is linked with</title>
      <marker
        id="arrow"
        viewBox="0 0 8 8"
        refX="18"
        refY="4"
        markerWidth="6"
        markerHeight="6"
        orient="auto"
      >
        <path d="M0 0 8 4 0 8z" />
      </marker>
      {links.map(({ source, target, type }) => (
        <line
          key={`${source.id} ${type} ${target.id}`}
          {...{ x1: source.x, y1: source.y, x2: target.x, y2: target.y }}
          class={type === 'contains' ? 'link' : 'link votes'}
          marker-end="url(#arrow)"
        />
      ))}
      {points.map((point) => (
        <a key={point.id} href={linkOf(point.id)}>
          <circle
            cx={point.x}
            cy={point.y}
            r={point.depth === 0 ? 10 : 7}
            class={point.depth === 0 ? 'centre' : ''}
          />
          <text x={point.x} y={point.y + 24}>
            {labelOf(point.id)}
          </text>
        </a>
      ))}
    </svg>
  );
}

export function Graph({ node, linkOf }: { node: string; linkOf(node: string): string }): VNode {
  const query = { node, direction: 'both', limit: nodesMax };
  const live = useLive<Neighbors>(urlOf(['v1', 'graph', 'neighbors'], query), 10_000);
  return (
    <Loaded live={live}>
      {(graph) =>
        graph.edges.length === 0 ? (
          <Empty>Nothing contains it or links with it.</Empty>
        ) : (
          <>
            <Drawing graph={graph} linkOf={linkOf} />
            <p class="muted legend">
              A dashed arrow means “contains”, a solid one a link.
              {graph.truncated && ` Only the first ${nodesMax} nodes are shown.`}
            </p>
          </>
        )
      }
    </Loaded>
  );
}
