/**
 * Cuts the children of a wide node into spans. A span is a node without a block that stands for
 * about 16 neighbouring children. Whether a span ends at a child depends on that child alone, so
 * the next version of a large folder shares most spans, and adds only a few rows.
 */

import { present } from '../../base/assert.ts';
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

type Span = Pick<NodeFigures, 'id' | 'stamp'>;

/**
 * Gives for each list the stored span with exactly those children, or else an unused number as
 * doubted. While any block is lost, every span is given as doubted, since the loss may not have
 * reached it yet.
 */
export type SpanFinder = (lists: readonly (readonly NodeId[])[]) => Span[];

export function createSpanFinder({ sql }: ContentDb): SpanFinder {
  const stored = `SELECT json_object('id', id, 'stamp', stamp)
    FROM (SELECT parent FROM links WHERE child = list.value ->> 0 AND ${isSpanSql('parent')}
    ORDER BY parent DESC LIMIT ${comparedMax}) CROSS JOIN nodes n ON n.id = parent
    WHERE list.value = (SELECT json_group_array(child) FROM links WHERE parent = n.id) LIMIT 1`;
  const select = sql.prepare(
    `SELECT (SELECT json_group_array(json((${stored}))) FROM json_each(?) list) AS json,
     (SELECT max(${firstSpan}, ifnull(max(id), 0) + 1) FROM nodes) AS unused,
     EXISTS (SELECT 1 FROM blocks WHERE ${isLostSql}) AS hasLost`,
  );
  return (lists) => {
    const row = present(select.get(JSON.stringify(lists)), 'the spans');
    const found: (Span | null)[] = JSON.parse(`${row.json}`);
    let unused = Number(row.unused);
    return found.map((span) => {
      if (span === null) return { id: unused++, stamp: doubtedStamp };
      return row.hasLost ? { id: span.id, stamp: doubtedStamp } : span;
    });
  };
}
