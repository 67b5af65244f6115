/**
 * Reacts when two machines run with one key. Both receive the proof (cluster/mesh/instances.ts) and
 * raise an alarm, and so does the node that found it. A voter stops voting for good on both
 * machines, because its log and its vote may not be the ones that the others counted. A marker file
 * keeps that across restarts. Only a new key (`repair --as-new-node`) or a new epoch, in which no
 * copy has voted, clears it. A node without a vote keeps running, and its alarm ends when the other
 * machine is gone.
 */
import { join } from 'node:path';
import { z } from 'zod';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readStored } from '#base/system/stored-file.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Clash } from '../mesh/api.ts';

export const clashFile = 'identity-clash.json';
/** A non-voter's alarm ends after this long without a new proof. Proofs come every 5 s. */
const lastsMs: Ms = 30_000;
/** The most clashing keys of other nodes that are remembered. */
const othersMax = 64;

const markSchema = z.object({
  version: z.literal(1),
  at: z.string().max(64),
  /** Where the other machine was seen. */
  address: z.string().max(256).nullable(),
});
export type ClashMark = z.infer<typeof markSchema>;

/** null: this folder's key was never seen to run twice. */
export function readClashMark(dir: string): ClashMark | null {
  const path = join(dir, clashFile);
  const text = readStored(path);
  if (text === null) return null;
  try {
    return markSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new AgentError('damaged', `${path} does not have the expected fields`, { cause });
  }
}

/** Another machine runs with this node's key. */
export interface OwnClash {
  readonly since: string;
  /** Where the other machine's connection comes from, as a peer saw it. */
  readonly address: string | null;
  /** This node has stopped voting, whatever the other machine does. */
  readonly stoppedVoting: boolean;
}

export interface IdentityClashMonitor {
  note(clash: Clash): void;
  own(): OwnClash | null;
  /** Whether this node has a recent proof that the peer's key runs twice. */
  clashes(peer: PeerId): boolean;
  /** Records that the peer itself reports a clash of its key. */
  noteReport(peer: PeerId, publishedMs: Ms): void;
  /** Whether it did so recently. The other machine may publish later and not know of it yet. */
  isReported(peer: PeerId): boolean;
  /** Keys that are known to run twice now. */
  count(): number;
  /** Calls `stop` once when this node must stop voting; at once if that is already so. */
  onStopVoting(stop: () => void): void;
}

export interface IdentityClashMonitorDeps {
  readonly dir: string;
  readonly clock: Clock;
  /** Whether this node's certificate lets it vote. */
  readonly votes: () => boolean;
  readonly nameOf: (peer: PeerId) => string;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

interface Seen {
  readonly since: string;
  readonly address: string | null;
  provedMs: Ms;
}

export function createIdentityClashMonitor(deps: IdentityClashMonitorDeps): IdentityClashMonitor {
  const { clock } = deps;
  const others = new Map<PeerId, Seen>();
  const reports = new Map<PeerId, Ms>();
  const mark = readClashMark(deps.dir);
  let own: Seen | null = mark && { since: mark.at, address: mark.address, provedMs: 0 };
  let stopped = mark !== null;
  let stopVoting: (() => void) | null = null;

  const isRecent = (atMs: Ms): boolean => clock.now().monoMs - atMs < lastsMs;
  const isFresh = (seen: Seen): boolean => isRecent(seen.provedMs);

  function stop(seen: Seen): void {
    if (stopped) return;
    stopped = true;
    stopVoting?.();
    const text = { version: 1, at: seen.since, address: seen.address } satisfies ClashMark;
    writeDurably(join(deps.dir, clashFile), `${JSON.stringify(text)}\n`).catch((error: unknown) =>
      deps.onFailure('the clash of identities could not be noted in the folder', error),
    );
  }

  function noteOwn({ addresses: [address = null], toldBy }: Clash): void {
    const provedMs = clock.now().monoMs;
    if (own !== null && (stopped || isFresh(own))) own.provedMs = provedMs;
    else {
      own = { since: new Date(clock.wallMs()).toISOString(), address, provedMs };
      const by = toldBy === null ? null : deps.nameOf(toldBy);
      deps.event('identity-clash', { own: true, address, by, stopsVoting: deps.votes() });
    }
    if (deps.votes()) stop(own);
  }

  function noteOther({ peer, addresses }: Clash): void {
    const provedMs = clock.now().monoMs;
    const known = others.get(peer);
    if (known && isFresh(known)) {
      known.provedMs = provedMs;
      return;
    }
    for (const [gone, seen] of others) if (!isFresh(seen)) others.delete(gone);
    if (others.size >= othersMax) return;
    const since = new Date(clock.wallMs()).toISOString();
    others.set(peer, { since, address: null, provedMs });
    deps.event('identity-clash', { own: false, name: deps.nameOf(peer), peer, addresses });
  }

  function noteReport(peer: PeerId, publishedMs: Ms): void {
    for (const [one, atMs] of reports) if (!isRecent(atMs)) reports.delete(one);
    if (reports.has(peer) || reports.size < othersMax) reports.set(peer, publishedMs);
  }

  const ownNow = (): Seen | null => (own !== null && (stopped || isFresh(own)) ? own : null);

  return {
    note: (clash) => (clash.self ? noteOwn(clash) : noteOther(clash)),
    own: () => {
      const seen = ownNow();
      return seen && { since: seen.since, address: seen.address, stoppedVoting: stopped };
    },
    clashes: (peer) => {
      const seen = others.get(peer);
      return seen !== undefined && isFresh(seen);
    },
    noteReport,
    isReported: (peer) => isRecent(reports.get(peer) ?? Number.NEGATIVE_INFINITY),
    count: () => [...others.values()].filter(isFresh).length + (ownNow() === null ? 0 : 1),
    onStopVoting: (act) => {
      stopVoting = act;
      if (stopped) act();
    },
  };
}
