/**
 * Re-hashes every stored copy once per period, in CID order, so that damage is found even in
 * content that nobody reads. The store fetches a damaged copy again. The position survives a
 * restart.
 *
 * Damage is rarely alone. Once any read has found some, an urgent pass reads all copies at full
 * speed. The node vouches for none of them until one whole pass has followed the last finding.
 */
import type { CidText, Ms } from '../../base/brand.ts';
import type { ErrorCode } from '../../base/error.ts';
import type { UpkeepAnswers } from '../../wire/upkeep-message.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { Holder, HolderContext, ScrubState } from './api.ts';
import type { StoreWatch } from './store-watch.ts';

const tickMs: Ms = 5000;
const saveEveryMs: Ms = 60_000;
const failureText = 'the scrub did not go on';

/** After these errors the copy was not read, so the pass must not go past it. */
const notRead: ReadonlySet<ErrorCode> = new Set(['unavailable', 'stopped', 'overloaded']);

export interface Scrub {
  start(): void;
  /** The store has found damage that it did not know of. */
  damaged(): void;
  isUrgent(): boolean;
  /** Begins a pass that is due at once, if asked to, and tells how that is going. */
  demand(begins: boolean): UpkeepAnswers['scrub'];
  readonly progress: Holder['scrub'];
}

export interface ScrubDeps {
  readonly store: StoreWatch;
  /** An urgent pass has begun or ended. */
  readonly onUrgency: () => void;
}

export function createScrub(context: HolderContext, { store, onUrgency }: ScrubDeps): Scrub {
  const { runtime, limits, wallMs, scrubPeriodMs: periodMs } = context;
  const newPass = (urgent: boolean, finishedAtMs: Ms | null): ScrubState => {
    return { after: null, checked: 0, damaged: 0, urgent, begunAtMs: wallMs(), finishedAtMs };
  };
  const due = runtime.signal();
  const unsaved = runtime.signal();
  let pass = context.scrubState ?? newPass(false, null);
  /** Whether this pass has begun to read copies. */
  let hasRead = pass.after !== null;
  let total = 0;
  let lastPass = { checked: 0, damaged: 0 };

  function begin(next: ScrubState): void {
    const wasUrgent = pass.urgent;
    pass = next;
    hasRead = false;
    unsaved.raise();
    if (pass.urgent) due.raise();
    if (pass.urgent !== wasUrgent) onUrgency();
  }

  function damaged(): void {
    if (!pass.urgent) begin({ ...newPass(true, pass.finishedAtMs), damaged: 1 });
    else if (hasRead && !pass.again) {
      pass.again = true;
      unsaved.raise();
    }
  }

  /** How many copies the pass is behind its schedule. At the end of the period, all are due. */
  function behind({ urgent, begunAtMs, checked }: ScrubState): number {
    const share = Math.abs(wallMs() - begunAtMs) / periodMs;
    return urgent || share >= 1 ? Infinity : Math.floor(share * total) - checked;
  }

  function* verify(cid: CidText, current: ScrubState): Procedure {
    const outcome = yield* attempt(runtime.call('store.verify', { cid }));
    if (outcome.ok) return;
    const { error } = outcome;
    if (notRead.has(error.code)) throw error;
    // The store reports new damage as an event, as it does for every read.
    if (error.code === 'damaged') current.damaged += 1;
    // One unreadable copy must not keep the pass from the others. `not-found`: it was dropped.
    else if (error.code !== 'not-found') runtime.failure('a copy was not read', error);
  }

  /** Reads the next copies. Returns true at the end of the pass. */
  function* read(current: ScrubState, limit: number): Procedure<boolean> {
    const storeChanges = store.changes();
    // A store that is down shows its copies as incomplete, and the pass would skip them.
    const isValid = (): boolean => current === pass && store.changes() === storeChanges;
    const page = yield* runtime.call('store.pins', { after: current.after, limit });
    const width = current.urgent ? limits.scrubWidth : 1;
    for (let at = 0; at < page.length && isValid(); at += width) {
      const begunMs = runtime.nowMs();
      const group = page.slice(at, at + width);
      const complete = group.filter(({ state }) => state === 'pinned');
      hasRead = true;
      for (const outcome of yield* runtime.all(complete.map(({ cid }) => verify(cid, current))))
        if (!outcome.ok) throw outcome.error;
      if (!isValid()) return false;
      current.after = group.at(-1)?.cid ?? null;
      current.checked += group.length;
      // A pass that is behind, after a long downtime, leaves the disk idle half of the time.
      if (!current.urgent) yield* due.wait(runtime.nowMs() - begunMs);
    }
    return isValid() && page.length < limit;
  }

  /** Returns whether more copies are due at once. */
  function* round(): Procedure<boolean> {
    total = (yield* context.query('allocations.count', { peer: context.self })).count;
    const current = pass;
    const copies = behind(current);
    if (copies <= 0 || store.isDown()) return false;
    if (!(yield* read(current, Math.min(copies, limits.page)))) return copies > limits.page;
    lastPass = { checked: current.checked, damaged: current.damaged };
    if (current.again) begin({ ...newPass(true, current.finishedAtMs), damaged: current.damaged });
    else begin(newPass(false, wallMs()));
    return false;
  }

  function* scrubbing(): Procedure {
    for (;;) {
      due.clear();
      const outcome = yield* attempt(round());
      if (!outcome.ok) runtime.failure(failureText, outcome.error);
      if (!outcome.ok || !outcome.value) yield* due.wait(Math.min(tickMs, periodMs / 10));
    }
  }

  function demand(begins: boolean): UpkeepAnswers['scrub'] {
    if (begins && !pass.urgent) {
      begin({ ...newPass(false, pass.finishedAtMs), begunAtMs: wallMs() - periodMs });
      due.raise();
    }
    const running = behind(pass) === Infinity;
    const { checked, damaged } = running ? pass : lastPass;
    return { running, checked, damaged, total: running ? Math.max(total, checked) : checked };
  }

  /** Saves beside the reads, because one read can take hours. */
  function* saving(): Procedure {
    let saved = JSON.stringify(context.scrubState);
    for (;;) {
      unsaved.clear();
      const text = JSON.stringify(pass);
      if (text !== saved) {
        const outcome = yield* attempt(runtime.call('scrub.save', { ...pass }));
        if (outcome.ok) saved = text;
        else runtime.failure("the scrub's position was not saved", outcome.error);
      }
      yield* unsaved.wait(saveEveryMs);
    }
  }

  return {
    start: () => {
      runtime.spawn(failureText, scrubbing());
      runtime.spawn(failureText, saving());
    },
    damaged,
    isUrgent: () => pass.urgent,
    demand,
    progress: () => ({ ...pass, total: Math.max(total, pass.checked) }),
  };
}
