/**
 * Finds the whole nodes among the links of a block. A new version of a large folder has hundreds of
 * them for each changed file, and the next version has the same ones, so they are remembered.
 *
 * An answer may be outdated, apart from the node's number: recording a node checks its children.
 */
import type { Ms } from '#base/brand.ts';
import { blockKey } from '../ipld/cid-text.ts';
import { type DagLink, keyOfLink, type WalkKey } from '../ipld/dag-walk.ts';
import type { ContentDb } from './content-db.ts';
import type { NodeFigures, NodeId } from './node-id.ts';
import { isStoredSql, kindOfCid, wholenessOf } from './stored-states.ts';

/** Fewer links are looked up one by one. More would keep other work waiting. */
const together = { min: 8, max: 10_000 };
/** This many nodes take about 25 MB. */
const rememberedMax = 150_000;
const idleMs: Ms = 10_000;

export interface WholeNodes {
  /** May miss some. `floor` is the lowest stamp of a whole node. */
  find(below: readonly DagLink[], floor: number): Map<DagLink, NodeFigures>;
  /** Must be told of each deleted node, because its number may be given to another block. */
  dropped(node: NodeId): void;
  forget(): void;
}

type Found = [at: number, id: NodeId, bytes: number, stamp: number, weight: number];

export function createWholeNodes({ sql }: ContentDb): WholeNodes {
  // A row costs more to pass to JavaScript than to find, so the answer is one JSON value.
  const select = sql.prepare(
    `SELECT json_group_array(json_array(e.key, n.id, bytes, stamp, weight)) AS json
     FROM json_each(?1) e CROSS JOIN blocks b ON b.key = substr(e.value, 2)
     CROSS JOIN nodes n ON n.id = b.id * 4 + substr(e.value, 1, 1)
     WHERE stamp >= ?2 AND ${isStoredSql}`,
  );
  const remembered = new Map<WalkKey, NodeFigures>();
  const gone = new Set<NodeId>();
  let idle: NodeJS.Timeout | null = null;

  function forget(): void {
    remembered.clear();
    gone.clear();
  }

  function find(below: readonly DagLink[], floor: number): Map<DagLink, NodeFigures> {
    const whole = new Map<DagLink, NodeFigures>();
    if (below.length < together.min) return whole;
    if (remembered.size > rememberedMax) forget();
    idle = idle?.refresh() ?? setTimeout(forget, idleMs).unref();
    const asked: DagLink[] = [];
    for (const link of below) {
      const node = remembered.get(keyOfLink(link));
      const isWhole = node !== undefined && wholenessOf(node, floor) === 'whole';
      if (isWhole && !gone.has(node.id)) whole.set(link, node);
      else if (asked.length < together.max) asked.push(link);
    }
    if (asked.length === 0) return whole;
    const keys = asked.map(({ cid }) => `${kindOfCid(cid)}${blockKey(cid)}`);
    const found: Found[] = JSON.parse(`${select.get(JSON.stringify(keys), floor)?.json}`);
    for (const [at, id, bytes, stamp, weight] of found) {
      const link = asked[at] as DagLink;
      const node = { id, bytes, stamp, weight };
      remembered.set(keyOfLink(link), node);
      whole.set(link, node);
    }
    return whole;
  }

  function dropped(node: NodeId): void {
    if (remembered.size > 0) gone.add(node);
    if (gone.size > rememberedMax) forget();
  }

  return { find, dropped, forget };
}
