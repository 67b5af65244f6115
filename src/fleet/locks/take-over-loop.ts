/** The leader's loop that removes the locks that have run out, and opens a new epoch for locks. */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { asAgentError } from '#base/error.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { lockEpochRow } from '#base/wire/fleet/lock.ts';
import type { Node } from '#cluster/node/node.ts';
import { readLocks } from './rows.ts';
import { createTakeOverWatch, type TakeOverWatch } from './rules/take-over.ts';

const periodMs: Ms = 500;
const proposeTimeoutMs: Ms = 2000;

export interface TakeOverDeps {
  readonly node: Pick<Node, 'self' | 'member' | 'leadership' | 'replica' | 'stores'>;
  readonly clock: Clock;
  readonly reachedWallMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** A forced epoch may lack grants of the one before, whose jobs may still run. */
export async function isEpochOpen({ member, stores }: TakeOverDeps['node']): Promise<boolean> {
  if (member.parentEpoch === null) return true;
  const { value } = await stores.catalog.query('index.get', lockEpochRow.at());
  return lockEpochRow.read(value)?.value.id === member.epoch;
}

export function startTakeOverLoop(deps: TakeOverDeps): Pick<ReconcileLoop, 'stop'> {
  const { node, clock } = deps;
  const { leadership, replica, stores } = node;
  const monoMs = (): Ms => clock.now().monoMs;
  const propose = (command: Command) =>
    replica.proposer.propose(command, { idempotency: null, timeoutMs: proposeTimeoutMs });
  let reign: { readonly term: number; readonly watch: TakeOverWatch } | null = null;
  /** There was no work at this index. */
  let restsAt: LogIndex | null = null;

  async function run(): Promise<undefined> {
    const appliedIndex = stores.catalog.appliedIndex();
    if (restsAt === appliedIndex || replica.mayAct() === null) return;
    const { term } = replica.status();
    if (reign?.term !== term) reign = { term, watch: createTakeOverWatch(monoMs()) };
    const { watch } = reign;
    const rows = await readLocks(stores.catalog);
    const ends = watch.due(rows, { monoMs: monoMs(), reachedWallMs: deps.reachedWallMs() });
    await Promise.all(ends.map(propose));
    const isOpen = await isEpochOpen(node);
    if (!isOpen && watch.hasOutlastedEpochs(monoMs()))
      await propose(lockEpochRow.put('', { id: node.member.epoch }));
    if (isOpen && rows.length === 0) restsAt = appliedIndex;
  }

  const loop = createReconcileLoop({
    name: 'take-over-locks',
    periodMs,
    run,
    sleeps: () => leadership.view().leader !== node.self,
    onFailure: (error) => {
      // Other errors count only if they last (base/system/loop-registry.ts).
      if (asAgentError(error).code === 'internal') deps.onFailure('locks did not expire', error);
    },
  });
  leadership.onChange(loop.wake);
  loop.start();
  return loop;
}
