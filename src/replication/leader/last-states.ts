/**
 * Releases the last state of a name on a node that will not get the current one. That state has no
 * pin any more, but it is all that is left of the name if the present holders are lost. So it goes
 * only while `min` of them have re-hashed a later one.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import type { NameHead } from '../../catalog/query-name-heads.ts';
import type { LastState } from '../../wire/node-message.ts';
import { reportLastsMs } from '../machine/report-timing.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions, crediblePeersOf, type Position } from './name-positions.ts';
import type { NameProofs } from './name-proofs.ts';

export interface LastStates {
  /** Takes the list of a report, and looks for the later states in the background. */
  note(peer: PeerId, states: readonly LastState[]): void;
  namesOf(peer: PeerId): string[];
  /** What this peer may drop now. */
  releasable(peer: PeerId): CidText[];
}

/** The other holders of a name, as of the last look. */
interface Successors {
  readonly positions: readonly Position[];
  readonly needed: number;
  readonly untilMs: Ms;
}

interface Waiting {
  states: readonly LastState[];
  successors: ReadonlyMap<string, Successors>;
  isLooking: boolean;
}

export function createLastStates(context: LeaderContext, proofs: NameProofs): LastStates {
  const { runtime, query } = context;
  const nodes = new Map<PeerId, Waiting>();

  const namesOf = (peer: PeerId): string[] => nodes.get(peer)?.states.map(({ name }) => name) ?? [];

  function stayingBeside(peer: PeerId): Set<PeerId> {
    const others = [...crediblePeersOf(context)].filter((other) => other !== peer);
    return new Set(others.filter((other) => !context.isDraining(other)));
  }

  /** A draining node keeps a copy that nobody has replaced, and catches up after its drain. */
  const isReplaced = (peer: PeerId, { pin }: NameHead): boolean =>
    !context.isDraining(peer) || pin.allocation.peers.length >= pin.max;

  function* findSuccessors(peer: PeerId): Procedure<Map<string, Successors>> {
    const untilMs = runtime.nowMs() + reportLastsMs(context.members().length);
    const all = yield* query('names.heads', { names: namesOf(peer) });
    const heads = all.filter((head) => isReplaced(peer, head));
    const found = createNamePositions(context);
    yield* found.refresh(heads);
    const staying = stayingBeside(peer);
    return new Map(
      heads.map((head) => {
        const needed = Math.max(1, head.pin.min);
        return [head.name, { positions: found.of(head, staying), needed, untilMs }];
      }),
    );
  }

  function prove({ name, version }: LastState, successors: Successors | undefined): void {
    const later = successors?.positions.filter((position) => position.version >= version) ?? [];
    if (successors === undefined || later.length < successors.needed) return;
    for (const position of later)
      if (!proofs.isProved(name, position.peer, version)) proofs.ask(name, position);
  }

  function* look(peer: PeerId, waiting: Waiting): Procedure {
    try {
      waiting.successors = yield* findSuccessors(peer);
      for (const state of waiting.states) prove(state, waiting.successors.get(state.name));
    } finally {
      waiting.isLooking = false;
    }
  }

  function note(peer: PeerId, states: readonly LastState[]): void {
    if (states.length === 0) {
      nodes.delete(peer);
      return;
    }
    const waiting = nodes.get(peer) ?? { states, successors: new Map(), isLooking: false };
    waiting.states = states;
    nodes.set(peer, waiting);
    if (waiting.isLooking || context.paused()) return;
    waiting.isLooking = true;
    runtime.spawn('the later states of names were not looked for', look(peer, waiting));
  }

  function releasable(peer: PeerId): CidText[] {
    const waiting = nodes.get(peer);
    if (waiting === undefined || !context.mayAct()) return [];
    const staying = stayingBeside(peer);
    const isSucceeded = ({ name, version }: LastState): boolean => {
      const successors = waiting.successors.get(name);
      if (successors === undefined || runtime.nowMs() >= successors.untilMs) return false;
      const proved = successors.positions.filter(
        (other) => staying.has(other.peer) && proofs.isProved(name, other.peer, version),
      );
      return proved.length >= successors.needed;
    };
    return waiting.states.filter(isSucceeded).map(({ cid }) => cid);
  }

  return { note, namesOf, releasable };
}
