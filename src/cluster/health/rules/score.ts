/**
 * Health scores from 0 to 100, with their reasons. A component starts at 100, and each reason
 * deducts a fixed number of points, down to 0. A node's score is the weighted mean of its
 * components, capped at `criticalSlack` above its worst critical component, so that a good network
 * cannot hide an unwritable store. With an unhealthy critical component, it is at best degraded.
 */
import type { HealthReasonCode } from '#base/wording/health-text.ts';
import { degradedFrom, healthyGradeFrom, marginPoints } from './grade.ts';

/** The points that each problem deducts from its component. */
export const deductions = {
  // agent
  'store-not-writable': 100,
  'disk-stalled': 100,
  'identity-clash': 100,
  corrupt: 100,
  'event-loop-stalled': 60,
  'event-loop-slow': 20,
  'content-down': 30,
  'content-failed': 45,
  'content-unwritable': 75,
  'content-link-silent': 50,
  'kubo-collecting': 20,
  'block-damaged': 10,
  'file-unusable': 20,
  'handshakes-fail': 10,
  'loop-failing': 10,
  'no-leader': 30,
  // The slow link may be another voter's, so this must not move the leadership.
  'leader-rarely-acts': 0,
  'log-behind': 0,
  // Another leader would wait for the same thing.
  'indexing-stalled': 0,
  'writes-refused': 0,
  // The cluster itself works without the IPFS network.
  'dht-unreachable': 0,
  'gateway-unusable': 0,
  'announcements-overdue': 0,
  // These concern the fleet, so another leader would not help.
  'turn-overdue': 0,
  'previous-key': 0,
  'unknown-peer': 0,
  'unmanaged-peer': 0,
  'kubo-public': 0,
  'kubo-private': 0,
  // machine
  'disk-full': 80,
  'disk-low': 20,
  'memory-high': 20,
  // mesh
  'no-peers': 100,
  'low-connectivity': 40,
  'undiscovered-members': 20,
  'slow-round-trips': 15,
  'gossip-undelivered': 25,
  'mesh-link-silent': 15,
  'one-sided-link': 15,
  // Both ends report it, and only one may be at fault.
  'packets-lost': 15,
  // daemons
  'daemon-stopped': 100,
  'daemon-crash-loop': 100,
  'daemon-cooling-down': 100,
  'daemon-unresponsive': 60,
  'daemon-starting': 30,
  'daemon-no-progress': 60,
  'daemon-check-failed': 30,
  'daemon-behind': 20,
  'daemon-no-peers': 20,
  'daemon-leader-disconnected': 30,
  'daemon-pinset-behind': 20,
  // Too few to move the leadership, because a firewall may cut off all members alike.
  'daemon-cut-off': 50,
  'daemon-unwritable': 75,
  'daemon-slow': 50,
  // All peers share a pinset, so this must not move the leadership.
  'daemon-pins-stalled': 20,
  'daemon-restarting': 0,
  // The problem that lasts has its own deduction.
  'daemon-problem-lasts': 0,
} as const satisfies Record<HealthReasonCode, number>;
export type ReasonCode = keyof typeof deductions;

/** One problem; `detail` names the figure behind it. */
export interface Finding {
  readonly code: ReasonCode;
  readonly detail: string;
}

export interface Reason extends Finding {
  readonly component: string;
  readonly deduction: number;
}

export interface Component {
  /** `agent`, `machine`, `mesh`, or the type of a daemon. */
  readonly name: string;
  readonly score: number;
  /** Its share in the node's score. */
  readonly weight: number;
  readonly critical: boolean;
  readonly reasons: readonly Reason[];
}

export interface NodeScore {
  readonly score: number;
  readonly components: readonly Component[];
  /** The reasons of all components, largest deduction first. */
  readonly reasons: readonly Reason[];
}

/** A node scores at most this much more than its worst critical component. */
export const criticalSlack = 50;
/** The best score that makes a healthy node degraded at once. */
const degradedMax = healthyGradeFrom - marginPoints - 1;

const capBy = ({ score }: Component): number =>
  Math.min(score + criticalSlack, score < degradedFrom ? degradedMax : 100);

/** The same code twice counts once. */
export function componentOf(
  name: string,
  findings: readonly Finding[],
  { weight, critical }: { weight: number; critical: boolean },
): Component {
  const reasons = new Map<ReasonCode, Reason>();
  for (const { code, detail } of findings)
    if (!reasons.has(code))
      reasons.set(code, { component: name, code, detail, deduction: deductions[code] });
  const lost = [...reasons.values()].reduce((sum, { deduction }) => sum + deduction, 0);
  return { name, weight, critical, score: Math.max(0, 100 - lost), reasons: [...reasons.values()] };
}

export function nodeScore(components: readonly Component[]): NodeScore {
  const weights = components.reduce((sum, { weight }) => sum + weight, 0);
  const points = components.reduce((sum, { score, weight }) => sum + score * weight, 0);
  const mean = weights > 0 ? Math.floor(points / weights) : 100;
  const cap = Math.min(100, ...components.filter(({ critical }) => critical).map(capBy));
  const reasons = components
    .flatMap((component) => component.reasons)
    .sort((a, b) => b.deduction - a.deduction);
  return { score: Math.min(mean, cap), components, reasons };
}
