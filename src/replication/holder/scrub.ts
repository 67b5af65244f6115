/**
 * Re-hashes every stored block once per period, so that damage is found even in content that nobody
 * reads. It goes through the copies in CID order, and the store skips what earlier ones share with
 * them. The store fetches a damaged copy again. The position survives a restart.
 *
 * One bad block doubts only the copies that contain it, and starts a sample of the others. More
 * damage soon afterwards starts an urgent pass, which reads all copies at full speed. The node then
 * vouches only for those that the pass has read. If it finds more, another sample follows it.
 */
import type { CidText, Ms } from '#base/brand.ts';
import type { ErrorCode } from '#base/error.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { UpkeepAnswers } from '#base/wire/replication/upkeep-message.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { HolderContext, HolderMachine, PassName, ScrubState } from './api.ts';
import type { StoreWatch } from './store-watch.ts';

const tickMs: Ms = 5000;
const saveEveryMs: Ms = 60_000;
/** A finding this soon after another, or after its sample, is more than a single fault. */
export const suspectMs: Ms = 3_600_000;
const picksMax = 2 ** 30;
const failureText = 'the scrub did not go on';

/** After these errors the copy was not read, so the pass must not go past it. */
const notRead: ReadonlySet<ErrorCode> = new Set(['unavailable', 'stopped', 'overloaded']);

const nameOf = ({ begunAtMs, urgent }: ScrubState): PassName => ({
  id: `${begunAtMs} ${urgent}`,
  isUrgent: urgent,
});

export interface Scrub {
  start(): void;
  /** The store has found damage that it did not know of. */
  damaged(): void;
  isUrgent(): boolean;
  /** The last copy that the pass has read, or null. */
  readUpTo(): CidText | null;
  /** Begins a pass that is due at once, if asked to, and tells how that is going. */
  demand(begins: boolean): UpkeepAnswers['scrub'];
  readonly progress: HolderMachine['scrub'];
}

export interface ScrubDeps {
  readonly store: StoreWatch;
  /** An urgent pass has begun or ended. */
  readonly onUrgency: () => void;
  /** An urgent pass has read more copies. */
  readonly onAdvanced: () => void;
}

export function createScrub(context: HolderContext, deps: ScrubDeps): Scrub {
  const { store, onUrgency, onAdvanced } = deps;
  const { runtime, limits, wallMs, scrubPeriodMs: periodMs } = context;
  const newPass = (urgent: boolean, finishedAtMs: Ms | null): ScrubState => {
    return { after: null, checked: 0, damaged: 0, urgent, begunAtMs: wallMs(), finishedAtMs };
  };
  const due = runtime.signal();
  const unsaved = runtime.signal();
  const suspected = runtime.signal();
  let pass = context.scrubState ?? newPass(false, null);
  /** Whether this pass has begun to read copies. */
  let hasRead = pass.after !== null;
  let { foundAtMs } = pass;
  let sample: 'none' | 'due' | 'running' = 'none';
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

  function suspect(): void {
    foundAtMs = wallMs();
    sample = 'due';
    suspected.raise();
    unsaved.raise();
  }

  const isSuspect = (): boolean =>
    sample !== 'none' || Math.abs(wallMs() - (foundAtMs ?? -Infinity)) < suspectMs;

  function damaged(): void {
    if (pass.urgent) {
      pass.again ||= hasRead;
      unsaved.raise();
    } else if (isSuspect()) {
      foundAtMs = undefined;
      begin({ ...newPass(true, pass.finishedAtMs), damaged: Math.max(1, pass.damaged) });
    } else suspect();
  }

  function* sampling(): Procedure {
    for (;;) {
      suspected.clear();
      if (sample === 'due' && !store.isDown()) {
        sample = 'running';
        const outcome = yield* attempt(sampleCopies(context));
        if (!outcome.ok) runtime.failure('no sample of the copies was read', outcome.error);
        if (sample === 'running') sample = outcome.ok ? 'none' : 'due';
      }
      yield* suspected.wait(sample === 'due' ? tickMs : periodMs);
    }
  }

  /** How many copies the pass is behind its schedule. At the end of the period, all are due. */
  function behind({ urgent, begunAtMs, checked }: ScrubState): number {
    const share = Math.abs(wallMs() - begunAtMs) / periodMs;
    return urgent || share >= 1 ? Infinity : Math.floor(share * total) - checked;
  }

  function* verify(cid: CidText, current: ScrubState): Procedure {
    const outcome = yield* attempt(runtime.call('store.verify', { cid, pass: nameOf(current) }));
    if (outcome.ok) return;
    const { error } = outcome;
    if (notRead.has(error.code)) throw error;
    if (error.code === 'not-found') return; // it was dropped, or has never been complete
    // The store reports new damage as an event, as it does for every read.
    current.damaged += 1;
    // One unreadable copy must not keep the pass from the others.
    if (error.code !== 'damaged') runtime.failure('a copy was not read', error);
  }

  /** Reads the next copies. Returns true at the end of the pass. */
  function* read(current: ScrubState, limit: number): Procedure<boolean> {
    const storeChanges = store.changes();
    // What was read while the store went down or came back proves nothing.
    const isValid = (): boolean => current === pass && store.changes() === storeChanges;
    // A copy that is made after the page was listed is not read, so it must hash all its blocks.
    if (current.urgent) yield* runtime.call('store.beginPass', nameOf(current));
    const page = yield* runtime.call('store.pins', { after: current.after, limit });
    const width = current.urgent ? limits.scrubWidth : 1;
    for (let at = 0; at < page.length && isValid(); at += width) {
      const begunMs = runtime.nowMs();
      const group = page.slice(at, at + width);
      hasRead = true;
      for (const outcome of yield* runtime.all(group.map(({ cid }) => verify(cid, current))))
        if (!outcome.ok) throw outcome.error;
      if (!isValid()) return false;
      current.after = group.at(-1)?.cid ?? null;
      current.checked += group.length;
      if (current.urgent) onAdvanced();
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
    begin(newPass(false, wallMs()));
    if (current.again) suspect();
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
    const { checked, damaged: findings } = running ? pass : lastPass;
    // A pass that began anew, or read a copy twice, has counted its damage twice.
    const damaged = Math.min(findings, checked);
    return { running, checked, damaged, total: running ? Math.max(total, checked) : checked };
  }

  /** Saves beside the reads, because one read can take hours. */
  function* saving(): Procedure {
    let saved = JSON.stringify(context.scrubState);
    for (;;) {
      unsaved.clear();
      const state = { ...pass, foundAtMs };
      const text = JSON.stringify(state);
      if (text !== saved) {
        const outcome = yield* attempt(runtime.call('scrub.save', state));
        if (outcome.ok) saved = text;
        else runtime.failure("the scrub's position was not saved", outcome.error);
      }
      yield* unsaved.wait(saveEveryMs);
    }
  }

  return {
    start: () => {
      runtime.spawn(failureText, scrubbing());
      runtime.spawn(failureText, sampling());
      runtime.spawn(failureText, saving());
    },
    damaged,
    isUrgent: () => pass.urgent,
    readUpTo: () => pass.after,
    demand,
    progress: () => ({ ...pass, total: Math.max(total, pass.checked) }),
  };
}

/** Reads a small copy whole, and random blocks of a large one. */
function* readSome({ runtime, prng, limits }: HolderContext, copy: CopyStatus): Procedure {
  const { cid, blocks } = copy;
  if (blocks <= limits.sampledBlocks) {
    yield* attempt(runtime.call('store.verify', { cid }));
    return;
  }
  for (let read = 0; read < limits.sampledBlocks; read++) {
    const challenge = { cid, pick: prng.int(picksMax), nonce: 'sample' };
    if (!(yield* attempt(runtime.call('store.challenge', challenge))).ok) return;
  }
}

/**
 * Reads a random sample of a node's copies after it has found one bad block. The sample tells a
 * single fault from a failing disk: the store reports any further damage as an event.
 */
function* sampleCopies(context: HolderContext): Procedure {
  const { runtime, query, prng, limits, self: peer } = context;
  const { count } = yield* query('allocations.count', { peer });
  // CIDs are hashes, so neighbours in their order are spread over the whole disk.
  const skip = prng.int(Math.max(0, count - limits.sampledCopies) + 1) - 1;
  const before = skip < 0 ? null : yield* query('allocations.pick', { peer, after: '', skip });
  const range = { after: before?.cid ?? null, limit: limits.sampledCopies };
  for (const copy of yield* runtime.call('store.pins', range))
    if (copy.state === 'pinned') yield* readSome(context, copy);
}
