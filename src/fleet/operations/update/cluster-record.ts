/**
 * The cluster's record of updates, one reserved index row: which node is updating, and what became
 * of the latest releases. It can only hold a node back. It never names code to run.
 */

import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import type { Reason } from '../api.ts';
import { releaseText, type UpdateOutcome } from './state.ts';

const releasesMax = 32;
/** Non-voting members wait this long for voting ones that do not update. */
const quietMs: Ms = 60_000;

const wallMs = z.number().min(0).max(8.64e15);

const verdictSchema = z.looseObject({
  id: z.string(),
  version: z.string(),
  state: z.enum(['accepted', 'rejected']),
  /** The node that reported last. */
  node: z.string(),
  atMs: wallMs,
  detail: z.string(),
});

export const recordSchema = z.looseObject({
  turn: z
    .looseObject({ node: z.string(), release: z.string(), untilMs: wallMs })
    .nullable()
    .catch(null),
  /** Newest first. */
  releases: z.array(verdictSchema).catch(() => []),
});
export type UpdateRecord = z.infer<typeof recordSchema>;

export const recordRow = defineRow(`${reservedPrefix}update/record`, recordSchema);

export interface Asker {
  readonly name: string;
  readonly release: string;
  readonly wallMs: Ms;
  readonly isMember: (name: string) => boolean;
}

const verdictOn = (record: UpdateRecord, id: string) =>
  record.releases.find((one) => one.id === id);

/** Why a node may not start this release now; null if the record has no objection. */
export function objection(record: UpdateRecord, asker: Asker): Reason | null {
  const verdict = verdictOn(record, asker.release);
  if (verdict?.state === 'rejected') {
    const detail = `${verdict.node} rejected ${releaseText(verdict)}: ${verdict.detail}`;
    return { code: 'rejected', detail };
  }
  const { turn } = record;
  if (turn === null || turn.node === asker.name || !asker.isMember(turn.node)) return null;
  if (asker.wallMs < turn.untilMs) return { code: 'turn', detail: `${turn.node} is updating` };
  // The release may be the reason why that node is gone.
  if (turn.release !== asker.release || verdict !== undefined) return null;
  return { code: 'rejected', detail: `${turn.node} tried this release and never reported back` };
}

/**
 * A non-voting member can't write a turn or a rejection, so it goes after the voting members.
 * `behind` names the live ones that run another release.
 */
export function objectionToFollower(
  record: UpdateRecord,
  { release, wallMs: nowMs }: Asker,
  behind: readonly string[],
): Reason | null {
  const verdict = verdictOn(record, release);
  if (verdict === undefined)
    return { code: 'untried', detail: 'a leecher waits until a voting member runs this release' };
  if (behind.length === 0 || nowMs - verdict.atMs > quietMs) return null;
  return { code: 'turn', detail: `voting members go first: ${behind.slice(0, 5).join(', ')}` };
}

/** Ends the node's turn and records what it found. A failure says nothing about the release. */
export function withOutcome(
  record: UpdateRecord,
  node: string,
  { release: { id, version }, result, detail }: UpdateOutcome,
  atMs: Ms,
): UpdateRecord {
  const turn = record.turn?.node === node ? null : record.turn;
  if (result === 'failed' || verdictOn(record, id)?.state === 'rejected')
    return { ...record, turn };
  const state = result === 'updated' ? 'accepted' : 'rejected';
  const others = record.releases.filter((one) => one.id !== id).slice(0, releasesMax - 1);
  return { ...record, turn, releases: [{ id, version, state, node, atMs, detail }, ...others] };
}

/** Forgets that a release was rejected, or that a node never reported on it. */
export function withoutRejection(record: UpdateRecord, id: string, nowMs: Ms): UpdateRecord {
  const { turn, releases } = record;
  return {
    ...record,
    turn: turn?.release === id && turn.untilMs <= nowMs ? null : turn,
    releases: releases.filter((one) => one.id !== id || one.state !== 'rejected'),
  };
}
