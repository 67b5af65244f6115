/** One node alone with its step machine: the test says what the others answer. */
import { createPrng } from '#base/prng.ts';
import { encodeConfiguration } from '#base/wire/cluster/configuration.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import { chainStart, type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import type { Ready, Status } from '#cluster/consensus/api.ts';
import { createConsensus } from '#cluster/consensus/consensus.ts';
import { defaultTiming } from '#cluster/consensus/timing.ts';
import { certificateOf } from '../../../scenario/cluster.ts';

export const head = { v: 1, cluster: 'c', epoch: 'e' };

interface Voters {
  readonly voters: readonly string[];
  readonly outgoing?: readonly string[];
}

/** A log of the given terms; an entry with voters makes a configuration, any other is empty. */
export function logOf(
  members: readonly string[],
  entries: readonly (readonly [term: number, voters?: Voters])[],
): Entry[] {
  const log: Entry[] = [];
  for (const [term, voting] of entries) {
    const previousHash = log.at(-1)?.hash ?? chainStart;
    const index = log.length + 1;
    const link = { previousHash, epoch: head.epoch, index, term };
    if (voting === undefined) {
      log.push(makeEntry({ ...link, kind: 'empty', data: new Uint8Array() }));
      continue;
    }
    const { voters, outgoing = null } = voting;
    const data = encodeConfiguration({
      members: members.map((id) => certificateOf(id, 'master')),
      voters,
      outgoing,
    });
    log.push(makeEntry({ ...link, kind: 'config', data }));
  }
  return log;
}

export interface SingleNode {
  /** What it says after it heard this in one turn, its writes durable. */
  hear(from: string, ...messages: Message[]): Ready;
  waitUntil(monoMs: number): Ready;
  status(): Status;
  staleMs(): number | null;
}

const vote = (term: number, log: readonly Entry[]) => {
  const { term: lastTerm = 0, index: lastIndex = 0 } = log.at(-1) ?? {};
  const granted = { granted: true, code: 'granted' as const, rank: 3000, promiseMs: 0 };
  return { ...head, ...granted, term, asked: 2, lastTerm, lastIndex, cannotLead: null };
};

/** `a` with this log of term 1, as the candidate of term 2; `granting` gave it their pre-votes. */
export function candidateWith(entries: readonly Entry[], granting: readonly string[]): SingleNode {
  const core = createConsensus({
    id: 'a',
    certificate: certificateOf('a', 'master'),
    clusterId: 'c',
    epoch: 'e',
    timing: defaultTiming,
    prng: createPrng(1),
    bootstrap: false,
    restored: {
      hardState: { term: 1, vote: null, leaseMsLongest: 0, fence: 0 },
      snapshot: null,
      entries,
      appliedIndex: 0,
    },
    now: { monoMs: 0, skippedMs: 0 },
  });
  let monoMs = 0;
  const settle = (): Ready => {
    const ready = core.ready();
    const job = ready.persist.at(-1);
    if (job) core.step({ monoMs, skippedMs: 0 }, { type: 'persisted', id: job.id });
    return ready;
  };
  const one: SingleNode = {
    hear: (from, ...messages) => {
      for (const message of messages)
        core.step({ monoMs, skippedMs: 0 }, { type: 'message', from, certificate: null, message });
      return settle();
    },
    waitUntil: (ms) => {
      monoMs = ms;
      core.step({ monoMs, skippedMs: 0 }, { type: 'tick' });
      return settle();
    },
    status: () => core.status({ monoMs, skippedMs: 0 }),
    staleMs: () => core.staleMs({ monoMs, skippedMs: 0 }),
  };
  const asked = one.waitUntil(core.nextWakeMs()).messages[0]?.message;
  if (asked?.type !== 'pre-vote') throw new Error(`a sent ${asked?.type}`);
  for (const from of granting)
    one.hear(from, { ...vote(1, entries), type: 'pre-vote-reply', round: asked.round });
  return one;
}

/** The answer to the vote of term 2 by somebody with this log. */
export const grantOf = (log: readonly Entry[]): Message => ({
  type: 'vote-reply',
  ...vote(2, log),
});
