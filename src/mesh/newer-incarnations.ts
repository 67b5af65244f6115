/**
 * Later runs with this node's key, which all others hear instead of this one: by incarnation their
 * word is the newer one. While one speaks, two machines may have the key. When it is silent, this
 * run is what is left of the node and takes an incarnation above it; otherwise nobody would hear it
 * again before its next start.
 */
import type { Ms } from '../base/brand.ts';
import { asAgentError } from '../base/error.ts';
import { compareAge, type GossipRecord } from '../wire/gossip.ts';
import { republishIntervalMs } from '../wire/gossip-pace.ts';

/** After a word of a later run, two machines may have the key for this long. */
const suspicionMs: Ms = 10 * 60 * 1000;
/** In a small cluster, who runs says something new well within this. */
const silentMs: Ms = 30_000;
/** Above any clock, and far below where counting ends: who stole the key may say anything. */
const incarnationMax = 2 ** 52;

type Word = Pick<GossipRecord, 'incarnation' | 'seq'>;

export interface NewerIncarnations {
  /** This run's own; it may rise. */
  incarnation(): number;
  /** A word of a later run came; the same one comes again with every exchange of records. */
  heard(word: Word): void;
  suspected(): boolean;
  /** Outbids a later run that has fallen silent; called now and then, never rejects. */
  round(members: number): Promise<void>;
}

export function createNewerIncarnations(deps: {
  readonly incarnation: number;
  /** An incarnation of at least this, kept for the next start as well. */
  readonly take: (atLeast: number) => Promise<number>;
  readonly monoMs: () => Ms;
  /** Nothing was suspected before. */
  readonly onSuspicion: () => void;
  readonly log?: ((fact: { type: string } & Record<string, unknown>) => void) | undefined;
}): NewerIncarnations {
  const { monoMs } = deps;
  let own = deps.incarnation;
  let last: Word = { incarnation: own, seq: Number.POSITIVE_INFINITY };
  let heardMs: Ms = Number.NEGATIVE_INFINITY;
  let taking = false;

  const suspected = (): boolean => monoMs() - heardMs < suspicionMs;

  return {
    incarnation: () => own,
    suspected,
    heard: (word) => {
      if (compareAge(word, last) <= 0) return;
      const before = suspected();
      last = { incarnation: word.incarnation, seq: word.seq };
      heardMs = monoMs();
      if (!before) deps.onSuspicion();
    },
    round: async (members) => {
      const silent = monoMs() - heardMs >= republishIntervalMs(silentMs, members);
      const above = last.incarnation > own && last.incarnation < incarnationMax;
      if (taking || !above || !silent) return;
      taking = true;
      try {
        own = await deps.take(last.incarnation + 1);
      } catch (thrown) {
        // The next round tries again.
        deps.log?.({ type: 'not-outbid', reason: asAgentError(thrown).message });
      } finally {
        taking = false;
      }
    },
  };
}
