/**
 * Asks the editor of a name for a turn (turns.ts). An editor that does not answer grants none,
 * and the change then races with its edits.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { TurnGranted, TurnWanted } from '#base/wire/files/edit-protocol.ts';
import { attempt, type Procedure } from '#replication/machine/runtime.ts';
import type { EditContext, OwnTurn } from './api.ts';
import { inEditorOrder } from './editor-order.ts';
import { editsFirstMs, type Turns, turnMs } from './turns.ts';

/** A forwarder that has given up on the editor uses one of the next holders. */
const holdersAskedMax = 3;
const timeoutMs: Ms = turnMs + editsFirstMs;

interface Asked {
  readonly peers: Set<PeerId>;
  untilMs: Ms;
}

export interface TurnRequests {
  /** Returns at once while the turn that this id was last granted lasts. */
  take(turn: OwnTurn): Procedure<null>;
  /** Must follow every `take`. */
  end(turn: OwnTurn): void;
}

export function createTurnRequests(context: EditContext, turns: Turns): TurnRequests {
  const { runtime, query, self } = context;
  const taken = new Map<string, Asked>();

  function* send(to: PeerId, { name, id }: OwnTurn, isOver: boolean): Procedure<TurnGranted> {
    const request: TurnWanted = { name, id: `${self}/${context.incarnation}/${id}`, isOver };
    if (to === self) return yield* turns.serve(request);
    const answer = yield* attempt(runtime.call('turn', { to, request, timeoutMs }));
    return answer.ok ? answer.value : { forMs: 0 };
  }

  function* take(turn: OwnTurn): Procedure<null> {
    const asked = taken.get(turn.id) ?? { peers: new Set(), untilMs: -Infinity };
    taken.set(turn.id, asked);
    if (runtime.nowMs() < asked.untilMs) return null;
    const { pin } = yield* query('edits.base', { name: turn.name });
    const able = (pin?.allocation.peers ?? []).filter(context.isReachable);
    const holders = inEditorOrder(able, context.leader()).slice(0, holdersAskedMax);
    const [editor = self, ...others] = new Set([...holders, self]);
    for (const peer of [editor, ...others]) asked.peers.add(peer);
    for (const peer of others) runtime.spawn('a turn was not asked for', send(peer, turn, false));
    const { forMs } = yield* send(editor, turn, false);
    asked.untilMs = runtime.nowMs() + forMs;
    return null;
  }

  function end(turn: OwnTurn): void {
    for (const peer of taken.get(turn.id)?.peers ?? [])
      runtime.spawn('a turn was not ended', send(peer, turn, true));
    taken.delete(turn.id);
  }

  return { take, end };
}
