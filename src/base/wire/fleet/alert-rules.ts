/** The built-in alert rules with their defaults. Their names are public and stored in the log. */

import type { Ms } from '../../brand.ts';

/** In ascending order. */
export const severities = ['info', 'warning', 'critical'] as const;
export type Severity = (typeof severities)[number];

/** The adjustable part of a rule. */
export interface AlertRule {
  readonly enabled: boolean;
  readonly severity: Severity;
  /** How long the condition must hold before the alert fires. */
  readonly forMs: Ms;
  /** Absent if the condition is not a number. */
  readonly threshold?: number;
}

interface RuleDefinition extends Omit<AlertRule, 'enabled'> {
  readonly condition: string;
  /** The unit of the threshold. */
  readonly unit?: string;
}

const minutes = (count: number): Ms => count * 60_000;

const definitions = {
  'no-leader': { severity: 'critical', forMs: 10_000, condition: 'this node knows no leader' },
  'member-failed': {
    severity: 'critical',
    forMs: 30_000,
    condition: 'a member has failed, or was stopped without a drain',
  },
  'no-failure-tolerance': {
    severity: 'warning',
    forMs: minutes(2),
    threshold: 1,
    unit: 'voters',
    condition: 'fewer voters than the threshold may still fail',
  },
  'under-replicated': {
    severity: 'warning',
    forMs: minutes(15),
    threshold: 0,
    unit: 'pins',
    condition: 'more pins than the threshold are below their minimum of copies',
  },
  disk: {
    severity: 'warning',
    forMs: minutes(1),
    threshold: 90,
    unit: 'percent',
    condition: "a member's disk is fuller than the threshold",
  },
  memory: {
    severity: 'warning',
    forMs: minutes(5),
    threshold: 90,
    unit: 'percent',
    condition: "a member's memory use is above the threshold",
  },
  cpu: {
    severity: 'warning',
    forMs: minutes(15),
    threshold: 90,
    unit: 'percent',
    condition: "a member's processor use is above the threshold",
  },
  'daemon-down': {
    severity: 'critical',
    forMs: 30_000,
    condition: 'a daemon that should run does not answer',
  },
  'lotus-behind': {
    severity: 'warning',
    forMs: minutes(10),
    threshold: 10,
    unit: 'epochs',
    condition: 'a Filecoin node is further behind the chain than the threshold',
  },
  'follower-out-of-sync': {
    severity: 'warning',
    forMs: minutes(10),
    threshold: 0,
    unit: 'pins',
    condition: 'ipfs-cluster-follow is disconnected, or lacks more pins than the threshold',
  },
  'certificate-expiring': {
    severity: 'warning',
    forMs: minutes(5),
    threshold: 14,
    unit: 'days',
    condition: "a member's certificate expires sooner than the threshold",
  },
  'ipns-expiring': {
    severity: 'warning',
    forMs: minutes(10),
    threshold: 3,
    unit: 'days',
    condition: "a public name's IPNS record is outdated, or expires sooner than the threshold",
  },
  'backup-stale': {
    severity: 'warning',
    forMs: 0,
    threshold: 36,
    unit: 'hours',
    condition: 'the last complete backup is older than the threshold',
  },
  'storage-damage': {
    severity: 'critical',
    forMs: 0,
    threshold: 0,
    unit: 'repairs',
    condition: 'a store is unusable, or needed more repairs in the last hour than the threshold',
  },
} as const;

export type RuleName = keyof typeof definitions;
export type AlertRules = Readonly<Record<RuleName, AlertRule>>;

export const ruleDefinitions: Readonly<Record<RuleName, RuleDefinition>> = definitions;
export const ruleNames = Object.keys(definitions) as RuleName[];

/** An object with one value for each rule. */
export const perRule = <T>(make: (name: RuleName) => T): Record<RuleName, T> =>
  Object.fromEntries(ruleNames.map((name) => [name, make(name)])) as Record<RuleName, T>;

export const defaultRules: AlertRules = perRule((name) => {
  const { condition: _condition, unit: _unit, ...rule } = ruleDefinitions[name];
  return { enabled: true, ...rule };
});
