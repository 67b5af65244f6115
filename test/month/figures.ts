/** What the nodes use, read from their folders and from /proc. */
import { globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { catalogLimits } from '#cluster/catalog/limits.ts';
import { catalogRowsIn } from '../e2e/catalog-rows.ts';
import type { ClusterNode } from '../e2e/cluster.ts';
import { nodes as nodeNames } from './cluster.ts';

/** What a row of `session_results` adds to the catalog's file. */
const resultKilobytes = 0.2;

/** By a unit and what it counts, such as `kB content` or `rows pins`. */
export type Figures = Record<string, number>;

function figuresOfNode({ data, pid }: ClusterNode): Figures {
  const figures: Figures = {};
  for (const path of globSync(join(data, '*/**/*'))) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (!stats?.isFile()) continue;
    const name = path.endsWith('-wal') ? 'kB wal' : `kB ${relative(data, path).split('/')[0]}`;
    figures[name] = (figures[name] ?? 0) + stats.size / 1000;
  }
  for (const [table, rows] of Object.entries(catalogRowsIn(data))) figures[`rows ${table}`] = rows;
  const status = readFileSync(`/proc/${pid()}/status`, 'utf8');
  figures['MB memory'] = Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1000;
  figures['open files'] = readdirSync(`/proc/${pid()}/fd`).length;
  return figures;
}

/** The largest value of each figure among the nodes. */
export function figuresOf(nodes: readonly ClusterNode[]): Figures {
  const largest: Figures = {};
  for (const [name, value] of nodes.flatMap((node) => Object.entries(figuresOfNode(node))))
    if (value > (largest[name] ?? 0)) largest[name] = Math.ceil(value);
  return largest;
}

/** These fill up to limits of their own, which a month need not reach. */
function ceilingsAfter(days: number): Figures {
  const starts = nodeNames.length * Math.ceil(days / 7);
  return {
    'kB log': 51_000,
    'kB wal': 150_000,
    'kB events': 17_000,
    'kB audit': 17_000,
    'kB history': 68_000,
    'rows sessions': starts,
    'rows session_results': starts * catalogLimits.sessionSequencesMax,
    // A sync and an upload leave some, and a write to a bucket none.
    'rows tombstones': 5 * days,
    'rows idempotency': 5 * days,
  };
}

/**
 * The figures that are above their ceiling, or a quarter above the second week's peak. The last week
 * counts by its median, because the garbage that awaits collection varies with the machine's speed.
 */
export function stillGrowing(evenings: readonly Figures[]): string[] {
  const sortedIn = (week: readonly Figures[], name: string): number[] =>
    week.map((figures) => figures[name] ?? 0).sort((a, b) => b - a);
  const early = (name: string): number => sortedIn(evenings.slice(7, 14), name)[0] ?? 0;
  const late = (name: string): number => sortedIn(evenings.slice(-7), name)[3] ?? 0;
  const newResults = late('rows session_results') - early('rows session_results');
  const ceilings = ceilingsAfter(evenings.length);
  return Object.keys(Object.assign({}, ...evenings)).flatMap((name) => {
    const slack = name === 'kB catalog' ? newResults * resultKilobytes : 20;
    const ceiling = ceilings[name] ?? 1.25 * early(name) + slack;
    return late(name) > ceiling ? `${name}: from ${early(name)} to ${late(name)}` : [];
  });
}
