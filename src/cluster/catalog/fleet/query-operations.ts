/** Queries drains, the cluster-wide pause and the stop reservation. All are small tables. */
import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import { defineQuery, rowsOf } from '../query.ts';
import { clusterScope, stopScope } from './apply-operations.ts';

export interface Drain {
  readonly peer: PeerId;
  readonly owner: string;
  readonly reason: string;
  /** Wall time on the requesting node. */
  readonly sinceMs: number;
}

export interface Pause {
  readonly owner: string;
  readonly reason: string;
  readonly sinceMs: number;
  /** null: the pause lasts until an operator resumes. */
  readonly expiresAtMs: number | null;
}

/** A member's reservation to stop. */
export interface StopReservationRow {
  readonly peer: PeerId;
  /** The index of the entry that granted the reservation. */
  readonly version: number;
  /** The reservation's duration, which the caller measures on its own clock. */
  readonly forMs: number;
}

export interface OperationRecords {
  readonly drains: readonly Drain[];
  /** Returned even if expired; the caller compares with its clock. */
  readonly pause: Pause | null;
  /** Returned even if expired. */
  readonly stopping: StopReservationRow | null;
}

const drainsSql = 'SELECT peer, owner, reason, at_ms AS sinceMs FROM drains ORDER BY peer';
const pauseSql = `SELECT owner, reason, at_ms AS sinceMs, expires_at_ms AS expiresAtMs
  FROM pauses WHERE scope = ?`;
const stoppingSql = `SELECT owner AS peer, at_index AS version, expires_at_ms - at_ms AS forMs
  FROM pauses WHERE scope = ?`;

export const operationRecords = defineQuery(z.object({}), (db): OperationRecords => {
  const [pause = null] = rowsOf<Pause>(db, pauseSql, clusterScope);
  const [stopping = null] = rowsOf<StopReservationRow>(db, stoppingSql, stopScope);
  return { drains: rowsOf<Drain>(db, drainsSql), pause, stopping };
});
