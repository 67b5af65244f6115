/** One consensus core, `a`, whose peers, disk and catalog do only what the test tells them to. */
import { createPrng } from '#base/prng.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Event, HardState, Ready } from '#cluster/consensus/api.ts';
import { createConsensus } from '#cluster/consensus/consensus.ts';
import { defaultTiming } from '#cluster/consensus/timing.ts';
import { certificateOf } from '../../../scenario/cluster.ts';
import { head } from './one-core.ts';

export function drivenCore(entries: readonly Entry[], hard: Partial<HardState> = {}) {
  const now = { monoMs: 0, skippedMs: 0 };
  const core = createConsensus({
    id: 'a',
    certificate: certificateOf('a', 'master'),
    clusterId: head.cluster,
    epoch: head.epoch,
    timing: defaultTiming,
    prng: createPrng(1),
    bootstrap: false,
    restored: {
      hardState: { term: 1, vote: null, leaseMsLongest: 0, fence: 0, ...hard },
      snapshot: null,
      entries,
      appliedIndex: 0,
    },
    now: { ...now },
  });
  const outputs: Ready[] = [];
  const all = <K extends 'messages' | 'persist' | 'apply' | 'reads' | 'orders' | 'outcomes'>(
    key: K,
  ) => outputs.flatMap((ready): readonly Ready[K][number][] => ready[key]);

  function step(event: Event): void {
    core.step({ ...now }, event);
    // The core reuses the lists that it returned empty.
    outputs.push(structuredClone(core.ready()));
  }

  return {
    all,
    step,
    nowMs: () => now.monoMs,
    status: () => core.status({ ...now }),
    hear: (from: string, message: object) =>
      step({
        type: 'message',
        from,
        certificate: null,
        message: { ...head, ...message } as Message,
      }),
    /** Makes the persist jobs durable, all of them or those up to `id`. */
    fsync: (id = all('persist').at(-1)?.id ?? 0) => step({ type: 'persisted', id }),
    runNextTimer(): void {
      now.monoMs = Math.max(now.monoMs, core.nextWakeMs());
      step({ type: 'tick' });
    },
    /** Every message of this type so far, oldest first. */
    sent: <T extends Message['type']>(type: T) =>
      all('messages')
        .map(({ message }) => message)
        .filter((message): message is Message & { type: T } => message.type === type),
  };
}

export type DrivenCore = ReturnType<typeof drivenCore>;
