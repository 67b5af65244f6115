/**
 * Cuts the children of a wide node into spans. A span is a node without a block that stands for
 * about 16 neighbouring children. Whether a span ends at a child depends on that child alone, so
 * the next version of a large folder shares most spans, and adds only a few rows.
 */
import type { ContentDb } from './content-db.ts';
import type { NodeFigures, NodeId } from './node-id.ts';
import { blockOf, doubtedStamp, firstSpan, isLostSql, isSpanSql } from './stored-states.ts';

/** Fewer children are linked directly. */
export const spannedMin = 32;
const spanMax = 64;
/** A common block may begin very many spans. One that is not found is stored a second time. */
const comparedMax = 8;

/** True for one block in 16. The multiplier spreads consecutive numbers evenly. */
const endsSpan = (child: NodeId): boolean => Math.imul(blockOf(child), 0x9e3779b1) >>> 28 === 0;

export function cutIntoSpans(children: readonly NodeId[]): NodeId[][] {
  const spans: NodeId[][] = [];
  let open: NodeId[] = [];
  for (const child of children) {
    if (open.length === 0) spans.push(open);
    if (open.push(child) === spanMax || endsSpan(child)) open = [];
  }
  return spans;
}

/**
 * Gives the stored span with exactly these children, or else an unused number as doubted. While
 * any block is lost, every span is given as doubted, since the loss may not have reached it yet.
 */
export type SpanFinder = (children: readonly NodeId[]) => Pick<NodeFigures, 'id' | 'stamp'>;

export function createSpanFinder({ sql }: ContentDb): SpanFinder {
  const stored = sql.prepare(
    `SELECT id, iif(EXISTS (SELECT 1 FROM blocks WHERE ${isLostSql}), ${doubtedStamp}, stamp) stamp
     FROM (SELECT parent FROM links WHERE child = ?1 AND ${isSpanSql('parent')}
     ORDER BY parent DESC LIMIT ${comparedMax}) CROSS JOIN nodes ON id = parent
     WHERE ?2 = (SELECT json_group_array(child) FROM links WHERE parent = id) LIMIT 1`,
  );
  const unused = sql.prepare(
    `SELECT max(${firstSpan}, ifnull(max(id), 0) + 1) AS id, ${doubtedStamp} AS stamp FROM nodes`,
  );
  return (children) =>
    (stored.get(children[0] ?? 0, JSON.stringify(children)) ??
      unused.get()) as ReturnType<SpanFinder>;
}
