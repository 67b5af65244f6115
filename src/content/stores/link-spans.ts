/**
 * Cuts the children of a wide node into spans. A span is a node without a block that stands for
 * about 16 neighbouring children. Whether a span ends at a child depends on that child alone, so
 * the next version of a large folder shares most spans, and adds only a few rows.
 */

import { present } from '#base/assert.ts';
import type { ContentDb } from './content-db.ts';
import type { NodeFigures, NodeId } from './node-id.ts';
import { blockOf, doubtedStamp, firstSpan, isLostSql, isSpanSql } from './stored-states.ts';

/** Fewer children are linked directly. */
export const spannedMin = 32;
const spanMax = 64;
/** A common block may begin very many spans. One that is not found is stored a second time. */
const comparedMax = 8;
/** The spans that were found are remembered, because the next version has the same ones. */
const rememberedMax = 10_000;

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

export interface SpanFinder {
  /**
   * Gives for each list the stored span with exactly those children, or else an unused number as
   * doubted. While any block is lost, every span is given as doubted, since the loss may not have
   * reached it yet. A stamp may be outdated: recording the parent checks it.
   */
  find(lists: readonly (readonly NodeId[])[], floor: number): Span[];
  dropped(span: NodeId): void;
  forget(): void;
}

interface Remembered extends Span {
  readonly members: readonly NodeId[];
}

const areSame = (one: readonly NodeId[], other: readonly NodeId[]): boolean =>
  one.length === other.length && one.every((member, at) => member === other[at]);

export function createSpanFinder(db: ContentDb): SpanFinder {
  const stored = `SELECT json_object('id', id, 'stamp', stamp)
    FROM (SELECT parent FROM links WHERE child = list.value ->> 0 AND ${isSpanSql('parent')}
    ORDER BY parent DESC LIMIT ${comparedMax}) CROSS JOIN nodes n ON n.id = parent
    WHERE list.value = (SELECT json_group_array(child) FROM links WHERE parent = n.id) LIMIT 1`;
  const select = db.sql.prepare(
    `SELECT (SELECT json_group_array(json((${stored}))) FROM json_each(?) list) AS json,
     (SELECT max(${firstSpan}, ifnull(max(id), 0) + 1) FROM nodes) AS unused,
     EXISTS (SELECT 1 FROM blocks WHERE ${isLostSql}) AS hasLost`,
  );
  const byId = new Map<NodeId, Remembered>();
  const idByFirst = new Map<NodeId | undefined, NodeId>();

  function forget(): void {
    byId.clear();
    idByFirst.clear();
  }

  function recall(members: readonly NodeId[], floor: number): Span | null {
    const span = byId.get(idByFirst.get(members[0]) ?? 0);
    return span && span.stamp >= floor && areSame(span.members, members) ? span : null;
  }

  function find(lists: readonly (readonly NodeId[])[], floor: number): Span[] {
    if (Math.max(byId.size, idByFirst.size) > rememberedMax) forget();
    const known = lists.map((members) => recall(members, floor));
    const asked = lists.filter((_, at) => known[at] === null);
    const row = present(select.get(JSON.stringify(asked)), 'the spans');
    const found: (Span | null)[] = JSON.parse(`${row.json}`).reverse();
    let unused = Number(row.unused);
    return lists.map((members, at) => {
      const span = known[at] ?? found.pop();
      if (!span) return { id: unused++, stamp: doubtedStamp };
      if (known[at] === null) {
        byId.set(span.id, { ...span, members });
        idByFirst.set(members[0], span.id);
      }
      return row.hasLost ? { id: span.id, stamp: doubtedStamp } : span;
    });
  }

  // The number of a span that was rolled back is given to another one.
  db.onRollback(forget);
  return { find, forget, dropped: (span) => void byId.delete(span) };
}
