/**
 * Starts a log that continues from the state of another: in a forced new epoch, with everything
 * that the old log held, or in a new cluster, with the contents of a backup. The first entry is the
 * new configuration, so the catalog learns of it like any other.
 */
import type { ClusterId, EpochId, Ms, Term } from '#base/brand.ts';
import {
  type Configuration,
  decodeConfiguration,
  emptyConfiguration,
  encodeConfiguration,
} from '#base/wire/cluster/configuration.ts';
import { chainStart, type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { HardState, Restored, SnapshotMeta } from './api.ts';

type LogOrigin = Pick<SnapshotMeta, 'index' | 'term' | 'hash'>;

/** The state that the new log inherits from the old one. */
export interface InheritedState {
  /** The position in the old log of the state that the new log starts from. */
  readonly after: LogOrigin;
  /** The members and other inherited settings; only the first node votes. */
  readonly configuration: Configuration;
  /** The new log begins above this term. */
  readonly termMin: Term;
  /** The longest lease ever acknowledged by the first node's earlier log. */
  readonly leaseMsLongest: Ms;
}

/** All members stay: they keep their names and allocations, and can join the new epoch. */
export function inheritedFromLog(
  old: Pick<Restored, 'entries' | 'snapshot' | 'hardState'>,
): InheritedState {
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

/** No member of the old cluster belongs to the new one. */
export const inheritedFromBackup = (after: LogOrigin, first: Certificate): InheritedState => ({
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
  { after, configuration: known, termMin, leaseMsLongest }: InheritedState,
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
