/** Asks the leader for further holders, while the edit still waits for the current ones. */
import type { Ms, PeerId } from '#base/brand.ts';
import { attempt, type Procedure, type Scheduler } from '#replication/machine/runtime.ts';
import type { Holders } from './api.ts';

/** The repeats also keep the leader from cancelling a stand-in that the edit still waits for. */
const repeatMs: Ms = 1000;

export interface StandInSearch {
  /** Does nothing while a request is pending, or if the same one was sent a moment ago. */
  ask(lacking: readonly PeerId[]): void;
  isAsking(): boolean;
}

/** `onAnswer` gets no peers if the leader has not answered. */
export function createStandInSearch(
  runtime: Scheduler,
  standIns: NonNullable<Holders['standIns']>,
  onAnswer: (peers: readonly PeerId[]) => void,
): StandInSearch {
  let last = { lacking: '', atMs: -Infinity };
  let isAsking = false;

  function* search(lacking: readonly PeerId[]): Procedure {
    const outcome = yield* attempt(standIns(lacking));
    isAsking = false;
    last = { lacking: lacking.join(), atMs: runtime.nowMs() };
    onAnswer(outcome.ok ? outcome.value : []);
  }

  return {
    ask: (lacking) => {
      const isRepeat = lacking.join() === last.lacking && runtime.nowMs() - last.atMs < repeatMs;
      if (isAsking || isRepeat) return;
      isAsking = true;
      runtime.spawn('the leader was not asked for holders', search(lacking));
    },
    isAsking: () => isAsking,
  };
}
