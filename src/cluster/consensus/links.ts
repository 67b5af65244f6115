/**
 * The state of peer connections, as reported by the mesh. A link is *gone* when it has closed and
 * either two redials failed or it did not reopen within max(50 ms, 4 round trips). A gone link
 * triggers the election fast path. It is a hint, not proof that the peer is dead. While the
 * peer's port accepts connections, only failed redials count: its process is alive.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { redialsMax } from './timing.ts';

export interface Link {
  open: boolean;
  closedAtMs: Ms;
  redialsFailed: number;
  /** The peer's port has accepted a TCP connection since the link closed. */
  listening: boolean;
  /** The two ends reject each other's messages: epoch, cluster or protocol version differ. */
  apart: boolean;
}

export type LinkStates = Map<PeerId, Link>;

export type LinkChange = 'opened' | 'closed' | 'listening' | 'redial-failed';

/** Maximum number of tracked links; far more than are ever open at once. */
const linksMax = 2048;
const waitMsMin = 50;

export function onLinkChange(links: LinkStates, peer: PeerId, change: LinkChange, nowMs: Ms): void {
  const link = links.get(peer);
  if (!link) {
    if (links.size >= linksMax && !forgetOldest(links)) return;
    const open = change === 'opened';
    links.set(peer, { open, closedAtMs: nowMs, redialsFailed: 0, listening: false, apart: false });
    return;
  }
  if (change === 'opened') {
    link.open = true;
    link.redialsFailed = 0;
    link.listening = false;
    // A peer that reconnects may have joined this epoch in the meantime.
    link.apart = false;
  } else if (change === 'closed') {
    if (link.open) link.closedAtMs = nowMs;
    link.open = false;
  } else if (!link.open) {
    if (change === 'listening') link.listening = true;
    else link.redialsFailed += 1;
  }
}

/** Evicts the link that closed first. Returns false if all are open. */
function forgetOldest(links: LinkStates): boolean {
  let oldest: [PeerId, Link] | null = null;
  for (const one of links)
    if (!one[1].open && one[1].closedAtMs < (oldest?.[1].closedAtMs ?? Infinity)) oldest = one;
  return oldest !== null && links.delete(oldest[0]);
}

/** Records whether the peer's last message showed a mismatch. */
export function noteApart(links: LinkStates, peer: PeerId, apart: boolean): void {
  const link = links.get(peer);
  if (link) link.apart = apart;
}

/** When the link will count as gone; null if it is open, unknown or listening. */
export function goneAtMs(links: LinkStates, peer: PeerId, rttMs: Ms): Ms | null {
  const link = links.get(peer);
  if (!link || link.open) return null;
  if (link.redialsFailed >= redialsMax) return link.closedAtMs;
  if (link.listening) return null;
  return link.closedAtMs + Math.max(waitMsMin, 4 * rttMs);
}

export function isGone(links: LinkStates, peer: PeerId, rttMs: Ms, nowMs: Ms): boolean {
  const at = goneAtMs(links, peer, rttMs);
  return at !== null && nowMs >= at;
}
