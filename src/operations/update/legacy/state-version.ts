/**
 * The leader raises the state version, which lets adds share log entries, once no member runs a
 * release before 0.4 or can be rolled back to one. Such a release can't apply the log afterwards.
 * So it waits until the cluster is busy enough to gain from it.
 */
import type { Ms } from '../../../base/brand.ts';
import type { Node } from '../../../node/node.ts';
import { createReconcileLoop, type ReconcileLoop } from '../../../system/reconcile-loop.ts';
import { stateVersionKnown, stateVersionOf } from '../../../wire/configuration.ts';
import type { MayWriteNewFormats } from './new-formats-gate.ts';

const periodMs: Ms = 1000;
const busyEntries = 32;
const timeoutMs: Ms = 10_000;

export function createStateVersionRaise(
  { replica, directory, stores }: Pick<Node, 'replica' | 'directory' | 'stores'>,
  mayWriteNewFormats: MayWriteNewFormats,
  onFailure: (error: unknown) => void,
): ReconcileLoop {
  let lastIndex = Infinity;

  async function run(): Promise<undefined> {
    const index = stores.catalog.appliedIndex();
    const isBusy = index - lastIndex >= busyEntries;
    lastIndex = index;
    if (!isBusy || stateVersionOf(directory.configuration()) >= stateVersionKnown) return;
    if (replica.mayAct() === null || !(await mayWriteNewFormats(4))) return;
    await replica.reconfigure({ type: 'state', version: stateVersionKnown }, timeoutMs);
  }

  return createReconcileLoop({ periodMs, run, onFailure });
}
