/**
 * Dispatches one decoded command by type. A batch is applied entirely or not at all. A refusal
 * changes nothing, and is stored like any other result.
 */

import type { DatabaseSync } from 'node:sqlite';
import { unreachable } from '#base/assert.ts';
import type {
  Command,
  CommandOf,
  CommandResult,
  SimpleCommand,
} from '#base/wire/cluster/command.ts';
import type { IndexWrite, IndexWrites } from '#base/wire/cluster/index-write.ts';
import { type ApplyContext, done, refused, versionConflict } from './apply-context.ts';
import {
  applyDrain,
  applyPause,
  applyResume,
  applyStopRelease,
  applyStopReserve,
  applyUndrain,
  whyPaused,
} from './fleet/apply-operations.ts';
import { applyIndexPut, applyIndexRemove, applyIndexWrite } from './index/apply-index.ts';
import {
  applyAuthority,
  applyCertificate,
  applyRevocation,
  applyTokenPut,
  applyTokenUse,
} from './members/apply-identity.ts';
import {
  applyNetworkKeyAdd,
  applyNetworkKeyRetire,
  applyNetworkKeySend,
} from './members/apply-network-keys.ts';
import { applyBallot, applyTakeover } from './members/apply-records.ts';
import { applyEditClaim, applyEditFence, applyEditSettle } from './names/apply-edits.ts';
import { applyPinPut, applyPinRemove } from './pins/apply-pins.ts';
import { applyAllocation, applyAllocationAdvance } from './replication/apply-allocations.ts';

/** The secret is set once, by the first such command in the log. */
function applyFederation(
  context: ApplyContext,
  { secret }: CommandOf<'federation.found'>,
): CommandResult {
  const { tables, index } = context;
  const known = tables.federation.get(1);
  if (known !== null) return versionConflict(context, 'the federation', known.at_index);
  tables.federation.put({ one: 1, secret, at_index: index }, null);
  return done(context, index);
}

/** A member's row is removed with the member. */
function applyFederationPeer(
  context: ApplyContext,
  { node, kind, peerId, addresses }: CommandOf<'federation-peer.put'>,
): CommandResult {
  const { tables, index } = context;
  if (tables.members.get(node) === null)
    return refused(context, 'not-found', `${node} is no member, so it has no cluster daemon`);
  const old = tables.federationPeers.get(node);
  const row = { node, kind, peer_id: peerId, addresses: JSON.stringify(addresses) };
  tables.federationPeers.put({ ...row, at_index: index }, old);
  return done(context, index);
}

/** Whether the leader issued the command by itself. A pause refuses these on every replica. */
const isAutomatic = (command: SimpleCommand): boolean =>
  (command.type === 'allocation.set' && command.isAwaited !== true) ||
  ((command.type === 'pin.rm' || command.type === 'network-key.send') &&
    command.automatic === true);

function applySimple(context: ApplyContext, command: SimpleCommand): CommandResult {
  const paused = isAutomatic(command) ? whyPaused(context) : null;
  if (paused !== null) return refused(context, 'conflict', paused);
  switch (command.type) {
    case 'session.open':
      return refused(context, 'bad-request', 'session.open is a command of its own, sequence 0');
    case 'pin.put':
      return applyPinPut(context, command);
    case 'pin.rm':
      return applyPinRemove(context, command);
    case 'allocation.set':
      return applyAllocation(context, command);
    case 'allocation.advance':
      return applyAllocationAdvance(context, command);
    case 'index.put':
      return applyIndexPut(context, command);
    case 'index.rm':
      return applyIndexRemove(context, command);
    case 'ballot.put':
      return applyBallot(context, command);
    case 'takeover.put':
      return applyTakeover(context, command);
    case 'drain.set':
      return applyDrain(context, command);
    case 'drain.clear':
      return applyUndrain(context, command);
    case 'pause.set':
      return applyPause(context, command);
    case 'pause.clear':
      return applyResume(context);
    case 'stop.reserve':
      return applyStopReserve(context, command);
    case 'stop.release':
      return applyStopRelease(context, command);
    case 'token.put':
      return applyTokenPut(context, command);
    case 'token.use':
      return applyTokenUse(context, command);
    case 'certificate.revoke':
      return applyRevocation(context, command);
    case 'certificate.put':
      return applyCertificate(context, command);
    case 'network-key.add':
      return applyNetworkKeyAdd(context, command);
    case 'network-key.send':
      return applyNetworkKeySend(context, command);
    case 'network-key.retire':
      return applyNetworkKeyRetire(context, command);
    case 'authority.put':
      return applyAuthority(context, command);
    case 'federation.found':
      return applyFederation(context, command);
    case 'federation-peer.put':
      return applyFederationPeer(context, command);
    case 'edit.claim':
      return applyEditClaim(context, command);
    case 'edit.settle':
      return applyEditSettle(context, command);
    case 'edit.fence':
      return applyEditFence(context, command);
    default:
      return unreachable(command);
  }
}

export interface ApplyCommand {
  command(context: ApplyContext, command: Exclude<Command, CommandOf<'adds'>>): CommandResult;
  writes(context: ApplyContext, writes: IndexWrites): CommandResult;
}

const typeOfWrite = ({ value }: IndexWrite): string => (value === null ? 'index.rm' : 'index.put');

export function createApplyCommand(db: DatabaseSync): ApplyCommand {
  const savepoint = db.prepare('SAVEPOINT batch');
  const release = db.prepare('RELEASE batch');
  const rollback = db.prepare('ROLLBACK TO batch');

  /** Applies all commands of a batch, or none. */
  function inBatch<T>(
    context: ApplyContext,
    members: readonly T[],
    apply: (context: ApplyContext, member: T) => CommandResult,
    typeOf: (member: T) => string,
  ): CommandResult {
    const { digest, counters, placements, pins } = context.tables;
    const before = { digest: digest.text(), counters: counters.mark() };
    const placed = placements.mark();
    savepoint.run();
    pins.defer();
    const versions: (number | null)[] = [];
    const values: unknown[] = [];
    for (const [at, member] of members.entries()) {
      const result = apply(context, member);
      if (result.ok) {
        versions.push(result.version);
        values.push(result.value);
        continue;
      }
      context.tables.forget();
      rollback.run();
      release.run();
      digest.load(before.digest);
      counters.returnTo(before.counters);
      placements.returnTo(placed);
      return {
        ...result,
        detail: `command ${at} of the batch (${typeOf(member)}): ${result.detail}`,
      };
    }
    pins.flush();
    release.run();
    const hasValues = values.some((value) => value !== null);
    return done(context, context.index, { versions, ...(hasValues && { values }) });
  }

  return {
    command: (context, command) =>
      command.type === 'batch'
        ? inBatch(context, command.commands, applySimple, ({ type }) => type)
        : applySimple(context, command),
    writes: (context, { batch, writes }) => {
      const [first] = writes;
      return batch || first === undefined
        ? inBatch(context, writes, applyIndexWrite, typeOfWrite)
        : applyIndexWrite(context, first);
    },
  };
}
