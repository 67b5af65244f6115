/** Connects the step machine that edits names to this node's catalog, blocks and peers. */
import { AgentError } from '#base/error.ts';
import { type Driver, type Handlers, startDriver } from '#replication/drivers/driver.ts';
import { localRead } from '../pins/api.ts';
import { lostPathsOf } from '../pins/damage.ts';
import type { NameDeps } from './api.ts';
import type { EditCalls, EditEvent, EditMachine, EditServices } from './edit/api.ts';
import { createEditMachine } from './edit/machine.ts';
import { applyToTree } from './edit-tree.ts';

export type EditDriver = Driver<EditServices, EditEvent> & Pick<EditMachine, 'shortages'>;

export function startEditDriver(deps: NameDeps, stop: AbortSignal): EditDriver {
  const { view, clock, calls, onFailure } = deps.editPorts();
  const machine = createEditMachine({
    ...view,
    copiesDefault: () => deps.copiesDefault,
    // The clock that dates the versions. This node's own may be wrong, and would then end every run
    // or let a version expire early.
    wallMs: () => {
      const reachedMs = deps.reachedWallMs();
      return Number.isFinite(reachedMs) ? Math.floor(reachedMs) : clock.wallMs();
    },
  });
  const handlers: Handlers<EditCalls> = {
    ...calls,
    query: async ({ name, args }) => (await deps.query(name, args, localRead)).value,
    propose: ({ command, timeoutMs }) => deps.propose(command, { idempotency: null, timeoutMs }),
    'tree.holes': async ({ cid, timeoutMs }) =>
      (await lostPathsOf(deps, cid, timeoutMs))?.holes ?? [],
    'tree.apply': (edits) => applyToTree(deps, edits),
  };
  const driver = startDriver(machine, {
    clock,
    handlers,
    onNotice: (notice) => {
      if (notice.type === 'failure') onFailure(notice.text, notice.error);
    },
  });
  const unknown = 'the agent has stopped during the edit, which may have been made';
  stop.addEventListener('abort', () => driver.stop(new AgentError('outcome-unknown', unknown)));
  return { ...driver, shortages: machine.shortages };
}
