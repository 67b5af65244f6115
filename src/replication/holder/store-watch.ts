/**
 * Tracks whether the node's store works, and its usage. The store is down while its daemon is gone,
 * and while the question for its usage fails or stays unanswered. Reports go on meanwhile, so that
 * the leader learns the cause.
 */
import type { Ms } from '#base/brand.ts';
import type { Report } from '#base/wire/cluster/node-message.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';

/** A report waits this long for the current usage. */
const patienceMs: Ms = 250;
const unansweredMsMax: Ms = 10_000;

export interface StoreWatch {
  /** Asks the store for its usage, and waits a moment for the answer. */
  probe(): Procedure;
  usage(): Report['usage'] | null;
  isDown(): boolean;
  /** How often the store has gone down or come back. */
  changes(): number;
  linkChanged(isUp: boolean): void;
}

export function createStoreWatch(
  { runtime }: HolderContext,
  onChange: (isDown: boolean) => void,
): StoreWatch {
  const answered = runtime.signal();
  const condition = { isLinked: true, answers: true };
  let usage: Report['usage'] | null = null;
  let askedMs: Ms | null = null;
  let changes = 0;

  const isDown = (): boolean => !condition.isLinked || !condition.answers;

  function update(change: Partial<typeof condition>): void {
    const wasDown = isDown();
    Object.assign(condition, change);
    if (isDown() === wasDown) return;
    changes += 1;
    onChange(isDown());
  }

  function* ask(): Procedure {
    const outcome = yield* attempt(runtime.call('store.usage', null));
    askedMs = null;
    if (outcome.ok) usage = outcome.value;
    // A full queue of calls is no failure of the store.
    if (outcome.ok || outcome.error.code !== 'overloaded') update({ answers: outcome.ok });
    answered.raise();
  }

  return {
    *probe() {
      if (askedMs !== null) {
        if (runtime.nowMs() - askedMs >= unansweredMsMax) update({ answers: false });
        return;
      }
      askedMs = runtime.nowMs();
      answered.clear();
      runtime.spawn("the store's usage was not read", ask());
      yield* answered.wait(patienceMs);
    },
    usage: () => usage,
    isDown,
    changes: () => changes,
    linkChanged: (isUp) => update({ isLinked: isUp }),
  };
}
