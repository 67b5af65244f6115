/** Reads the locks from this node's catalog. */

import { timeText } from '#base/system/time-text.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { lockRows, locksMax } from '#base/wire/fleet/lock.ts';
import type { Node } from '#cluster/node/node.ts';
import { fenceOf, type LockRow } from './rules/changes.ts';

type Catalog = Pick<Node['stores']['catalog'], 'query'>;

export type Lock = Answer<'Lock'>;

export async function readLock(catalog: Catalog, name: string): Promise<LockRow | null> {
  return lockRows.read((await catalog.query('index.get', lockRows.at(name))).value);
}

export async function readLocks(catalog: Catalog): Promise<LockRow[]> {
  const range = { ...lockRows.range, after: null, limit: 2 * locksMax };
  const { entries } = (await catalog.query('index.list', range)).value;
  return entries.flatMap((entry) => lockRows.read(entry) ?? []);
}

export function shownLock(row: LockRow): Lock {
  const { node, sinceMs, ttlMs, heldUntilMs } = row.value;
  const heldUntil = heldUntilMs === null ? null : timeText(heldUntilMs);
  return { name: row.id, fence: fenceOf(row), node, since: timeText(sinceMs), ttlMs, heldUntil };
}
