/**
 * Gives a name further holders when fewer than `min` of its own take an edit. A client waits for
 * such a *stand-in*, so it may exceed `max`, and waits for no grace time, repair budget or pause.
 * The planner cancels it if the absent holder returns in its grace time (plan/trim.ts).
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { StandInsAnswer, StandInsWanted } from '#base/wire/files/edit-protocol.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Procedure } from '../machine/runtime.ts';
import { stayingPeersOf, targetOf } from '../plan/name-copies.ts';
import { pinCopiesOf } from '../plan/pin-copies.ts';
import { placeCopies, placementRequestOf } from '../plan/placement.ts';
import type { LeaderContext } from './api.ts';
import { type Change, commitChanges } from './plan-changes.ts';

/** An editor that still waits asks again much sooner. */
const askedLastsMs: Ms = 3000;
/** How far stand-ins may exceed `max`, so that an edit which fits nowhere fills no whole fleet. */
const beyondMax = 4;

export interface StandIns {
  grant(wanted: StandInsWanted): Procedure<StandInsAnswer>;
  /** Whether an edit waits for the holders of this state, so that none of them may be trimmed. */
  isAwaited(pin: PinRecord): boolean;
}

export function createStandIns(context: LeaderContext): StandIns {
  const { runtime, query } = context;
  const asked = new Map<string, { readonly cid: CidText; readonly untilMs: Ms }>();
  const committing = new Set<string>();

  function choose(pin: PinRecord, { lacking, on }: StandInsWanted, count: number): PeerId[] {
    const cluster = context.cluster();
    const disconnected = context.disconnected();
    const nodes = [...cluster.nodes.values()].filter(
      ({ peer }) => !lacking.includes(peer) && !disconnected.includes(peer),
    );
    const { chosen } = placeCopies({
      ...placementRequestOf(pinCopiesOf(pin, cluster), cluster),
      on,
      nodes,
      count,
      needed: count,
      bytes: pin.bytes ?? 0,
      bytesPlanned: new Map(),
    });
    return chosen.slice(0, Math.max(0, pin.max + beyondMax - pin.allocation.peers.length));
  }

  /** Any change also calls back the holders that were leaving. */
  function changeFor(pin: PinRecord, wanted: StandInsWanted): Change | null {
    const { name, needed, lacking } = wanted;
    const { peers } = pin.allocation;
    const isAble = (peer: PeerId): boolean => !lacking.includes(peer);
    const standing = stayingPeersOf(pin).filter(isAble).length;
    if (standing >= needed) return null;
    const able = peers.filter(isAble).length;
    const added = choose(pin, wanted, Math.max(0, needed - able));
    if (able + added.length < needed) return null;
    return {
      type: 'reallocate',
      ...targetOf(pin),
      name,
      peers: [...peers, ...added],
      added,
      bytes: added.length * (pin.bytes ?? 0),
      reason: { code: 'below-min', standing, wanted: needed - standing, lost: [] },
      isAwaited: true,
    };
  }

  function* grant(wanted: StandInsWanted): Procedure<StandInsAnswer> {
    const { name } = wanted;
    yield* context.readTags();
    const { pin } = yield* query('edits.base', { name });
    if (pin === null) return { peers: [] };
    asked.set(name, { cid: pin.cid, untilMs: runtime.nowMs() + askedLastsMs });
    const change = committing.has(name) ? null : changeFor(pin, wanted);
    if (change === null) return { peers: stayingPeersOf(pin) };
    committing.add(name);
    try {
      const handlers = { onCommitted: () => {}, onUndone: () => {}, isShown: () => true };
      yield* commitChanges(context, [change], handlers);
    } finally {
      committing.delete(name);
    }
    const { pin: changed } = yield* query('edits.base', { name });
    return { peers: changed === null ? [] : stayingPeersOf(changed) };
  }

  function isAwaited(pin: PinRecord): boolean {
    for (const [name, { cid, untilMs }] of asked)
      if (untilMs <= runtime.nowMs()) asked.delete(name);
      else if (cid === pin.cid) return true;
    return false;
  }

  return { grant, isAwaited };
}
