/** Builds a daemon's `DaemonView` from its supervision state, last probe and context. */
import { existsSync } from 'node:fs';
import type { Ms } from '#base/brand.ts';
import { daemonStartText } from '#base/wording/daemon-text.ts';
import {
  type DaemonAdapter,
  type DaemonView,
  type Finding,
  outdated,
  outdatedEverywhere,
  type Remarks,
} from './api.ts';
import type { DaemonOptions } from './options.ts';
import type { ProbeState } from './prober.ts';
import type { Supervision } from './supervise/api.ts';

export interface ViewParts {
  readonly adapter: Pick<DaemonAdapter, 'type' | 'title'>;
  readonly mode: DaemonView['mode'];
  readonly supervision: Supervision;
  readonly probeState: ProbeState;
  readonly ports: Readonly<Record<string, number>>;
  readonly url: string | null;
  readonly folder: string | null;
  readonly binary: string | null;
  readonly unenforced: readonly string[];
  readonly notes: readonly string[];
  readonly remarks: readonly Remarks[];
  /** Add this to monotonic time to get wall time. */
  readonly wallOffsetMs: Ms;
}

const textOf = (wallMs: Ms | null): string | null =>
  wallMs === null ? null : new Date(wallMs).toISOString();

function networkIn(finding: Finding | null): DaemonView['network'] {
  const network = finding?.facts.network;
  if (network === 'public') return network;
  return network === 'private' || network === 'local' ? 'private' : null;
}

const pendingOf = (finding: Finding, remarks: readonly Remarks[]): string[] => [
  ...finding.problems
    .filter(({ code }) => code === outdated || code === outdatedEverywhere)
    .map(({ text }) => text),
  ...remarks.flatMap(({ pendingRestart = [] }) => pendingRestart),
];

export function viewOf(parts: ViewParts): DaemonView {
  const { adapter, supervision: s, probeState, wallOffsetMs } = parts;
  const at = (monoMs: Ms | null): string | null =>
    textOf(monoMs === null ? null : monoMs + wallOffsetMs);
  const { lastFailure, planned } = s;
  const finding = probeState.finding && {
    ...probeState.finding,
    problems: probeState.finding.problems.concat(...parts.remarks.map((one) => one.problems)),
  };
  const renewal = parts.remarks.find((one) => one.renewal)?.renewal;
  return {
    type: adapter.type,
    title: adapter.title,
    mode: parts.mode,
    desired: s.desired,
    state: s.state,
    autoHeal: s.autoHeal,
    pid: s.pid,
    adopted: s.adopted,
    ports: parts.ports,
    url: parts.url,
    folder: parts.folder,
    binary: parts.binary,
    restarts: s.restarts,
    failures: s.failures,
    cooldownMsRemaining: Math.round(s.cooldownMsRemaining),
    held: s.held,
    steady: s.steady,
    lastFailure:
      lastFailure === null
        ? null
        : { cause: lastFailure.cause, detail: lastFailure.detail, at: at(lastFailure.atMs) ?? '' },
    lastHealAt: at(s.lastHealMs),
    alertSince: at(s.alertSinceMs),
    finding,
    findingAt: textOf(probeState.findingAtMs),
    lastCheckAt: textOf(probeState.atMs),
    checkError: probeState.error,
    unenforced: parts.unenforced,
    notes: parts.notes,
    plannedRestart: planned && {
      reason: planned.reason ?? daemonStartText('asked'),
      until: at(planned.untilMs) ?? '',
    },
    pendingRestart: finding === null ? [] : pendingOf(finding, parts.remarks),
    network: adapter.type === 'ipfs' ? networkIn(finding) : null,
    ...(renewal && { renewal }),
  };
}

/** Whether the daemon's folder contains an API socket. */
export const socketExists = (
  adapter: Pick<DaemonAdapter, 'sockets'>,
  folder: string,
  options: DaemonOptions,
): boolean => adapter.sockets({ folder, options }).some((path) => existsSync(path));
