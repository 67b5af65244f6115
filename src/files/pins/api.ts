/** What the operations on content need from the layers below, and what their callers can choose. */
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { QueryArgs, QueryName, QueryResult } from '#cluster/catalog/queries.ts';
import type { MeshReport } from '#cluster/health/api.ts';
import type { Confirm } from '#cluster/replica/confirmations.ts';
import type { LeaderAnswer } from '#cluster/replica/leadership.ts';
import type { ProposeOptions } from '#cluster/replica/proposer.ts';
import type { ContentReads } from '#content/api.ts';
import type { DaemonServices } from '#fleet/daemons/daemon-services.ts';
import type { Operations } from '#fleet/operations/api.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import type { Adding } from '#replication/add.ts';
import type { Replication, ReplicationSummary } from '#replication/api.ts';
import type { WaitForCopies } from '#replication/copy-waits.ts';
import type { PinReport } from '#replication/pin-reports.ts';
import type { SearchApi } from '#search/api.ts';

export const timeoutMsDefault: Ms = 10_000;

export interface Freshness {
  readonly appliedIndex: LogIndex;
  /** Time since this node last had every committed entry; null if it is not known that it did. */
  readonly staleMs: Ms | null;
}

export interface Fresh<T> extends Freshness {
  readonly value: T;
}

export interface Reading {
  /** `linearizable` asks the leader first, and so sees every earlier write. */
  readonly consistency: 'local' | 'linearizable';
  readonly timeoutMs: Ms;
}

export const localRead: Reading = { consistency: 'local', timeoutMs: timeoutMsDefault };

export const latestRead = (timeoutMs: Ms = timeoutMsDefault): Reading => ({
  consistency: 'linearizable',
  timeoutMs,
});

export interface WriteOptions {
  readonly timeoutMs: Ms;
  /** With a key, the write is made once, and a repeat gets the first result. */
  readonly idempotencyKey: string | null;
  /** Exempts the removals from the guard against removing many pins by accident. */
  readonly confirmMany: boolean;
}

export const plainWrite: WriteOptions = {
  timeoutMs: timeoutMsDefault,
  idempotencyKey: null,
  confirmMany: false,
};

/** Reads this node's catalog. */
export interface CatalogReader {
  query<Name extends QueryName>(
    name: Name,
    args: QueryArgs<Name>,
    how: Reading,
  ): Promise<Fresh<QueryResult<Name>>>;
  /** Comes before the local reads that answer a user. */
  readonly confirm: Confirm;
  /** Answered from memory. */
  freshness(): Freshness;
}

/** A moment in which the editor of a name commits no edit. Use it through `withTurns`. */
export interface Turn {
  /** Resolves once the turn has begun or was not granted. Renews one that has run out. */
  take(): Promise<unknown>;
  end(): void;
}

/** Changes the catalog, and knows when this node may release what it lists. */
export interface CatalogWriter extends CatalogReader {
  /** Proposes through the leader; resolves with the result of applying it. */
  propose(command: Command, options: ProposeOptions): Promise<CommandResult>;
  turnOf(name: string): Turn;
  /**
   * The time from which a pin's expiry is counted: this node's clock, or the voters' clocks if they
   * are later. Throws `unavailable` while too few of those are known.
   */
  clusterWallMs(): Ms;
  /** The latest time that most voters' clocks have reached; -Infinity while that is unknown. */
  reachedWallMs(): Ms;
  leader(): LeaderAnswer;
  readonly operations: Pick<Operations, 'paused'>;
  /** A pin with its copies. Throws `not-found`. */
  pin(cid: CidText): Promise<PinReport>;
}

export interface PinDeps extends CatalogWriter, Adding {
  readonly reads: ContentReads;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
  readonly waitForCopies: WaitForCopies;
  /** The nodes' tags and stores. */
  stores(): Pick<Replication, 'taggedMembers' | 'upkeep' | 'survivors'>;
  /** The cluster's counts of pins and copies; null while they are unknown. */
  replication(): ReplicationSummary | null;
  /** The copies of a new pin whose request names none. They follow the cluster-wide settings. */
  readonly copiesDefault: Copies;
  status(): Promise<StatusPage>;
  mesh(): MeshReport | null;
  search(): Pick<SearchApi, 'isEnabled'>;
  readonly daemons: Pick<DaemonServices, 'one' | 'kuboIdOf' | 'adoptedPeerAt' | 'leftoversOf'>;
}
