/**
 * Evaluates the alert rules on what one node knows now. A condition holds, does not hold, or is
 * unknown. An unknown condition changes no alert, so that a new leader or a silent member resolves
 * nothing by mistake.
 */

import type { Ms } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { AlertRules, RuleName } from '#base/wire/fleet/alert-rules.ts';
import { unknownCopyText } from '#base/wording/copy-text.ts';
import { daemonStateText, daemonTitle } from '#base/wording/daemon-text.ts';
import { degradedReasonText } from '#base/wording/health-text.ts';
import { plural, spanOf } from '#base/words.ts';

export interface MemberFacts {
  readonly name: string;
  /** null until it is known. */
  readonly state: 'alive' | 'suspect' | 'failed' | 'left' | null;
  readonly draining: boolean;
  /** The member's health record; null if that is missing or stale. */
  readonly record: Pick<HealthGossip, 'resources' | 'daemons' | 'reasons' | 'figures'> | null;
}

interface OverdueCopies {
  readonly node: string;
  readonly cause: string;
  readonly forMs: Ms;
}

export interface Facts {
  readonly self: string;
  readonly wallMs: Ms;
  /** Why this node has no working leader; null if it has one. */
  readonly leaderless: string | null;
  readonly voters: number;
  readonly failureTolerance: number;
  /** null while the leader has not counted them. */
  readonly underReplicated: number | null;
  /** Members whose copies have been unknown for the whole grace time, and count as lost. */
  readonly overdue?: readonly OverdueCopies[];
  readonly members: readonly MemberFacts[];
  /** When the record of each public name's current version ends; null if it has none. */
  readonly ipnsEnds?: readonly { readonly name: string; readonly endMs: Ms | null }[] | null;
  /** null if no backup was recorded or scheduled. `snapshot` is null before the first. */
  readonly backup?: {
    readonly snapshot: string | null;
    readonly ageMs: Ms;
    readonly isFromFuture?: boolean | undefined;
  } | null;
}

/** A description of the problem, false if there is none, or null if that is unknown. */
type Verdict = string | false | null;

export interface Condition {
  readonly rule: RuleName;
  /** null: the whole cluster. */
  readonly node: string | null;
  /** null: unknown. */
  readonly detail: string | null;
}

type Report = NonNullable<MemberFacts['record']>;
type RecordCheck = (record: Report, threshold: number, wallMs: Ms) => Verdict;

const usage =
  (field: 'diskPercent' | 'memoryPercent' | 'cpuPercent', what: string): RecordCheck =>
  ({ resources }, threshold) => {
    const percent = resources?.[field] ?? null;
    if (percent === null) return null;
    return percent > threshold && `${what} use is ${percent}%, above ${threshold}%`;
  };

/** A daemon that an operator has stopped has no score. */
const wanted = ({ daemons }: Report): Report['daemons'] =>
  daemons.filter(({ score }) => score !== null);

const shouldRun = (record: Report, daemon: string): boolean =>
  wanted(record).some(({ type }) => type === daemon);

/** The daemons that should run, and neither run nor start. */
export const failingDaemons = (daemons: Report['daemons']): Report['daemons'] =>
  daemons.filter(({ score, state }) => score !== null && !['running', 'starting'].includes(state));

const recordChecks = {
  disk: (record, threshold, wallMs) => {
    const ofData = usage('diskPercent', 'disk')(record, threshold, wallMs);
    const percent = record.figures?.lotus_disk_percent ?? 0;
    if (ofData || percent <= threshold) return ofData;
    return `the disk of the chain store is ${percent}% full, above ${threshold}%`;
  },
  memory: usage('memoryPercent', 'memory'),
  cpu: usage('cpuPercent', 'processor'),
  'daemon-down': (record) => {
    const down = failingDaemons(record.daemons).map(
      ({ type, state }) => `${daemonTitle(type)} ${daemonStateText(state)}`,
    );
    if (down.length > 0) return down.join(', ');
    // A start may still fail.
    return wanted(record).some(({ state }) => state === 'starting') ? null : false;
  },
  'lotus-behind': (record, threshold) => {
    if (!shouldRun(record, 'lotus')) return false;
    const epochs = record.figures?.lotus_epochs_behind;
    if (epochs === undefined) return null;
    return epochs > threshold && `the chain head is ${plural(epochs, 'epoch')} behind`;
  },
  'follower-out-of-sync': (record, threshold) => {
    if (!shouldRun(record, 'ipfs_cluster_follow')) return false;
    const { follower_connected: connected, follower_pins_missing: missing } = record.figures ?? {};
    if (connected === undefined) return null;
    if (connected === 0) return 'ipfs-cluster-follow is connected to no trusted peer';
    // The follower of a foreign cluster has no pin set to compare with.
    if (missing === undefined) return false;
    return missing > threshold && `ipfs-cluster-follow lacks ${plural(missing, 'pin')}`;
  },
  'certificate-expiring': ({ figures }, threshold, wallMs) => {
    if (figures?.certificate_expires === undefined) return null;
    const days = (figures.certificate_expires * 1000 - wallMs) / 86_400_000;
    if (days <= 0) return 'the certificate has expired';
    return days < threshold && `the certificate expires within ${plural(Math.ceil(days), 'day')}`;
  },
  'storage-damage': ({ reasons, figures }, threshold) => {
    const broken = reasons.find(({ code }) => code === 'corrupt' || code === 'store-not-writable');
    if (broken?.code === 'store-not-writable')
      return `${broken.detail}; its disk is full or failing`;
    if (broken !== undefined) return broken.detail;
    const repairs = figures?.damage_repairs ?? 0;
    return (
      repairs > threshold && `damaged data was found ${plural(repairs, 'time')} within an hour`
    );
  },
} satisfies Partial<Record<RuleName, RecordCheck>>;

/** The most members that one alert names. */
const namedMax = 3;

/** A member's first report may take longer than a short grace time, such as the demo's. */
const firstReportMsMax: Ms = 60_000;

const suggestsDamage = ({ cause, forMs }: OverdueCopies): boolean =>
  cause === 'not-reported' ? forMs >= firstReportMsMax : cause !== 'silent';

const lostText = ({ node, cause }: OverdueCopies): string =>
  `the copies on ${node} count as lost, because it ${unknownCopyText(cause)}`;

function failureOf({ name, state, draining }: MemberFacts): Verdict {
  if (state === 'failed') return `${name} does not answer`;
  if (state === 'left') return !draining && `${name} was stopped and has not returned`;
  return state === 'alive' ? false : null;
}

/** The conditions that hold or are unknown. Those of disabled rules never hold. */
export function conditionsOf(facts: Facts, rules: AlertRules): Condition[] {
  const found: Condition[] = [];
  const check = (rule: RuleName, node: string | null, judge: (limit: number) => Verdict): void => {
    const detail = rules[rule].enabled && judge(rules[rule].threshold ?? 0);
    if (detail !== false) found.push({ rule, node, detail });
  };
  const { self, leaderless, voters, failureTolerance: spare, underReplicated: short } = facts;
  check(
    'no-leader',
    self,
    () => leaderless !== null && `${self} has no leader: ${degradedReasonText(leaderless)}`,
  );
  check('no-failure-tolerance', null, (threshold) => {
    // A single node is not meant to survive a failure.
    if (voters < 2 || spare >= threshold) return false;
    const fail = spare === 0 ? 'fails' : 'fail';
    return `there may be no leader if ${spare + 1} more of the ${voters} voters ${fail}`;
  });
  const { overdue = [] } = facts;
  check('under-replicated', null, (threshold) => {
    if (short === null) return null;
    const causes = overdue.slice(0, namedMax).map((one) => `; ${lostText(one)}`);
    return (
      short > threshold && `${plural(short, 'pin')} below the minimum of copies${causes.join('')}`
    );
  });
  const { ipnsEnds = [] } = facts;
  check('ipns-expiring', null, (threshold) => {
    if (ipnsEnds === null) return null;
    const late = ipnsEnds.filter(
      ({ endMs }) => (endMs ?? 0) < facts.wallMs + threshold * 86_400_000,
    );
    const names = late.slice(0, namedMax).map(({ name }) => `@${name}`);
    return (
      late.length > 0 &&
      `no master has signed the IPNS record of ${plural(late.length, 'name')} anew ` +
        `(${names.join(', ')}); start a master, or after a restore run name import`
    );
  });
  check('backup-stale', null, (threshold) => {
    const { backup } = facts;
    if (backup?.isFromFuture)
      return `the last record is dated ${spanOf(backup.ageMs)} ahead, so its age is unknown`;
    if (!backup || backup.ageMs <= threshold * 3_600_000) return false;
    const age = spanOf(backup.ageMs);
    return backup.snapshot === null
      ? `no backup has completed since the timer was installed ${age} ago`
      : `the last complete backup is ${age} old`;
  });
  const judges = Object.entries<RecordCheck>(recordChecks);
  for (const member of facts.members) {
    const { name, record } = member;
    // A silent member has an alert of its own.
    const isDown = member.state === 'failed' || member.state === 'left';
    const lost = overdue.find((one) => one.node === name && suggestsDamage(one) && !isDown);
    check('member-failed', name, () => failureOf(member));
    for (const [rule, judge] of judges)
      check(rule as RuleName, name, (limit) => {
        if (rule === 'storage-damage' && lost !== undefined) return lostText(lost);
        return record && judge(record, limit, facts.wallMs);
      });
  }
  return found;
}
