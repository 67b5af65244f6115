/** Walks the edges breadth first, within fixed limits. */
import type { DatabaseSync } from 'node:sqlite';
import type { CidText } from '#base/brand.ts';
import { prefixOf } from '#base/wire/reserved-keys.ts';
import { statement } from '#cluster/catalog/query.ts';
import type { Direction, Edge, Neighbors, NeighborsQuery, Path, PathQuery } from '../api.ts';
import { pathOf } from '../plan/layers.ts';
import { ipfsNodeOf } from '../plan/links.ts';
import { cidIn } from '../plan/rows.ts';
import { localPinsShowing, sourcesBelow } from './layers.ts';

/** A neighbourhood has at most this many edges for each node that it may have. */
const edgesPerNodeMax = 5;
/** A path search reads at most this many edges. */
const pathEdgesMax = 200_000;

const opposite = { out: 'in', in: 'out', both: 'both' } as const;

/** A node in the version `from` is the same path in `to`. Any other node stays. */
const moved = (node: string, from: CidText, to: CidText): string =>
  node === from || node.startsWith(`${from}/`) ? to + node.slice(from.length) : node;

/** An edge that indexing has stored for a version is an edge of each pin that shows it. */
function shownEdges(db: DatabaseSync, key: string, edge: Edge): Edge[] {
  if (!key.startsWith(prefixOf('edge'))) return [edge];
  const source = cidIn(key);
  const pins = localPinsShowing(db, source, pathOf({ key, value: edge })) ?? [source];
  return pins.map((pin) => ({
    ...edge,
    from: moved(edge.from, source, pin),
    to: moved(edge.to, source, pin),
  }));
}

/** Each edge at a node, with the node at its other end. */
function* stepsFrom(
  db: DatabaseSync,
  node: string,
  direction: Direction,
  type: string | undefined,
): Generator<readonly [Edge, string]> {
  const ends = { out: ['source'], in: ['target'], both: ['source', 'target'] }[direction];
  const [cid = ''] = node.split('/', 1);
  const names = [node, ...sourcesBelow(db, cid).map((source) => moved(node, cid, source))];
  for (const end of ends)
    for (const name of names) {
      const sql = `SELECT source, target, edges.type, key FROM edges CROSS JOIN sources USING (id)
        WHERE ${end} = ?`;
      const rows =
        type === undefined
          ? statement(db, sql).iterate(name)
          : statement(db, `${sql} AND edges.type = ?`).iterate(name, type);
      for (const row of rows) {
        const stored = { from: String(row.source), to: String(row.target), type: String(row.type) };
        for (const edge of shownEdges(db, String(row.key), stored)) {
          const [near, far] = end === 'source' ? [edge.from, edge.to] : [edge.to, edge.from];
          if (near === node) yield [edge, far];
        }
      }
    }
}

/** A node that the graph lacks may be content, named by a CID in another spelling. */
function nodeNamed(db: DatabaseSync, name: string): string {
  const [step] = stepsFrom(db, name, 'both', undefined);
  return step === undefined ? (ipfsNodeOf(name) ?? name) : name;
}

export function findNeighbors(db: DatabaseSync, query: NeighborsQuery): Neighbors {
  const depths = new Map([[nodeNamed(db, query.node), 0]]);
  const edges = new Map<string, Edge>();
  const answer = (truncated: boolean): Neighbors => ({
    nodes: [...depths].map(([id, depth]) => ({ id, depth })),
    edges: [...edges.values()],
    truncated,
  });
  // The loop also visits the nodes that it adds.
  for (const [node, depth] of depths) {
    if (depth === query.depth) break;
    for (const [edge, other] of stepsFrom(db, node, query.direction, query.type)) {
      const isFull = !depths.has(other) && depths.size >= query.limit;
      if (isFull || edges.size >= query.limit * edgesPerNodeMax) return answer(true);
      if (!depths.has(other)) depths.set(other, depth + 1);
      edges.set(JSON.stringify(edge), edge);
    }
  }
  return answer(false);
}

interface Side {
  /** The node from which each was reached. */
  readonly parents: Map<string, string | null>;
  readonly direction: Direction;
  frontier: string[];
}

function chainOf(side: Side, node: string | null): string[] {
  return node === null ? [] : [node, ...chainOf(side, side.parents.get(node) ?? null)];
}

/** A shortest path. It searches from both ends, and always widens the smaller side. */
export function findPath(db: DatabaseSync, query: PathQuery): Path {
  const [from, to] = [nodeNamed(db, query.from), nodeNamed(db, query.to)];
  if (from === to) return { path: [from], truncated: false };
  const sideAt = (node: string, direction: Direction): Side => ({
    parents: new Map([[node, null]]),
    direction,
    frontier: [node],
  });
  const start = sideAt(from, query.direction);
  const end = sideAt(to, opposite[query.direction]);
  let edgesRead = 0;
  for (let length = 0; length < query.depth; length++) {
    const [side, facing] =
      start.frontier.length <= end.frontier.length ? [start, end] : [end, start];
    const next: string[] = [];
    for (const node of side.frontier)
      for (const [, other] of stepsFrom(db, node, side.direction, query.type)) {
        if (++edgesRead > pathEdgesMax) return { path: null, truncated: true };
        if (side.parents.has(other)) continue;
        side.parents.set(other, node);
        next.push(other);
        if (!facing.parents.has(other)) continue;
        const path = [...chainOf(start, other).reverse(), ...chainOf(end, other).slice(1)];
        return { path, truncated: false };
      }
    if (next.length === 0) return { path: null, truncated: false };
    side.frontier = next;
  }
  return { path: null, truncated: true };
}
