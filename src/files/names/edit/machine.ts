/** Wires the forwarder, the editor, the turns and the uploads into one step machine. */

import type { Take, Taken } from '#base/wire/files/edit-protocol.ts';
import { catalogQueryOf } from '#replication/machine/catalog-calls.ts';
import { createRuntime, type Procedure } from '#replication/machine/runtime.ts';
import type {
  EditCalls,
  EditContext,
  EditEvent,
  EditMachine,
  EditServices,
  EditView,
} from './api.ts';
import { createReplicator } from './copies.ts';
import { createEditor } from './editor.ts';
import { createForwarder } from './forwarder.ts';
import { createPendingEdit, outcomeOf } from './queue.ts';
import { createShortages } from './shortages.ts';
import { createTurnRequests } from './turn-requests.ts';
import { createTurns } from './turns.ts';
import { createUploads } from './uploads.ts';

export function createEditMachine(view: EditView): EditMachine {
  const { runtime, machineOf } = createRuntime<EditCalls>();
  const context: EditContext = { ...view, runtime, query: catalogQueryOf(runtime) };
  const replicator = createReplicator(context);
  const shortages = createShortages(context);
  const turns = createTurns(runtime);
  const turnRequests = createTurnRequests(context, turns);
  const editHere = createEditor(context, { replicator, turns, shortages });
  const uploads = createUploads(context, replicator, shortages);

  function* take({ name, ticket, edits }: Take): Procedure<Taken> {
    const batch = edits.map(({ edit, withinMs }, at) => {
      const deadlineMs = runtime.nowMs() + withinMs;
      return createPendingEdit(runtime, { edit, ticket: { ...ticket, place: at }, deadlineMs });
    });
    editHere(name, batch);
    yield* runtime.all(batch.map((pending) => outcomeOf(runtime, pending)));
    return { outcomes: batch.map(({ outcome = null }) => outcome) };
  }

  const machine = machineOf<EditServices, EditEvent>({
    start: () => undefined,
    onEvent: (event) =>
      event.type === 'turn-ended' ? turnRequests.end(event) : uploads.end(event.id),
    // The safety of edits does not depend on clocks.
    onSuspended: () => undefined,
    services: {
      edit: createForwarder(context, editHere),
      take,
      spread: uploads.spread,
      takeTurn: turnRequests.take,
      serveTurn: turns.serve,
    },
  });
  return { ...machine, shortages: shortages.shown };
}
