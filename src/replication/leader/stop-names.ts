/**
 * Judges the busy names for one question on stopping a node. Each edit replaces its name's pin, so
 * no pin of such a name lasts until the answer. A holder counts if it has the state that was
 * current when the question first met the name, or a later one.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { NameHead } from '#cluster/catalog/names/query-name-heads.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Holding } from '#cluster/prediction/facts.ts';
import type { Procedure } from '../machine/runtime.ts';
import { type LeaderContext, stopRehashBytesMax } from './api.ts';
import type { LastStates } from './last-states.ts';
import { createNamePositions, crediblePeersOf, type Position } from './name-positions.ts';
import type { NameProofs } from './name-proofs.ts';

/** A name counts as busy for this long after an edit. Either way of judging it is safe. */
export const busyMs: Ms = 60_000;

export interface StopNamesDeps {
  readonly nameProofs: NameProofs;
  readonly lastStates: Pick<LastStates, 'namesOf'>;
}

export interface JudgedName {
  readonly held: Holding;
  /** Whether enough other holders answer, so that waiting may help. */
  readonly isInFlight: boolean;
  /** Whether enough of them are at most a few states behind. */
  readonly isClose: boolean;
  /** Whether their re-hashes have yet to pass. */
  readonly isUnproved: boolean;
  /** Whether the next edit may be acknowledged with a copy on the stopping node alone. */
  readonly mayWriteAlone: boolean;
}

export interface StopNames {
  /** Finds the busy names. */
  read(): Procedure;
  /** Whether the pin is a current or passed state of one, so that `judge` answers for it. */
  covers(cid: CidText): boolean;
  /** Whether edits of a busy name made the pin. Further ones come as long as the edits go on. */
  isOfRun(pin: PinRecord): boolean;
  /**
   * Whether edits made the pin from a state that the holder has just re-hashed. It hashed their
   * blocks as they came. A run keeps new states for undoing faster than each could be re-hashed.
   */
  followsProof(pin: PinRecord, holder: PeerId): boolean;
  /** Asks the holders of those names of which the node has a copy. */
  locate(mayHold: (pin: PinRecord) => boolean): Procedure;
  /** Also begins the re-hashes that fit into the budget. */
  judge(others: readonly PeerId[], neededOf: (pin: PinRecord) => number): JudgedName[];
}

export function createStopNames(
  context: LeaderContext,
  { peer, index }: { readonly peer: PeerId; readonly index: LogIndex },
  { nameProofs, lastStates }: StopNamesDeps,
): StopNames {
  const positions = createNamePositions(context);
  const afterMs = context.wallMs() - busyMs;
  /** The version that the holders must have, for each name of which the node has a copy. */
  const wanted = new Map<string, LogIndex>();
  let heads: readonly NameHead[] = [];
  let covered: ReadonlySet<CidText> = new Set();

  const heldHeads = (): NameHead[] => heads.filter(({ name }) => wanted.has(name));
  const isOfRun = (pin: PinRecord): boolean =>
    pin.kind === 'state' && heads.some(({ name }) => name === pin.name);

  function* read(): Procedure {
    const also = lastStates.namesOf(peer);
    heads = yield* context.query('names.busy', { afterIndex: index, afterMs, also });
    covered = new Set(heads.flatMap(({ states }) => states.map(({ cid }) => cid)));
  }

  function* locate(mayHold: (pin: PinRecord) => boolean): Procedure {
    const behind = lastStates.namesOf(peer);
    for (const { name, pin, states } of heads) {
      const isHeld = pin.allocation.peers.includes(peer) || mayHold(pin) || behind.includes(name);
      if (isHeld && !wanted.has(name)) wanted.set(name, states[0].version);
    }
    yield* positions.refresh(heldHeads());
  }

  /** Returns whether `min` of these copies have passed. */
  function prove(name: string, copies: readonly Position[], min: number): boolean {
    const open = copies.filter((copy) => !nameProofs.isProved(name, copy.peer, 0));
    if (copies.length - open.length >= min) return true;
    for (const copy of open) nameProofs.ask(name, copy);
    return false;
  }

  const judge: StopNames['judge'] = (others, neededOf) => {
    const credible = crediblePeersOf(context);
    const staying = new Set(others.filter((other) => credible.has(other)));
    let bytesLeft = stopRehashBytesMax;
    return heldHeads().map((head, at) => {
      const { name, pin, isEdited } = head;
      const { peers, version: allocated } = pin.allocation;
      const min = neededOf(pin);
      const close = positions.of(head, staying);
      const current = close.filter(({ version }) => version >= (wanted.get(name) ?? Infinity));
      const isClose = close.length >= min;
      const isRehashed = at < context.limits.stopProofs && (pin.bytes ?? 0) <= bytesLeft;
      if (isRehashed) bytesLeft -= pin.bytes ?? 0;
      const counted = current.length >= min ? current : close;
      const holders = [peer, ...current.map((position) => position.peer)];
      return {
        held: { cid: pin.cid, name, pins: 1, min, holders },
        isInFlight: allocated === 0 || peers.filter((one) => staying.has(one)).length >= min,
        isClose,
        isUnproved: isClose && isRehashed && !prove(name, counted, min),
        mayWriteAlone: isEdited && pin.min <= 1 && peers.includes(peer),
      };
    });
  };

  return {
    read,
    covers: (cid) => covered.has(cid),
    isOfRun,
    followsProof: (pin, holder) =>
      isOfRun(pin) &&
      nameProofs.isProved(pin.name, holder, 0) &&
      !nameProofs.isProved(pin.name, holder, pin.createdIndex + 1),
    locate,
    judge,
  };
}
