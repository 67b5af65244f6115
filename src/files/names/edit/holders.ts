/**
 * Finds the holders of a name's next state. They are those of the name's allocation, which only the
 * leader changes. The editor chooses only for a new name (first-holders.ts).
 *
 * So a holder outside the name's rule counts until the leader retires it, which it does once the
 * holders within the rule have caught up.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { type NamePolicy, policyOf } from '#cluster/catalog/names/names.ts';
import type { EditBase } from '#cluster/catalog/names/query-edits.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Procedure } from '#replication/machine/runtime.ts';
import { firstAllocation } from '#replication/plan/first-allocation.ts';
import { stayingPeersOf } from '#replication/plan/name-copies.ts';
import type { EditContext, Holders } from './api.ts';
import type { Replicator, StoredCopies } from './copies.ts';
import { eligibleOf, type PlacementInput } from './eligible.ts';
import { chooseHolders } from './first-holders.ts';

const standInsTimeoutMs: Ms = 3000;

export interface Placement {
  readonly policy: NamePolicy;
  readonly holders: Holders;
  /** The command that allocates the stored state. */
  allocationOf(cid: CidText, copies: StoredCopies, replicator: Replicator): SimpleCommand;
}

function byAllocation(context: EditContext, input: PlacementInput, pin: PinRecord): Placement {
  const { name, policy, drained } = input;
  const { peers } = pin.allocation;
  const { needed, usable } = eligibleOf(context, input, peers);
  const isUsable = (peer: PeerId): boolean => usable.some(({ peerId }) => peerId === peer);
  const staying = stayingPeersOf(pin);

  function* standIns(failed: readonly PeerId[]): Procedure<PeerId[]> {
    const to = context.leader();
    if (to === null) return [];
    const lacking = [...failed, ...[...peers, ...drained].filter((peer) => !isUsable(peer))];
    const request = { name, needed, lacking, on: [...policy.on] };
    const timeoutMs = standInsTimeoutMs;
    const answer = yield* context.runtime.call('standIns', { to, request, timeoutMs });
    return answer.peers.filter(isUsable);
  }

  const uncounted = staying.filter((peer) => drained.includes(peer) && !isUsable(peer));
  return {
    policy,
    holders: { needed, chosen: staying.filter(isUsable), uncounted, standIns },
    allocationOf: (cid, { confirmed, withHoles }, replicator) => {
      const slower = staying.filter((peer) => !confirmed.includes(peer));
      return {
        type: 'allocation.advance',
        from: pin.cid,
        cid,
        stored: [...confirmed],
        ...(withHoles.length > 0 && { withHoles: [...withHoles] }),
        close: slower.filter((peer) => replicator.isClose(name, peer, pin.cid)),
        failing: slower.filter((peer) => replicator.isFailing(name, peer)),
        outside: [],
      };
    },
  };
}

function* byTakers(context: EditContext, input: PlacementInput): Procedure<Placement> {
  const { term, takers } = yield* context.runtime.call('takers', null);
  const holders = chooseHolders(context, { ...input, takers });
  return {
    policy: input.policy,
    holders,
    allocationOf: (cid, { confirmed, failed }) => {
      const kept = holders.chosen.filter((peer) => !failed.includes(peer));
      const peers = new Set([...confirmed, ...kept]);
      return { ...firstAllocation(cid, [...peers], term), reason: 'edit', isAwaited: true };
    },
  };
}

export function* placeNextState(
  context: EditContext,
  name: string,
  base: EditBase,
): Procedure<Placement> {
  const { record, pin, stopping } = base;
  const policy = policyOf(record, pin, context.copiesDefault());
  const tags = policy.on.length === 0 ? {} : yield* context.query('nodes.tags', {});
  const isStopping = stopping !== null && context.wallMs() < stopping.expiresAtMs;
  const drained = isStopping ? [...base.drained, stopping.peer] : base.drained;
  const input = { name, policy, pin, tags, drained };
  if (pin !== null) return byAllocation(context, input, pin);
  return yield* byTakers(context, input);
}
