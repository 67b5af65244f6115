/**
 * Releases the last state of a name on a node that will not get its successor. That state has no
 * pin any more, but it is all that is left of its edits if the successor's holders are lost. So it
 * goes only while `min` of them have re-hashed the successor
 * (cluster/catalog/names/name-lineage.ts).
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { LastState } from '#base/wire/cluster/node-message.ts';
import type { NameHead } from '#cluster/catalog/names/query-name-heads.ts';
import { reportLastsMs } from '../machine/report-timing.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions, crediblePeersOf, lineOf, type Position } from './name-positions.ts';
import type { NameProofs } from './name-proofs.ts';

export interface LastStates {
  /** Takes the list of a report, and looks for the later states in the background. */
  note(peer: PeerId, states: readonly LastState[]): void;
  namesOf(peer: PeerId): string[];
  /** What this peer may drop now. */
  releasable(peer: PeerId): CidText[];
}

/** The other holders of a state's successor, as of the last look. */
interface Successors {
  /** The key of their proofs. */
  readonly line: string;
  readonly positions: readonly Position[];
  readonly needed: number;
  readonly untilMs: Ms;
}

interface Waiting {
  states: readonly LastState[];
  /** By the key of the offer. */
  successors: ReadonlyMap<string, Successors>;
  isLooking: boolean;
}

const keyOf = ({ name, version }: LastState): string => `${name} ${version}`;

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

  function* findSuccessors(
    peer: PeerId,
    offers: readonly LastState[],
  ): Procedure<Map<string, Successors>> {
    const untilMs = runtime.nowMs() + reportLastsMs(context.members().length);
    const states = offers.map(({ name, version }) => ({ name, index: version }));
    const all = yield* query('names.successions', { states });
    const heads = offers.flatMap((offer, at) => {
      const head = all[at]?.head;
      return head !== undefined && isReplaced(peer, head) ? { offer, head } : [];
    });
    const found = createNamePositions(context);
    yield* found.refresh(heads.map(({ head }) => head));
    const staying = stayingBeside(peer);
    return new Map(
      heads.map(({ offer, head }) => {
        const needed = Math.max(1, head.pin.min);
        const positions = found.of(head, staying);
        return [keyOf(offer), { line: lineOf(head), positions, needed, untilMs }];
      }),
    );
  }

  function prove({ version }: LastState, successors: Successors | undefined): void {
    const later = successors?.positions.filter((position) => position.version >= version) ?? [];
    if (successors === undefined || later.length < successors.needed) return;
    const { line } = successors;
    for (const position of later)
      if (!proofs.isProved(line, position.peer, version)) proofs.ask(line, position);
  }

  function* look(peer: PeerId, waiting: Waiting): Procedure {
    try {
      waiting.successors = yield* findSuccessors(peer, waiting.states);
      for (const state of waiting.states) prove(state, waiting.successors.get(keyOf(state)));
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
    const isSucceeded = (state: LastState): boolean => {
      const { version } = state;
      const successors = waiting.successors.get(keyOf(state));
      if (successors === undefined || runtime.nowMs() >= successors.untilMs) return false;
      const { line, positions } = successors;
      const later = positions.filter((other) => other.version >= version);
      const proved = later.filter(
        (other) => staying.has(other.peer) && proofs.isProved(line, other.peer, version),
      );
      return proved.length >= successors.needed;
    };
    return waiting.states.filter(isSucceeded).map(({ cid }) => cid);
  }

  return { note, namesOf, releasable };
}
