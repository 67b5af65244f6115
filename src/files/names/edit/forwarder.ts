/**
 * Finds an editor for the edits of this node's clients. All forwarders choose the same holder as
 * long as they see the same members. That only avoids conflicts, since every node can edit.
 *
 * Edits go to another node under a ticket. If that node gives no answer, the forwarder settles the
 * ticket through the log. The result says which edits were made, and the others never will be, so
 * they can go to the next holder.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Ticket } from '#base/wire/files/edit-command.ts';
import type { EditOutcome } from '#base/wire/files/edit-message.ts';
import type { Taken } from '#base/wire/files/edit-protocol.ts';
import type { TicketRecord } from '#cluster/catalog/names/edit-rows.ts';
import type { Outcome } from '#replication/machine/api.ts';
import { attempt, type Procedure } from '#replication/machine/runtime.ts';
import { commitMsMin, type EditContext, type EditServices } from './api.ts';
import { inEditorOrder } from './editor-order.ts';
import {
  createPendingEdit,
  createQueues,
  decide,
  finish,
  logTimeoutOf,
  notify,
  notMade,
  outcomeOf,
  outOfTime,
  type PendingEdit,
  type Queue,
  refusalOf,
  unknownOutcome,
} from './queue.ts';

const holdersTtlMs: Ms = 1000;
/** An editor that gave no answer is skipped for this long. */
const cooldownMs: Ms = 5000;
/** An editor gets a third of the time that its edits have left, within these bounds. */
const forwardTimeoutMsMin: Ms = 300;
const forwardTimeoutMsMax: Ms = 5000;
const watchEveryMs: Ms = 100;
const namesMax = 1000;

type Outcomes = Taken['outcomes'];

export type Forwarder = (args: Parameters<EditServices['edit']>[0]) => Procedure<EditOutcome>;

export function createForwarder(
  context: EditContext,
  editHere: (name: string, edits: readonly PendingEdit[]) => void,
): Forwarder {
  const { runtime, query, self } = context;
  const holders = new Map<string, { readonly peers: readonly PeerId[]; readonly untilMs: Ms }>();
  const cooldownUntilMs = new Map<PeerId, Ms>();
  const enqueue = createQueues(runtime, route);
  let tickets = 0;

  const mayEdit = (peer: PeerId): boolean =>
    peer === self ||
    (context.isReachable(peer) && (cooldownUntilMs.get(peer) ?? 0) <= runtime.nowMs());

  function* holdersOf(name: string): Procedure<readonly PeerId[]> {
    const known = holders.get(name);
    if (known !== undefined && runtime.nowMs() < known.untilMs) return known.peers;
    const peers = (yield* query('edits.base', { name })).pin?.allocation.peers ?? [];
    if (holders.size >= namesMax) holders.clear();
    if (peers.length > 0) holders.set(name, { peers, untilMs: runtime.nowMs() + holdersTtlMs });
    return peers;
  }

  function* editorOf(name: string): Procedure<PeerId> {
    const able = (yield* holdersOf(name)).filter(mayEdit);
    return inEditorOrder(able, context.leader())[0] ?? self;
  }

  /** Returns null if the editor has failed, or seems to have. */
  function* ask(
    to: PeerId,
    name: string,
    ticket: Ticket,
    batch: PendingEdit[],
  ): Procedure<Outcomes | null> {
    const nowMs = runtime.nowMs();
    const edits = batch.map(({ edit, deadlineMs }) => ({ edit, withinMs: deadlineMs - nowMs }));
    const leastMs = Math.min(...edits.map(({ withinMs }) => withinMs));
    const timeoutMs = Math.min(forwardTimeoutMsMax, Math.max(forwardTimeoutMsMin, leastMs / 3));
    const answered = runtime.signal();
    const answers: Outcome<Taken>[] = [];
    function* call(): Procedure {
      const request = { name, ticket, edits };
      answers.push(yield* attempt(runtime.call('take', { to, request, timeoutMs })));
      answered.raise();
    }
    // An election replaces a frozen leader seconds before the failure detector suspects it.
    const wasLeader = to === context.leader();
    const isDeposed = (): boolean => wasLeader && (context.leader() ?? to) !== to;
    runtime.spawn('edits were not passed on', call());
    while (!(yield* answered.wait(watchEveryMs)))
      if (!context.isReachable(to) || isDeposed()) return null;
    const [answer] = answers;
    if (!answer?.ok || answer.value.outcomes.length !== batch.length) return null;
    const { outcomes } = answer.value;
    return outcomes.some((one) => one && 'code' in one && one.code === 'outcome-unknown')
      ? null
      : outcomes;
  }

  function* settle(ticket: Ticket, batch: readonly PendingEdit[]): Procedure<Outcomes> {
    const command = { type: 'edit.settle', ...ticket } as const;
    const timeoutMs = logTimeoutOf(runtime, batch);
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

  function* forward(to: PeerId, name: string, queue: Queue): Procedure {
    const batch = queue.batch();
    if (batch.length === 0) return;
    tickets += 1;
    const ticket = {
      id: `${self}/${context.incarnation}/${tickets}`,
      since: context.appliedIndex(),
    };
    for (const pending of batch) pending.isSent = true;
    const editor = context.members().find(({ peerId }) => peerId === to)?.name ?? to;
    const cause = `${editor}, which applies the edits of ${name}, has not answered`;
    queue.timeoutRefusal = notMade(cause);
    const answered = yield* ask(to, name, ticket, batch);
    if (answered === null) cooldownUntilMs.set(to, runtime.nowMs() + cooldownMs);
    const outcomes = answered ?? (yield* settle(ticket, batch));
    for (const [place, pending] of batch.entries()) decide(pending, outcomes[place] ?? null);
    if (outcomes.includes(null)) holders.delete(name);
    // The client's next read must see its edit, and the next ticket must not have expired.
    const isBehind = (one: EditOutcome | null): boolean =>
      one === null || ('version' in one && one.version > context.appliedIndex());
    if (outcomes.some(isBehind))
      yield* attempt(runtime.call('catalog.catchUp', { timeoutMs: commitMsMin }));
    notify(batch);
  }

  function* route(name: string, queue: Queue): Procedure {
    const editor = yield* attempt(editorOf(name));
    if (!editor.ok) finish(queue.release(), refusalOf(editor.error));
    else if (editor.value === self) editHere(name, queue.release());
    else yield* forward(editor.value, name, queue);
  }

  return function* edit({ name, edit: attributed, withinMs }) {
    const deadlineMs = runtime.nowMs() + withinMs;
    // Keep the previous attempt's cause: the last attempt may time out before it finds one.
    let timeoutRefusal = outOfTime;
    for (;;) {
      const pending = createPendingEdit(runtime, { edit: attributed, ticket: null, deadlineMs });
      enqueue(name, [pending]);
      const outcome = yield* outcomeOf(runtime, pending);
      if (outcome !== null) return outcome === outOfTime ? timeoutRefusal : outcome;
      timeoutRefusal = pending.timeoutRefusal();
      if (runtime.nowMs() >= deadlineMs) return timeoutRefusal;
    }
  };
}
