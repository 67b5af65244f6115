/** What one node knows of the cluster, as the rules of incidents read it. */
import type { Ms } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { Removal } from '#base/wire/cluster/removal-message.ts';
import type { TargetCondition } from '#base/wire/fleet/monitoring-rows.ts';
import type { Clocks } from './clock-incidents.ts';
import type { Exposure } from './fleet-incidents.ts';
import type { VoterSituation } from './voter-incidents.ts';

export type Incident = Answer<'Incident'>;

export interface MemberSituation
  extends Pick<
    Answer<'Member'>,
    'name' | 'role' | 'version' | 'state' | 'lastSeenMs' | 'draining' | 'alarms'
  > {
  readonly isVoter: boolean;
  /** The member takes part in decisions now, if it is a voter. */
  readonly canVote: boolean;
  /** null unless the record is current. */
  readonly record: Pick<
    HealthGossip,
    'daemons' | 'figures' | 'grade' | 'reasons' | 'chain' | 'networkKeys'
  > | null;
}

/** Numbers of pins, by their allocations. */
export interface CopyOutlook {
  /** Pins with a copy on a member that is down. The next four are disjoint parts of these. */
  readonly affected: number;
  /** No running member is allocated a copy. */
  readonly unreadable: number;
  /** Below the minimum, and enough other members can take copies. */
  readonly repairable: number;
  /** Below the minimum, and too few other members can take copies. */
  readonly stuck: number;
  /** Not below the minimum, and another member can take a copy. */
  readonly refillable: number;
  /** What is left of the repairable and stuck pins, if it is the same for all. */
  readonly copies: { readonly left: number; readonly min: number } | null;
  /** Pins that are not affected, and ask for more copies than there are members to take them. */
  readonly tooFewNodes: number;
  /** The pins of `stuck` and `tooFewNodes` that have a rule. */
  readonly bound: number;
  /** The nodes that rules name although they are no members, as after a restore. */
  readonly absentNodes: readonly string[];
}

export interface Situation extends VoterSituation {
  readonly self: string;
  readonly degradedReason: string | null;
  readonly quorum: number;
  readonly members: readonly MemberSituation[];
  /** The alert rule that times a lack of copies. */
  readonly shortRule?: {
    readonly enabled: boolean;
    readonly threshold?: number | null | undefined;
  };
  /** The minimum of copies of a write that names none. */
  readonly copiesMin?: number;
  readonly clocks?: Clocks;
  readonly removal?: Removal | null;
  readonly exposure?: Exposure | null;
  readonly backupTargets?: readonly TargetCondition[];
  /** The members whose stores count as full; see full-stores.ts. */
  readonly fullStores: readonly string[];
  /** Members in another epoch. */
  readonly strays: readonly string[];
  readonly pause: { readonly by: string; readonly reason: string; readonly forMs: Ms } | null;
  readonly repairGraceMs: Ms;
  /** The leader's counts; null while no leader reports. */
  readonly replication: {
    readonly underReplicated: number;
    readonly arriving?: number | undefined;
    readonly withoutCopy?: number | undefined;
    readonly outsideRule?: number | undefined;
    readonly stranded?: readonly { name: string; cid: string; node: string }[] | undefined;
    readonly detached?: readonly { name: string; cid: string; node: string }[] | undefined;
    readonly fetching: number;
    readonly failed?: number;
    readonly unknown?: readonly UnknownCopies[];
  } | null;
  /** null if the catalog did not answer. */
  readonly outlook: CopyOutlook | null;
  /** The names whose old versions are long overdue for their release. */
  readonly namesHeldBack?: readonly string[];
  /** Pending and firing alerts. */
  readonly alerts: readonly OpenAlert[];
}

export interface UnknownCopies {
  readonly node: string;
  readonly cause: string;
  readonly forMs: Ms;
  readonly overdue: boolean;
}

export interface OpenAlert extends Pick<Answer<'Alert'>, 'rule' | 'node' | 'severity' | 'detail'> {
  readonly forMs: Ms;
  /** The alert fires and is not silenced. */
  readonly notifies: boolean;
}

export type Members = readonly MemberSituation[];
export const isDown = ({ state }: Pick<MemberSituation, 'state'>): boolean =>
  state === 'failed' || state === 'left';

export const mayLead = ({ role }: MemberSituation): boolean =>
  role === 'master' || role === 'worker';

export const alertOf = (
  { alerts }: Situation,
  rule: string,
  node: string | null,
): OpenAlert | null => alerts.find((alert) => alert.rule === rule && alert.node === node) ?? null;

/** The members that run, but whose clocks keep them from working with this node. */
export const refusedByClock = ({ clocks }: Situation): string[] =>
  clocks?.others.filter(({ isRefused }) => isRefused).map(({ name }) => name) ?? [];

/** A cluster of one can't have a second copy, so there only a pin without any lacks one. */
export const shortWhenAlone = ({
  withoutCopy = 0,
  failed = 0,
}: NonNullable<Situation['replication']>): number => Math.max(withoutCopy, failed);
