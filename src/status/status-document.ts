/**
 * The type of `GET /status` and of its member rows. These fields are public (docs/http-api.md):
 * they can be added but never renamed or removed. Times are RFC 3339 text.
 */
import type { LogIndex, Ms, PeerId, Term } from '../base/brand.ts';
import type { Status } from '../consensus/api.ts';
import type { DaemonView } from '../daemons/api.ts';
import type { MemberHealth } from '../health/api.ts';
import type { Incident } from '../monitoring/rules/incidents.ts';
import type { EngineName } from '../node/config/engine.ts';
import type { Warning } from '../node/config/warnings.ts';
import type { Stray } from '../node/membership/strays.ts';
import type { LeaderAnswer } from '../node/replica/leadership.ts';
import type { OwnClash } from '../node/trust/identity-clash.ts';
import type { RefusalReport } from '../node/trust/refusal-log.ts';
import type { LastRefusal } from '../node/trust/verifier.ts';
import type { FederationPage } from '../operations/daemons/daemon-services.ts';
import type { ReplicationSummary } from '../replication/api.ts';
import type { IndexingStatus } from '../search/api.ts';
import type { HealthGossip } from '../wire/health-record.ts';
import type { Role } from '../wire/member.ts';
import type { Mode } from './mode.ts';

export interface MemberRow extends Pick<MemberHealth, 'state' | 'health' | 'score' | 'lastSeenMs'> {
  readonly name: string;
  readonly peerId: PeerId;
  readonly role: Role;
  readonly zone: string;
  readonly addresses: readonly string[];
  readonly statusUrl: string | null;
  readonly version: string | null;
  /** The commit or checksum of an automatic update; null after an installation by hand. */
  readonly release: string | null;
  readonly capabilities: readonly string[];
  readonly draining: boolean;
  readonly flapping: boolean;
  readonly alarms: readonly string[];
  readonly dialable: boolean | null;
  readonly notDialledBy: readonly string[];
  readonly incarnation: number | null;
  /** The states of the daemons that it uses, by type; null unless its report is current. */
  readonly daemonStates: Readonly<Record<string, string>> | null;
}

/** `GET /v1/members/{name}`: the row, and the member's last health record with its age. */
export interface MemberDetail extends MemberRow {
  /** The member is down or its record is overdue, so the fields below describe the past. */
  readonly stale: boolean;
  readonly healthReasons: HealthGossip['reasons'];
  readonly components: HealthGossip['components'];
  readonly healthAgeMs: Ms | null;
  readonly daemons: Readonly<Record<string, HealthGossip['daemons'][number]>>;
  readonly daemonsAgeMs: Ms | null;
  readonly unreachable: readonly string[];
  readonly resources: HealthGossip['resources'] | null;
  readonly resourcesAgeMs: Ms | null;
}

/** A former member. A failed node is still a member. */
export interface DepartedRow {
  readonly name: string;
  readonly peerId: PeerId;
  readonly role: Role;
  readonly state: 'left' | 'forgotten';
  readonly by: string | null;
  readonly since: string | null;
}

export interface ElectionRow {
  readonly name: string;
  readonly role: Role | null;
  readonly state: 'leader' | 'follower' | MemberHealth['state'];
}

export interface ElectionSection
  extends Pick<Status, 'state' | 'acting' | 'inProgress' | 'degraded'> {
  readonly leader: LeaderAnswer['leader'];
  readonly term: Term;
  readonly leaseMsRemaining: Ms;
  readonly voters: readonly ElectionRow[];
  readonly learners: readonly ElectionRow[];
  readonly quorum: number;
  readonly failureTolerance: number;
}

export interface TrustSection {
  readonly certificate: {
    readonly serial: string;
    readonly generation: number;
    readonly expiresAt: string;
  };
  readonly refused: {
    readonly total: number;
    readonly last: (Omit<LastRefusal, 'atMs'> & { readonly at: string }) | null;
  };
  readonly connectionsRefused: RefusalReport;
  readonly identityClash: OwnClash | null;
}

export interface DaemonRow
  extends Pick<
    DaemonView,
    'mode' | 'desired' | 'state' | 'pid' | 'ports' | 'restarts' | 'cooldownMsRemaining'
  > {
  readonly health: MemberHealth['health'];
  readonly score: number | null;
}

export type StatusPage = Mode & {
  /** What is wrong now, the most severe first. */
  readonly incidents: readonly Incident[];
  readonly cluster: {
    readonly id: string;
    readonly name: string;
    readonly epoch: number;
    readonly epochId: string;
    readonly parentEpochId: string | null;
    /** Members in another epoch. The two sides ignore each other. */
    readonly strays: readonly Stray[];
  };
  readonly warnings: readonly Warning[];
  readonly node: {
    readonly name: string;
    readonly peerId: PeerId;
    readonly role: Role;
    readonly zone: string;
    readonly version: string;
    readonly startedAt: string;
    readonly canLead: boolean;
    readonly cannotLeadReason: Status['cannotLeadReason'];
  };
  readonly election: ElectionSection;
  readonly members: readonly MemberRow[];
  readonly departed: readonly DepartedRow[];
  readonly trust: TrustSection;
  readonly counts: {
    readonly total: number;
    readonly healthy: number;
    readonly byRole: Readonly<Record<string, number>>;
  };
  readonly log: Readonly<
    Record<'firstIndex' | 'lastIndex' | 'commitIndex' | 'appliedIndex', LogIndex>
  >;
  readonly content: { readonly engine: EngineName };
  readonly replication: ReplicationSummary | null;
  /** The number of rows in each index, without the reserved ones. */
  readonly index: Readonly<Record<string, number>>;
  readonly indexing: IndexingStatus;
  readonly federation: FederationPage | null;
  readonly publishesContent: boolean;
  readonly daemons: Readonly<Record<string, DaemonRow>>;
  readonly health: {
    readonly state: MemberHealth['health'];
    readonly score: number | null;
    readonly reasons: HealthGossip['reasons'];
    readonly components: HealthGossip['components'];
  };
  /** null if this node serves no MCP. */
  readonly mcp: { readonly running: boolean; readonly port: number | null } | null;
  readonly paused: {
    readonly by: string;
    readonly reason: string;
    readonly until: string | null;
  } | null;
};
