/**
 * Tracks gossip from a higher incarnation of this node's own key, which peers prefer to this
 * process's records. While it publishes, two machines may share the key. Once it is silent, this
 * process takes a higher incarnation; otherwise peers would ignore it until its next start.
 */
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { compareAge, type GossipRecord } from '#base/wire/cluster/gossip.ts';
import { republishIntervalMs } from '#base/wire/cluster/gossip-pace.ts';

/** After a record of a higher incarnation, a clash is suspected for this long. */
const suspicionMs: Ms = 10 * 60 * 1000;
/** In a small cluster, a running node publishes a new record well within this time. */
const silentMs: Ms = 30_000;
/** Above any clock value and far below the integer limit: a stolen key may claim any number. */
const incarnationMax = 2 ** 52;

type RecordVersion = Pick<GossipRecord, 'incarnation' | 'seq'>;

export interface NewerIncarnations {
  /** This run's own; it may rise. */
  incarnation(): number;
  /** A record of a higher incarnation arrived. The same one recurs with every exchange. */
  heard(word: RecordVersion): void;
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
  let last: RecordVersion = { incarnation: own, seq: Number.POSITIVE_INFINITY };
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
