/**
 * Decides what an entry of ipfs-cluster's pinset changes here, by comparing it with the row of the
 * last comparison. Only the fields that they have changed since are taken, so a repeat undoes none
 * of our own changes or removals. `adopt` and the engine ipfs-cluster both use it.
 */
import { isDeepStrictEqual } from 'node:util';
import { present } from '#base/assert.ts';
import type { LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Command, SimpleCommand } from '#base/wire/cluster/command.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import {
  type ClusterPinRow,
  type SharedPin,
  sharedFields,
  writeRow,
} from '#cluster/catalog/fleet/cluster-pins.ts';
import { givenLabel, withGiven } from '#cluster/catalog/pins/given-cid.ts';
import { withDateOf } from '#cluster/catalog/pins/pin-date.ts';
import { type Copies, type PinPolicy, pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { isMoving, isOurs } from '#daemons/cluster/rest.ts';
import { firstAllocation } from '../plan/first-allocation.ts';
import {
  entryVersionAfter,
  entryVersionOf,
  hasLatestEntry,
  isMirrorsWrite,
  isNewer,
  isRemovalRow,
  removedUpToMs,
} from './removal-rules.ts';
import {
  adoptedPolicyOf,
  digestsOf,
  entriesOf,
  isDirect,
  isPart,
  isSharded,
  mayBeRequest,
  primaryOf,
  type TheirPin,
  withDate,
  writtenAtMsOf,
} from './their-pins.ts';

export const outcomes = ['new', 'changed', 'same', 'removed-here', 'skipped'] as const;

export interface Intake {
  readonly outcome: (typeof outcomes)[number];
  /** To be committed together. */
  readonly commands: readonly SimpleCommand[];
  readonly notes: readonly string[];
}

export interface IntakeContext {
  /** Our node on the machine of each of their peers. */
  readonly nodes: ReadonlyMap<string, PeerId>;
  readonly usual: Copies;
  readonly term: Term;
  readonly nowMs: Ms;
}

export const rowOf = (listed: readonly TheirPin[], known: SharedPin): ClusterPinRow => {
  const primary = present(primaryOf(listed), 'an entry');
  return {
    entries: entriesOf(listed),
    digests: digestsOf(primary),
    writtenAtMs: writtenAtMsOf(primary),
    isOwn: known.pin !== null && (isNewer(known) || known.row?.isOwn === true),
    ...(mayBeRequest(primary) && { requestId: primary.cid }),
  };
};

function holdersOf(listed: readonly TheirPin[], { nodes }: IntakeContext): PeerId[] {
  const peers = listed.flatMap((pin) =>
    pin.allocations?.length || isSharded(pin) ? (pin.allocations ?? []) : [...nodes.keys()],
  );
  return [...new Set(peers.flatMap((peer) => nodes.get(peer) ?? []))].slice(0, copiesMax);
}

/** Two pins that were made apart: neither loses a label, a copy or a day. */
const union = (ours: PinRecord, theirs: PinPolicy): PinPolicy => ({
  name: ours.name || theirs.name,
  min: Math.max(ours.min, theirs.min),
  max: Math.max(ours.max, theirs.max),
  labels: { ...theirs.labels, ...ours.labels },
  expiresAtMs:
    ours.expiresAtMs === null || theirs.expiresAtMs === null
      ? null
      : Math.max(ours.expiresAtMs, theirs.expiresAtMs),
});

function merged(ours: PinRecord, theirs: PinPolicy, changed: readonly string[]): PinPolicy {
  const from = (field: (typeof sharedFields)[number]) => (changed.includes(field) ? theirs : ours);
  const given = ours.labels[givenLabel];
  const labels = withDateOf(ours.labels, from('labels').labels);
  return {
    name: from('name').name,
    min: from('copies').min,
    max: from('copies').max,
    labels: { ...labels, ...(given !== undefined && { [givenLabel]: given }) },
    expiresAtMs: from('expiry').expiresAtMs,
  };
}

/**
 * `listed` are their entries for the pin `known.cid`; there is at least one. `writtenFor` is the
 * version of our pin for which the mirror has just made one of them.
 */
export function intakeOf(
  listed: readonly TheirPin[],
  known: SharedPin,
  context: IntakeContext,
  writtenFor: LogIndex = 0,
): Intake {
  const { cid, pin } = known;
  const old = known.row && { ...known.row, pinVersion: entryVersionOf(known) };
  const whole = listed.filter((each) => !isPart(each));
  const primary = primaryOf(whole);
  const pinVersion = entryVersionAfter(known, primary ? writtenAtMsOf(primary) : 0, writtenFor);
  const result = (
    outcome: Intake['outcome'],
    row: ClusterPinRow | null,
    commands: readonly SimpleCommand[] = [],
    notes: readonly string[] = [],
  ): Intake => {
    // The row must not stay older than its pin.
    const isBehind = outcome === 'new' || isNewer(known);
    // A pin that takes its new version from their entry shares that version with the row.
    const isFromEntry = outcome === 'new' || (outcome === 'changed' && hasLatestEntry(known));
    const next = row === null || isFromEntry ? row : { ...row, pinVersion };
    const isSame = next === null || (!isBehind && isDeepStrictEqual(next, old));
    return { outcome, commands: isSame ? commands : [...commands, writeRow(known, next)], notes };
  };
  const entries = entriesOf(listed);
  const bare = { entries, digests: null, writtenAtMs: 0, isOwn: false };
  if (primary === undefined) return result('skipped', bare);
  // A peer that lags shows an older state, and the mirror's steps show none that a user meant.
  const row = { ...rowOf(whole, known), entries };
  if (isMoving(primary) || row.writtenAtMs < (old?.writtenAtMs ?? 0))
    return result(pin === null ? 'removed-here' : 'same', null);
  const { policy, notes } = adoptedPolicyOf(primary, context.usual);
  const base = old?.digests ?? null;
  const changed = sharedFields.filter((field) => base?.[field] !== row.digests?.[field]);

  if (pin === null) {
    const wasRemoved =
      known.removedAtMs === null
        ? changed.length === 0 && (isOurs(primary) || row.writtenAtMs === old?.writtenAtMs)
        : isMirrorsWrite(primary) || (base !== null && row.writtenAtMs <= removedUpToMs(known));
    if (wasRemoved) return result('removed-here', old && isRemovalRow(old) ? null : row);
    if (isPackPin(policy) || (policy.expiresAtMs ?? Infinity) <= context.nowMs)
      return result('skipped', bare);
    const labels = withDate(policy.labels, primary);
    const put = pinPut(cid, { ...policy, labels }, { expectedVersion: 0 });
    const made = isDirect(primary) ? put : withGiven(put, primary.cid);
    const holders = holdersOf(whole, context);
    const placed = holders.length === 0 ? [] : [firstAllocation(cid, holders, context.term)];
    return result('new', row, [made, ...placed], notes);
  }
  const isFirst = base === null || isNewer(known);
  // Neither the mirror's own entry nor that of a pin which was removed here has anything to add.
  const isStale =
    isMirrorsWrite(primary) || (base !== null && row.writtenAtMs === old?.writtenAtMs);
  if (known.isNeeded || (isFirst && isStale)) return result('same', row);
  const wanted = isFirst ? union(pin, policy) : merged(pin, policy, changed);
  if (isDeepStrictEqual(wanted, merged(pin, policy, []))) return result('same', row);
  return result('changed', row, [pinPut(cid, wanted, { expectedVersion: pin.version })], notes);
}

const batchCommandsMax = 900;
/** A character takes up to three of the log entry's bytes. */
const batchCharactersMax = 300_000;

/** Packs groups of commands into log entries, and splits no group. */
export function* batchCommandsOf(groups: Iterable<readonly SimpleCommand[]>): Generator<Command> {
  let commands: SimpleCommand[] = [];
  let characters = 0;
  for (const group of groups) {
    const { length } = JSON.stringify(group);
    const isFull = commands.length >= batchCommandsMax || characters + length > batchCharactersMax;
    if (isFull && commands.length > 0) {
      yield { type: 'batch', commands };
      commands = [];
      characters = 0;
    }
    commands.push(...group);
    characters += length;
  }
  if (commands.length > 0) yield { type: 'batch', commands };
}
