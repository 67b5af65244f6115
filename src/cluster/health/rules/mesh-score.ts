/**
 * Scores this node's connectivity: how many members it has discovered, how many wanted links are
 * open, round-trip times, whether gossip arrives, and links that work in one direction only.
 */
import type { Ms } from '#base/brand.ts';
import { listOf, plural } from '#base/words.ts';
import { type Component, componentOf, type Finding } from './score.ts';

const roundTripMsMax: Ms = 500;
/** However many members there are, some record arrives every few seconds. */
const gossipSilentMs: Ms = 60_000;
const connectedShareMin = 0.5;

export interface MeshStats {
  /** Members besides this node. */
  readonly members: number;
  /** Members whose address is known. */
  readonly discovered: number;
  /** Members alive by the failure detector that this node wants a link to. */
  readonly wanted: number;
  /** How many of the wanted links are connected. */
  readonly connected: number;
  /** Links of any kind. */
  readonly links: number;
  readonly roundTripsMs: readonly Ms[];
  /** Since gossip of anybody else arrived; null: never since the start. */
  readonly gossipAgeMs: Ms | null;
  readonly upForMs: Ms;
  /** Members that do not answer over their link, or do not receive our gossip. */
  readonly oneSided: readonly string[];
  /** Running members whose open link carries nothing. */
  readonly silent?: readonly string[];
}

function median(values: readonly number[]): number | null {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? null;
}

export function meshComponent(stats: MeshStats, ofVoters: Finding | null = null): Component {
  const findings: Finding[] = ofVoters === null ? [] : [ofVoters];
  const { members, discovered, wanted, connected, links } = stats;
  if (members > 0 && links === 0)
    findings.push({ code: 'no-peers', detail: `none of ${members} members is linked` });
  else if (wanted > 0 && connected < wanted * connectedShareMin)
    findings.push({
      code: 'low-connectivity',
      detail: `only ${connected} of ${wanted} wanted links to live members are open`,
    });
  if (discovered < members)
    findings.push({
      code: 'undiscovered-members',
      detail: `no address is known for ${plural(members - discovered, 'member')}`,
    });
  const roundTripMs = median(stats.roundTripsMs);
  if (roundTripMs !== null && roundTripMs > roundTripMsMax)
    findings.push({
      code: 'slow-round-trips',
      detail: `the median round trip takes ${Math.round(roundTripMs)} ms`,
    });
  const silentMs = stats.gossipAgeMs ?? stats.upForMs;
  if (links > 0 && silentMs > gossipSilentMs)
    findings.push({
      code: 'gossip-undelivered',
      detail: `no gossip of another node for ${Math.round(silentMs / 1000)} s`,
    });
  if (stats.silent?.length)
    findings.push({
      code: 'mesh-link-silent',
      detail: `no answer on the mesh connection to ${listOf(stats.silent)}`,
    });
  if (stats.oneSided.length > 0)
    findings.push({
      code: 'one-sided-link',
      detail: `links that work one way: ${stats.oneSided.slice(0, 5).join(', ')}`,
    });
  return componentOf('mesh', findings, { weight: 2, critical: false });
}
