/**
 * Re-hashes every stored copy once per period, in CID order, so that damage is found even in
 * content that nobody reads. The engine fetches a damaged copy again. The position survives a
 * restart.
 *
 * Damage is rarely alone. Once a scrub or a challenge has found some, an urgent pass reads all
 * copies at full speed, and the node vouches for none of them until that pass has ended.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { z } from 'zod';
import type { CidText, Ms } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { ContentEngine } from '../../content/api.ts';
import { createReconcileLoop } from '../../system/reconcile-loop.ts';

const tickMs: Ms = 5000;
const pageLimit = 500;
const urgentParallelMax = 8;
const saveEveryMs: Ms = 60_000;

export const scrubStateSchema = z.object({
  after: z.string().nullable(),
  checked: z.int().min(0),
  damaged: z.int().min(0),
  urgent: z.boolean(),
  /** Wall times: when this pass began, and when the one before it ended. */
  begunAtMs: z.number(),
  finishedAtMs: z.number().nullable(),
});
export type ScrubState = z.infer<typeof scrubStateSchema>;

export interface ScrubProgress {
  readonly periodMs: Ms;
  /** Whether this pass runs at full speed, because damage was found. */
  readonly urgent: boolean;
  /** The copies that this pass has read, of about `total`. */
  readonly checked: number;
  readonly total: number;
  readonly damaged: number;
  /** When the last whole pass ended, in RFC 3339; null before the first. */
  readonly finishedAt: string | null;
}

export interface ScrubDeps {
  readonly engine: Pick<ContentEngine, 'pins' | 'verify'>;
  readonly periodMs: Ms;
  readonly wallMs: () => Ms;
  /** The number of copies that are allocated to this node. */
  readonly total: () => Promise<number>;
  readonly load: () => ScrubState | null;
  readonly save: (state: ScrubState) => Promise<void>;
  /** An urgent pass has begun or ended. */
  readonly onUrgency: () => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Scrub {
  start(): void;
  stop(): Promise<void>;
  /** Begins an urgent pass, unless one is running. */
  hurry(): void;
  isUrgent(): boolean;
  progress(): ScrubProgress;
}

export function createScrub(deps: ScrubDeps): Scrub {
  const { engine, periodMs, wallMs } = deps;
  const newPass = (urgent: boolean, finishedAtMs: Ms | null): ScrubState => {
    return { after: null, checked: 0, damaged: 0, urgent, begunAtMs: wallMs(), finishedAtMs };
  };
  let pass = deps.load() ?? newPass(false, null);
  let saved: { pass: ScrubState; atMs: Ms } | null = null;
  let total = 0;
  const stopping = Promise.withResolvers<void>();
  let stopped = false;
  const rounds = createReconcileLoop({
    periodMs: Math.min(tickMs, periodMs / 10),
    gatherMs: 0,
    apartMs: 0,
    // Reading a large copy can take hours, and a stop does not wait for it.
    run: () => Promise.race([round(), stopping.promise]).then(() => 0),
    onFailure: (error) => deps.onFailure('the scrub did not go on', error),
  });

  function hurry(): void {
    if (pass.urgent) return;
    pass = { ...newPass(true, pass.finishedAtMs), damaged: 1 };
    deps.onUrgency();
    rounds.trigger();
  }

  /** How many copies the pass is behind its schedule. At the end of the period, all are due. */
  function dueOf({ urgent, begunAtMs, checked }: ScrubState): number {
    const share = Math.abs(wallMs() - begunAtMs) / periodMs;
    return urgent || share >= 1 ? Infinity : Math.floor(share * total) - checked;
  }

  async function isDamaged(cid: CidText): Promise<boolean> {
    try {
      await engine.verify(cid);
      return false;
    } catch (thrown) {
      const { code } = asAgentError(thrown);
      if (code === 'unavailable' || code === 'stopped' || code === 'overloaded') throw thrown;
      // One unreadable copy must not keep the pass from the others. `not-found`: it was dropped.
      if (code !== 'damaged' && code !== 'not-found') deps.onFailure('a copy was not read', thrown);
      return code === 'damaged';
    }
  }

  /** Reads the next copies. Returns true at the end of the pass. */
  async function read(current: ScrubState, limit: number): Promise<boolean> {
    const page = await engine.pins(current.after, limit);
    const width = current.urgent ? urgentParallelMax : 1;
    for (let at = 0; at < page.length; at += width) {
      if (stopped || current !== pass) return false;
      const begunMs = performance.now();
      const group = page.slice(at, at + width);
      const complete = group.filter(({ state }) => state === 'pinned');
      const damaged = (await Promise.all(complete.map(({ cid }) => isDamaged(cid)))).filter(
        Boolean,
      );
      current.after = group.at(-1)?.cid ?? null;
      current.checked += group.length;
      current.damaged += damaged.length;
      if (damaged.length > 0) hurry();
      // A pass that is behind, after a long downtime, leaves the disk idle half of the time.
      if (!current.urgent) await wait(performance.now() - begunMs, null, { ref: false });
    }
    return page.length < limit;
  }

  async function round(): Promise<void> {
    total = await deps.total();
    const current = pass;
    const due = dueOf(current);
    const hasEnded = due > 0 && (await read(current, Math.min(due, pageLimit)));
    if (stopped) return;
    if (hasEnded && current === pass) {
      pass = newPass(false, wallMs());
      if (current.urgent) deps.onUrgency();
    } else if (due > pageLimit) rounds.trigger();
    const isOld = due > 0 && performance.now() - (saved?.atMs ?? 0) >= saveEveryMs;
    if (saved?.pass === pass && !isOld) return;
    saved = { pass, atMs: performance.now() };
    await deps.save(pass);
  }

  return {
    start: rounds.start,
    stop: async () => {
      stopped = true;
      stopping.resolve();
      await rounds.stop();
    },
    hurry,
    isUrgent: () => pass.urgent,
    progress: () => {
      const { urgent, checked, damaged, finishedAtMs } = pass;
      const finishedAt = finishedAtMs === null ? null : new Date(finishedAtMs).toISOString();
      return { periodMs, urgent, checked, total: Math.max(total, checked), damaged, finishedAt };
    },
  };
}
