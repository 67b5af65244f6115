/** Wires the door, the editor and the uploads into one step machine. */
import { catalogQueryOf } from '../../replication/machine/catalog-calls.ts';
import { createRuntime, type Procedure } from '../../replication/machine/runtime.ts';
import type { Take, Taken } from '../../wire/edit-protocol.ts';
import type {
  EditCalls,
  EditContext,
  EditEvent,
  EditMachine,
  EditServices,
  EditView,
} from './api.ts';
import { createCopying } from './copies.ts';
import { createEditor } from './editor.ts';
import { createDoor } from './forwarder.ts';
import { outcomeOf, waitingFor } from './queue.ts';
import { createUploads } from './uploads.ts';

export function createEditMachine(view: EditView): EditMachine {
  const { runtime, machineOf } = createRuntime<EditCalls>();
  const context: EditContext = { ...view, runtime, query: catalogQueryOf(runtime) };
  const copying = createCopying(context);
  const editHere = createEditor(context, copying);
  const uploads = createUploads(context, copying);

  function* take({ name, ticket, edits }: Take): Procedure<Taken> {
    const batch = edits.map(({ edit, withinMs }, at) => {
      const deadlineMs = runtime.nowMs() + withinMs;
      return waitingFor(runtime, { edit, ticket: { ...ticket, place: at }, deadlineMs });
    });
    editHere(name, batch);
    yield* runtime.all(batch.map((waiting) => outcomeOf(runtime, waiting)));
    return { outcomes: batch.map(({ outcome = null }) => outcome) };
  }

  return machineOf<EditServices, EditEvent>({
    start: () => undefined,
    onEvent: ({ id }) => uploads.end(id),
    // No safety of an edit rests on a time.
    onSuspended: () => undefined,
    services: {
      edit: createDoor(context, editHere),
      take,
      spread: uploads.spread,
    },
  });
}
