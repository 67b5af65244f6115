/**
 * How a log begins that goes on from the state of another one: in a new epoch by force, with
 * everything that the old log held, or in a new cluster, with what a backup holds. Its first entry
 * is the new configuration, so that the catalog learns of it as of any other.
 */
import type { ClusterId, EpochId, Ms, Term } from '../base/brand.ts';
import {
  type Configuration,
  decodeConfiguration,
  emptyConfiguration,
  encodeConfiguration,
} from '../wire/configuration.ts';
import { chainStart, type Entry, makeEntry } from '../wire/entry.ts';
import type { Certificate } from '../wire/member.ts';
import type { HardState, Restored, SnapshotMeta } from './api.ts';

type LogOrigin = Pick<SnapshotMeta, 'index' | 'term' | 'hash'>;

/** What another log leaves to the new one. */
export interface Legacy {
  /** The place in the other log of the state that the new one begins with. */
  readonly after: LogOrigin;
  /** Who belongs, and whatever else is kept; only the first node votes. */
  readonly configuration: Configuration;
  /** The new log begins above this term. */
  readonly termMin: Term;
  /** The longest lease ever acknowledged by the first node's earlier log. */
  readonly leaseMsLongest: Ms;
}

/** All members stay: they keep names and allocations, and can come over. */
export function legacyOfLog(old: Pick<Restored, 'entries' | 'snapshot' | 'hardState'>): Legacy {
  const { entries, snapshot, hardState } = old;
  const { index, term, hash }: LogOrigin = entries.at(-1) ??
    snapshot ?? { index: 0, term: 0, hash: chainStart };
  const changed = entries.findLast(({ kind }) => kind === 'config');
  const configuration =
    changed === undefined
      ? (snapshot?.configuration ?? emptyConfiguration)
      : decodeConfiguration(changed.data);
  const { term: termMin, leaseMsLongest } = hardState;
  return { after: { index, term, hash }, configuration, termMin, leaseMsLongest };
}

/** Nobody of the old cluster belongs to the new one. */
export const legacyOfBackup = (after: LogOrigin, first: Certificate): Legacy => ({
  after,
  termMin: 0,
  leaseMsLongest: 0,
  configuration: { ...emptyConfiguration, members: [first] },
});

export interface NewLog {
  readonly meta: SnapshotMeta;
  readonly hardState: HardState;
  readonly first: Entry;
}

export function beginLog(
  { after, configuration: known, termMin, leaseMsLongest }: Legacy,
  of: { readonly clusterId: ClusterId; readonly epoch: EpochId; readonly voter: Certificate },
): NewLog {
  const { clusterId, epoch } = of;
  const { peerId } = of.voter;
  const { index, hash } = after;
  const configuration = { ...known, voters: [peerId], outgoing: null, leaving: [] };
  const term = Math.max(after.term, termMin) + 1;
  const data = encodeConfiguration(configuration);
  const input = { previousHash: hash, epoch, index: index + 1, term, kind: 'config' as const };
  const meta = { clusterId, epoch, index, hash, term: after.term };
  return {
    meta: { ...meta, configuration, configurationIndex: index },
    hardState: { term, vote: peerId, leaseMsLongest, fence: 0 },
    first: makeEntry({ ...input, data }),
  };
}
