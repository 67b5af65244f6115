/**
 * Finds an editor for the edits of this node's clients. All doors choose the same holder as long as
 * they see the same members. That only avoids conflicts, since every node can edit.
 *
 * Edits go to another node under a ticket. If that node gives no answer, the door settles the
 * ticket through the log. The result says which edits were made, and the others never will be, so
 * they can go to the next holder.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { TicketRecord } from '../../catalog/edit-rows.ts';
import type { Outcome } from '../../replication/machine/api.ts';
import { attempt, type Procedure } from '../../replication/machine/runtime.ts';
import type { Ticket } from '../../wire/edit-command.ts';
import type { EditOutcome } from '../../wire/edit-message.ts';
import type { Taken } from '../../wire/edit-protocol.ts';
import { type EditContext, type EditServices, settleMs } from './api.ts';
import {
  createQueues,
  decide,
  end,
  logTimeOf,
  notMade,
  outcomeOf,
  outOfTime,
  type Queue,
  refusalOf,
  tell,
  unknownOutcome,
  type Waiting,
  waitingFor,
} from './queue.ts';

const holdersLastMs: Ms = 1000;
/** An editor that gave no answer is passed over for this long. */
const shunMs: Ms = 5000;
/** An editor gets a third of the time that its edits have left, within these bounds. */
const patienceMsMin: Ms = 300;
const patienceMsMax: Ms = 5000;
const watchEveryMs: Ms = 100;
const namesMax = 1000;

type Outcomes = Taken['outcomes'];

export type Door = (args: Parameters<EditServices['edit']>[0]) => Procedure<EditOutcome>;

export function createDoor(
  context: EditContext,
  editHere: (name: string, edits: readonly Waiting[]) => void,
): Door {
  const { runtime, query, self } = context;
  const holders = new Map<string, { readonly peers: readonly PeerId[]; readonly untilMs: Ms }>();
  const shunnedUntilMs = new Map<PeerId, Ms>();
  const enqueue = createQueues(runtime, route);
  let tickets = 0;

  const mayEdit = (peer: PeerId): boolean =>
    peer === self ||
    (context.isReachable(peer) && (shunnedUntilMs.get(peer) ?? 0) <= runtime.nowMs());

  function* holdersOf(name: string): Procedure<readonly PeerId[]> {
    const known = holders.get(name);
    if (known !== undefined && runtime.nowMs() < known.untilMs) return known.peers;
    const peers = (yield* query('edits.base', { name })).pin?.allocation.peers ?? [];
    if (holders.size >= namesMax) holders.clear();
    if (peers.length > 0) holders.set(name, { peers, untilMs: runtime.nowMs() + holdersLastMs });
    return peers;
  }

  /** The leader's entries take the shortest way. */
  function* editorOf(name: string): Procedure<PeerId> {
    const able = (yield* holdersOf(name)).filter(mayEdit);
    return able.find((peer) => peer === context.leader()) ?? able[0] ?? self;
  }

  /** Returns null if the editor has failed, or seems to have. */
  function* ask(
    to: PeerId,
    name: string,
    ticket: Ticket,
    batch: Waiting[],
  ): Procedure<Outcomes | null> {
    const nowMs = runtime.nowMs();
    const edits = batch.map(({ edit, deadlineMs }) => ({ edit, withinMs: deadlineMs - nowMs }));
    const leastMs = Math.min(...edits.map(({ withinMs }) => withinMs));
    const timeoutMs = Math.min(patienceMsMax, Math.max(patienceMsMin, leastMs / 3));
    const answered = runtime.signal();
    const answers: Outcome<Taken>[] = [];
    function* call(): Procedure {
      const request = { name, ticket, edits };
      answers.push(yield* attempt(runtime.call('take', { to, request, timeoutMs })));
      answered.raise();
    }
    runtime.spawn('edits were not passed on', call());
    while (!(yield* answered.wait(watchEveryMs))) if (!context.isReachable(to)) return null;
    const [answer] = answers;
    if (!answer?.ok || answer.value.outcomes.length !== batch.length) return null;
    const { outcomes } = answer.value;
    return outcomes.some((one) => one && 'code' in one && one.code === 'outcome-unknown')
      ? null
      : outcomes;
  }

  function* settle(ticket: Ticket, batch: readonly Waiting[]): Procedure<Outcomes> {
    const command = { type: 'edit.settle', ...ticket } as const;
    const timeoutMs = logTimeOf(runtime, batch);
    const outcome = yield* attempt(runtime.call('propose', { command, timeoutMs }));
    if (!outcome.ok || !outcome.value.ok)
      return batch.map(() =>
        unknownOutcome('neither the node that was applying it nor a majority has answered'),
      );
    const { made } = outcome.value.value as TicketRecord;
    return batch.map((_, place) => {
      const found = made.find(({ places }) => places.includes(place));
      return found ? { cid: found.cid, version: found.version, moved: found.moved } : null;
    });
  }

  function* pass(to: PeerId, name: string, queue: Queue): Procedure {
    const batch = queue.batch();
    if (batch.length === 0) return;
    tickets += 1;
    const ticket = {
      id: `${self}/${context.incarnation}/${tickets}`,
      since: context.appliedIndex(),
    };
    for (const waiting of batch) waiting.isSent = true;
    const editor = context.members().find(({ peerId }) => peerId === to)?.name ?? to;
    queue.obstacle = notMade(`${editor}, which applies the edits of ${name}, has not answered`);
    const answered = yield* ask(to, name, ticket, batch);
    if (answered === null) shunnedUntilMs.set(to, runtime.nowMs() + shunMs);
    const outcomes = answered ?? (yield* settle(ticket, batch));
    for (const [place, waiting] of batch.entries()) decide(waiting, outcomes[place] ?? null);
    if (outcomes.includes(null)) holders.delete(name);
    // The client's next read must see its edit, and the next ticket must not have expired.
    const isBehind = (one: EditOutcome | null): boolean =>
      one === null || ('version' in one && one.version > context.appliedIndex());
    if (outcomes.some(isBehind))
      yield* attempt(runtime.call('catalog.catchUp', { timeoutMs: settleMs }));
    tell(batch);
  }

  function* route(name: string, queue: Queue): Procedure {
    const editor = yield* attempt(editorOf(name));
    if (!editor.ok) end(queue.release(), refusalOf(editor.error));
    else if (editor.value === self) editHere(name, queue.release());
    else yield* pass(editor.value, name, queue);
  }

  return function* edit({ name, edit: signed, withinMs }) {
    const deadlineMs = runtime.nowMs() + withinMs;
    // The last try may be too short to meet the obstacle again.
    let obstacle = outOfTime;
    for (;;) {
      const waiting = waitingFor(runtime, { edit: signed, ticket: null, deadlineMs });
      enqueue(name, [waiting]);
      const outcome = yield* outcomeOf(runtime, waiting);
      if (outcome !== null) return outcome === outOfTime ? obstacle : outcome;
      obstacle = waiting.obstacle();
      if (runtime.nowMs() >= deadlineMs) return obstacle;
    }
  };
}
