/**
 * The leader records the size of every pin that was made by CID, once a holder has a complete copy
 * (cluster/catalog/pins/pin-sizes.ts). It walks the pins, and then the sizes, one page in a round.
 * A new pass begins only if pins have changed or sizes are still missing, so a quiet cluster does
 * nothing.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Command, SimpleCommand } from '#base/wire/cluster/command.ts';
import { sizePut, sizeRemove, type UnsizedPin } from '#cluster/catalog/pins/pin-sizes.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { PeerRequests } from './drivers/peer-requests.ts';

const periodMs: Ms = 1000;
const limit = 500;
const timeoutMs: Ms = 5000;
/** The pause after a pass is this multiple of its work, so that many pins cost little. */
const idlePerWork = 20;
/** Pins that stay without a copy are asked for ever more rarely, up to this interval. */
const retryMsMax: Ms = 60_000;

export interface SizeRecorderDeps {
  /** If not, the loop sleeps until it is woken. */
  readonly leads: () => boolean;
  readonly mayAct: () => boolean;
  readonly appliedIndex: () => LogIndex;
  readonly isAlive: (peer: PeerId) => boolean;
  readonly query: CatalogQuery;
  readonly holdings: PeerRequests['holdings'];
  readonly propose: (
    command: Command,
    options: { idempotency: null; timeoutMs: Ms },
  ) => Promise<unknown>;
  readonly onFailure: (error: unknown) => void;
}

interface Pass {
  readonly begunIndex: LogIndex;
  stage: 'pins' | 'sizes' | 'done';
  after: string | null;
  isComplete: boolean;
  workedMs: Ms;
}

export function createSizeRecorder(deps: SizeRecorderDeps): ReconcileLoop {
  let pass: Pass | null = null;
  let endedMs: Ms = 0;
  let retryMs = periodMs;

  /** Asks the first holder of each pin, then the second for those that are left, and so on. */
  async function measure(pins: readonly UnsizedPin[]): Promise<Map<CidText, number>> {
    const sizes = new Map<CidText, number>();
    for (let nth = 0; ; nth++) {
      const left = pins.filter(({ cid, peers }) => !sizes.has(cid) && nth < peers.length);
      if (left.length === 0) return sizes;
      const asked = [...Map.groupBy(left, ({ peers }) => peers[nth] ?? '')]
        .filter(([to]) => deps.isAlive(to))
        .map(([to, own]) => deps.holdings({ to, cids: own.map(({ cid }) => cid), timeoutMs }));
      // A holder that does not answer is asked again in the next pass.
      for (const answer of await Promise.allSettled(asked))
        for (const { cid, state, bytesTotal } of answer.status === 'fulfilled' ? answer.value : [])
          if (state === 'pinned' && bytesTotal !== null) sizes.set(cid, bytesTotal);
    }
  }

  async function write(commands: SimpleCommand[]): Promise<void> {
    if (commands.length > 0 && deps.mayAct())
      await deps.propose({ type: 'batch', commands }, { idempotency: null, timeoutMs });
  }

  async function advance(current: Pass): Promise<void> {
    const page = { after: current.after, limit };
    if (current.stage === 'pins') {
      const { pins, next } = await deps.query('sizes.missing', page);
      const sizes = await measure(pins);
      const known = pins.filter(({ cid }) => sizes.has(cid));
      await write(known.map(({ cid }) => sizePut(cid, Math.round(sizes.get(cid) ?? 0))));
      current.isComplete &&= known.length === pins.length;
      current.after = next;
    } else {
      const { keys, next } = await deps.query('sizes.unused', page);
      await write(keys.map(sizeRemove));
      current.after = next;
    }
    if (current.after === null) current.stage = current.stage === 'pins' ? 'sizes' : 'done';
  }

  async function isDue({ begunIndex, isComplete, workedMs }: Pass): Promise<boolean> {
    const idleMs = performance.now() - endedMs;
    if (idleMs < idlePerWork * workedMs) return false;
    const hasChanged =
      deps.appliedIndex() > begunIndex &&
      (await deps.query('pins.changed', { above: begunIndex, limit: 1 })).changes.length > 0;
    if (!hasChanged && (isComplete || idleMs < retryMs)) return false;
    retryMs = hasChanged ? periodMs : Math.min(retryMsMax, 2 * retryMs);
    return true;
  }

  async function run(): Promise<Ms> {
    if (!deps.mayAct()) {
      pass = null;
      return 0;
    }
    if (pass?.stage === 'done' && !(await isDue(pass))) return 0;
    if (pass === null || pass.stage === 'done') {
      const begunIndex = deps.appliedIndex();
      pass = { begunIndex, stage: 'pins', after: null, isComplete: true, workedMs: 0 };
    }
    const begunMs = performance.now();
    await advance(pass);
    endedMs = performance.now();
    pass.workedMs += endedMs - begunMs;
    if (pass.stage !== 'done') loop.trigger();
    return endedMs - begunMs;
  }

  const loop = createReconcileLoop({
    name: 'record-pin-sizes',
    periodMs,
    run,
    sleeps: () => !deps.leads(),
    onFailure: deps.onFailure,
  });
  return loop;
}
