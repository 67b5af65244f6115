/**
 * A round of the mirror with the engine ipfs-cluster, where both sides have one pinset. What their
 * users changed is taken in first (adoption/intake.ts), and what still differs is written to them.
 * Our leader places the copies.
 *
 * A peer that lags or has lost its state also lacks pins. So a missing pin counts as removed only
 * if most peers have answered, none of them has it, and the guard on many removals allows it.
 */
import { isDeepStrictEqual } from 'node:util';
import { present } from '../../base/assert.ts';
import type { CidText, Ms } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import { type SharedPin, writeRow } from '../../catalog/cluster-pins.ts';
import { givenLabel } from '../../catalog/given-cid.ts';
import type { Copies } from '../../catalog/pin-request.ts';
import type { FederationRecord } from '../../catalog/query-federation.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { isMoving, isOurs } from '../../daemons/cluster/rest.ts';
import { removalsAllowed } from '../../node/replica/unpin-guard.ts';
import { takeOver } from '../../wire/adoption-rows.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import {
  batchCommandsOf,
  followsRemoval,
  intakeOf,
  rowOf,
  sharedPinRemoval,
} from '../adoption/intake.ts';
import {
  digestsOf,
  everywhere,
  isPart,
  isSharded,
  primaryOf,
  type TheirPin,
  withPolicy,
  writtenAtMsOf,
} from '../adoption/their-pins.ts';
import type { CopyProofs } from './copy-proofs.ts';
import type { MirrorChanges, Target } from './mirror-changes.ts';
import { isNowhere, narrows, type Wanted, wantedOf } from './mirrored-pin.ts';
import type { ServicePinset } from './service-pinset.ts';

const pageSize = 1000;
const rowsPerRound = 100;
const proposeMsMax: Ms = 30_000;
/** The pause after the guard has refused removals. */
const refusedMs: Ms = 60_000;
/** A round's removals share one log entry, so the unpin guard accepts all or none. */
const removalsMax = 400;
const heldMax = 100_000;
/** An unknown pin of this age was not added just now. A service has brought it along. */
const broughtMsMin: Ms = 3_600_000;

export interface SharedPinsetDeps {
  readonly change: MirrorChanges;
  readonly proofs: Pick<CopyProofs, 'isDue'>;
  /** This node's service is external or was taken over, so the agents did not found its pinset. */
  readonly isForeign: boolean;
  readonly copiesDefault: Copies;
  readonly nowMs: () => Ms;
  readonly wallMs: () => Ms;
  /** The CIDs that the other peers lack too. None if too few of them answer. */
  readonly goneElsewhere: (cids: readonly string[]) => Promise<ReadonlySet<string>>;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Round {
  readonly to: Target;
  readonly record: FederationRecord;
  readonly there: ServicePinset;
  readonly cids: readonly CidText[];
  /** The number of our pins. */
  readonly total: number;
  /** How many of them ipfs-cluster should have and lacks. */
  readonly absent: number;
  /** Whether this CID may be changed there now. A true answer uses up one change of the round. */
  readonly mayChange: (cid: CidText) => boolean;
}

interface Goal {
  /** ipfs-cluster's pin as it is to be. */
  readonly shown: TheirPin;
  /** The allocation to give it; null to leave the one that it has. */
  readonly move: Wanted | null;
}

function goalOf(pin: PinRecord, wanted: Wanted, theirs: TheirPin, hasStranger: boolean): Goal {
  const have = [...(theirs.allocations ?? [])].sort();
  if (wanted.max === everywhere) return { shown: withPolicy(theirs, pin, wanted), move: null };
  // A peer without an agent keeps its copy, since we can't verify what would replace it.
  if (hasStranger) return { shown: withPolicy(theirs, pin, pin), move: null };
  // A pin can't be allocated to no peer, so a user's own stays where it is.
  const kept = { min: theirs.replication_factor_min, max: theirs.replication_factor_max };
  if (isNowhere(wanted)) return { shown: withPolicy(theirs, pin, kept), move: null };
  // The service would reallocate a pin whose peers are outside its factors.
  const { length } = wanted.peers;
  const copies = { min: Math.min(pin.min, length), max: Math.max(pin.max, length) };
  const move = isDeepStrictEqual(have, wanted.peers) ? null : wanted;
  return { shown: withPolicy(theirs, pin, copies), move };
}

export function createSharedPinset(deps: SharedPinsetDeps) {
  const { change } = deps;
  /** Pins that they have removed and we keep. */
  const held = new Set<CidText>();
  let refusedUntilMs: Ms = 0;
  let rowsAfter: string | null = null;

  async function commit({ node }: Target, groups: readonly (readonly SimpleCommand[])[]) {
    for (const batch of batchCommandsOf(groups)) {
      if (node.replica.mayAct() === null) return;
      const how = { idempotency: null, timeoutMs: proposeMsMax };
      // After a conflict, the next round compares these pins again.
      await node.replica.proposer.propose(batch, how);
    }
  }

  /** The list may be old. Returns whether these entries are still as it has them. */
  async function isCurrent({ to, there }: Round, cid: CidText, spellings: readonly string[]) {
    const before = there.entries(cid);
    for (const spelling of new Set([...spellings, ...before.map((pin) => pin.cid)]))
      there.set(spelling, await change.readPin(to, spelling));
    return isDeepStrictEqual(there.entries(cid), before);
  }

  /**
   * Unpins our entry of a pin whose holders have no service. No leader may take that for a user's
   * removal, so an earlier round commits a row without digests. That row is dated after the entry,
   * and a lagging peer's copy of the entry therefore does not replace it.
   */
  async function withdraw(
    round: Round,
    known: SharedPin,
    theirs: TheirPin,
  ): Promise<SimpleCommand[]> {
    const { cid, row } = known;
    const writtenAtMs = writtenAtMsOf(theirs) + 1;
    if (row?.digests !== null || row.writtenAtMs < writtenAtMs)
      return [writeRow(known, { ...rowOf([theirs], known), digests: null, writtenAtMs })];
    if (!deps.proofs.isDue(cid) || !round.mayChange(cid)) return [];
    if ((await isCurrent(round, cid, [])) && (await change.withdraw(round.to, cid)))
      round.there.set(cid, null);
    return [];
  }

  async function push(round: Round, known: SharedPin, pin: PinRecord): Promise<SimpleCommand[]> {
    const { to, there, record } = round;
    const listed = there.entries(known.cid).filter((each) => !isPart(each));
    const theirs = primaryOf(listed);
    const wanted = wantedOf(pin, record, to.node.directory.isMember);
    if (theirs === undefined || wanted === null || isSharded(theirs)) return [];
    // In the agents' own federation, an unknown peer is a former member's.
    const isStranger = (peer: string): boolean =>
      deps.isForeign && !record.peers.some(({ peerId }) => peerId === peer);
    const hasStranger = (theirs.allocations ?? []).some(isStranger);
    if (isNowhere(wanted) && isOurs(theirs) && !hasStranger) return withdraw(round, known, theirs);
    const { shown, move } = goalOf(pin, wanted, theirs, hasStranger);
    if (move !== null && narrows(theirs, move.peers) && !deps.proofs.isDue(pin.cid)) return [];
    const isSame = isDeepStrictEqual(digestsOf(shown), digestsOf(theirs)) && !isMoving(theirs);
    const twin = listed.find((each) => each !== theirs && isOurs(each));
    if ((isSame && move === null && twin === undefined) || !round.mayChange(known.cid)) return [];
    if (!(await isCurrent(round, known.cid, []))) return [];
    if (isSame && move === null) {
      const { cid } = present(twin, 'the twin');
      if (await change.removeTwin(to, cid, theirs)) there.set(cid, null);
      return [];
    }
    const written = await change.rewrite(to, theirs, shown, move);
    if (written === null) return [];
    there.set(written.cid, written);
    return [writeRow(known, rowOf(there.entries(known.cid), known))];
  }

  async function unpin(round: Round, known: SharedPin): Promise<SimpleCommand[]> {
    const { to, there } = round;
    if (!known.hasTombstone || !round.mayChange(known.cid)) return [];
    if (!(await isCurrent(round, known.cid, []))) return [];
    for (const { cid } of there.entries(known.cid).filter((each) => !isPart(each))) {
      if (!(await change.unpinShared(to, cid))) return [];
      there.set(cid, null);
    }
    return known.row === null ? [] : [writeRow(known, null)];
  }

  async function followRemovals(round: Round, missing: readonly SharedPin[]): Promise<void> {
    const { to, there, total } = round;
    for (const { cid } of missing) if (held.size < heldMax) held.add(cid);
    const isEmptied = there.size() === 0 && missing.length > 1;
    const isMany = Math.max(held.size, round.absent) > removalsAllowed(total);
    if (missing.length === 0 || isEmptied || isMany || deps.nowMs() < refusedUntilMs) return;
    const spellingsOf = ({ cid, row, pin }: SharedPin): string[] =>
      row?.entries.length
        ? row.entries.map((entry) => entry.cid)
        : [pin?.labels[givenLabel] ?? cid];
    const asked = missing.slice(0, removalsMax);
    const gone = await deps.goneElsewhere(asked.flatMap(spellingsOf));
    const removed: SharedPin[] = [];
    for (const known of asked)
      if (spellingsOf(known).every((cid) => gone.has(cid)))
        if (await isCurrent(round, known.cid, spellingsOf(known))) removed.push(known);
    try {
      await commit(
        to,
        removed.map((known) => sharedPinRemoval(known, total)),
      );
      for (const { cid } of removed) held.delete(cid);
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'needs-confirmation') throw thrown;
      refusedUntilMs = deps.nowMs() + refusedMs;
    }
  }

  /** Returns the pins that they have never had, for the mirror to add. */
  async function compare(round: Round): Promise<PinRecord[]> {
    const { to, there, record } = round;
    const { catalog } = to.node.stores;
    // A row may be all that is left of a pin.
    const rows = await catalog.query('clusterPins.list', { after: rowsAfter, limit: rowsPerRound });
    rowsAfter = rows.value.next;
    const cids = [...new Set([...round.cids, ...rows.value.cids])];
    const context = {
      nodes: new Map(
        record.peers
          .filter(
            ({ kind, node }) => kind === 'ipfs_cluster_service' && to.node.directory.isMember(node),
          )
          .map(({ peerId, node }) => [peerId, node]),
      ),
      usual: deps.copiesDefault,
      term: to.node.replica.mayAct()?.term ?? 0,
      nowMs: deps.wallMs(),
    };
    const writes: (readonly SimpleCommand[])[] = [];
    const missing: SharedPin[] = [];
    const unknown: PinRecord[] = [];
    let takesOver = false;

    async function compareOne(known: SharedPin): Promise<readonly SimpleCommand[]> {
      const { cid, pin, row } = known;
      const listed = there.entries(cid);
      held.delete(cid);
      if (listed.length === 0) {
        const wanted = pin && wantedOf(pin, record, to.node.directory.isMember);
        if (followsRemoval(known, context.nowMs)) missing.push(known);
        else if (wanted !== null && isNowhere(wanted) && !row?.digests) return [];
        else if (row !== null) return [writeRow(known, null)];
        else if (pin !== null && (pin.expiresAtMs ?? Infinity) > context.nowMs) unknown.push(pin);
        return [];
      }
      const { outcome, commands } = intakeOf(listed, known, context);
      const isOld = (each: TheirPin): boolean => context.nowMs - writtenAtMsOf(each) > broughtMsMin;
      takesOver ||= outcome === 'new' && (deps.isForeign || listed.some(isOld));
      if (outcome === 'removed-here') return unpin(round, known);
      if (commands.length > 0 || pin === null) return commands;
      return push(round, known, pin);
    }

    try {
      for (let at = 0; at < cids.length; at += pageSize) {
        const page = await catalog.query('clusterPins.get', {
          cids: cids.slice(at, at + pageSize),
        });
        for (const known of page.value)
          writes.push(
            await compareOne(known).catch((thrown: unknown) => {
              deps.onFailure(`the pin ${known.cid} was not changed in ipfs-cluster`, thrown);
              return [];
            }),
          );
      }
    } finally {
      await commit(to, takesOver ? [[takeOver.put('', {})], ...writes] : writes);
    }
    await followRemovals(round, missing);
    return unknown;
  }

  return { compare, held: (): number => held.size, forget: (): void => held.clear() };
}
