/** Scores the agent's process and its machine, from figures that are cheap to read. */
import type { Ms } from '#base/brand.ts';
import { listOf } from '#base/words.ts';
import { type Component, componentOf, type Finding } from './score.ts';

const lagSlowMs: Ms = 250;
const lagStalledMs: Ms = 1000;
const memoryHighPercent = 95;
const diskLowShare = 0.05;
const diskFullBytes = 256 * 1024 * 1024;

interface FailingLoop {
  readonly name: string;
  readonly lastError: { readonly detail: string } | null;
}

export interface AgentStats {
  readonly storeWritable: boolean;
  /** Says which disk hangs or fails, if that of the log does. */
  readonly diskTrouble?: string | null;
  /** The 99th percentile of event-loop lag since the last sample. */
  readonly loopLagMs: Ms;
  /** False where the node should hold content and its engine does not run. */
  readonly contentUp: boolean;
  /** The engine has ended or could not open its store, as opposed to not having started yet. */
  readonly contentFailed?: boolean;
  /** The running members whose content connection has gone silent. */
  readonly silentContentLinks?: readonly string[];
  /** kubo's garbage collection has been running for a long time. */
  readonly isCollecting?: boolean;
  /** Findings about files of the data folder. They replace a general one with the same code. */
  readonly files?: readonly Finding[];
  /** The background loops that keep failing. */
  readonly failingLoops?: readonly FailingLoop[];
  readonly leaderKnown: boolean;
  /** Set while this node leads and rarely holds its lease, or follows and lags. */
  readonly ofConsensus?: Finding | null;
  /** Another machine runs with this node's key. */
  readonly identityClash: boolean;
  /** This node's log contradicts a leader's. */
  readonly corrupt?: boolean;
}

function loopFindings(loops: readonly FailingLoop[]): Finding[] {
  const [first] = loops;
  if (first === undefined) return [];
  const names = listOf(loops.map(({ name }) => name));
  // With its `@`, a name is hidden from a reader without a token.
  const cause = first.lastError?.detail.replace(/\bname (?=[a-z0-9-]+ (is|has|does) )/g, '@');
  const detail = `the background work ${names} keeps failing: ${cause}`;
  return [{ code: 'loop-failing', detail }];
}

export function agentComponent(stats: AgentStats): Component {
  const findings: Finding[] = [...(stats.files ?? []), ...loopFindings(stats.failingLoops ?? [])];
  if (!stats.storeWritable)
    findings.push({ code: 'store-not-writable', detail: 'the log or catalog cannot be written' });
  else if (stats.diskTrouble) findings.push({ code: 'disk-stalled', detail: stats.diskTrouble });
  if (stats.identityClash)
    findings.push({ code: 'identity-clash', detail: "another machine runs with this node's key" });
  if (stats.corrupt) findings.push({ code: 'corrupt', detail: "its log contradicts the leader's" });
  const lag = `the event loop was ${Math.round(stats.loopLagMs)} ms late (99th percentile)`;
  if (stats.loopLagMs >= lagStalledMs) findings.push({ code: 'event-loop-stalled', detail: lag });
  else if (stats.loopLagMs >= lagSlowMs) findings.push({ code: 'event-loop-slow', detail: lag });
  if (!stats.contentUp) findings.push({ code: 'content-down', detail: 'no content engine runs' });
  if (stats.contentFailed)
    findings.push({ code: 'content-failed', detail: 'the content store is not open' });
  if (stats.silentContentLinks?.length)
    findings.push({
      code: 'content-link-silent',
      detail: `no answer on the content connection to ${listOf(stats.silentContentLinks)}`,
    });
  if (stats.isCollecting)
    findings.push({ code: 'kubo-collecting', detail: 'kubo runs a long garbage collection' });
  if (!stats.leaderKnown) findings.push({ code: 'no-leader', detail: 'no leader is known here' });
  if (stats.ofConsensus) findings.push(stats.ofConsensus);
  return componentOf('agent', findings, { weight: 3, critical: true });
}

export interface MachineStats {
  readonly memoryPercent: number;
  readonly diskPercent: number | null;
  readonly diskFreeBytes: number | null;
  readonly diskOutOfInodes?: boolean | undefined;
}

export function machineComponent(stats: MachineStats): Component {
  const findings: Finding[] = [];
  const { diskFreeBytes, diskPercent, memoryPercent } = stats;
  const free = stats.diskOutOfInodes ? 'no inodes' : `${diskFreeBytes} bytes`;
  const disk = `${free} are free on the data folder's disk`;
  if (diskFreeBytes !== null && diskFreeBytes < diskFullBytes)
    findings.push({ code: 'disk-full', detail: disk });
  else if (diskPercent !== null && diskPercent > 100 * (1 - diskLowShare))
    findings.push({ code: 'disk-low', detail: `${disk}, ${diskPercent} % is used` });
  if (memoryPercent > memoryHighPercent)
    findings.push({ code: 'memory-high', detail: `${memoryPercent} % of the memory is used` });
  return componentOf('machine', findings, { weight: 2, critical: true });
}
