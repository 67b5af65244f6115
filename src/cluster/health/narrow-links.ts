/**
 * Finds the links between voters that lose full-sized packets. Heartbeats are small and pass them,
 * so a resting cluster would notice nothing. Each voter now and then exchanges one full-sized frame
 * with the others. If that is not answered, the path is checked on a separate connection.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { probeRequest } from '#base/wire/cluster/node-message.ts';
import type { Mesh } from '../mesh/api.ts';

export const narrowCheckEveryMs: Ms = 10_000;
const answerMsMax: Ms = 3000;
/** A peer that can't be dialled so often in a row is down, whatever its path was like. */
const missesMax = 2;
/** With its headers, this fills a packet of 1,500 bytes. */
const frame = new Uint8Array(1500);

export interface NarrowLinksDeps {
  readonly mesh: Pick<Mesh, 'request' | 'checkPath' | 'reconnect'>;
  /** The voters, and on the leader the standbys too. Empty on a node without a vote. */
  readonly targets: () => readonly PeerId[];
  readonly onChange: (narrow: readonly PeerId[]) => void;
}

export interface NarrowLinks {
  /** Resolves when the checks that it began have ended. It never rejects. */
  round(): Promise<void>;
  narrow(): readonly PeerId[];
}

export function createNarrowLinks({ mesh, targets, onChange }: NarrowLinksDeps): NarrowLinks {
  let narrow: readonly PeerId[] = [];
  const checking = new Set<PeerId>();
  const misses = new Map<PeerId, number>();

  const isAnswered = (peer: PeerId): Promise<boolean> =>
    mesh.request(peer, probeRequest, frame, { timeoutMs: answerMsMax, linkedOnly: true }).then(
      () => true,
      (thrown: unknown) => !['timeout', 'unavailable'].includes(asAgentError(thrown).code),
    );

  function set(peers: readonly PeerId[]): void {
    narrow = peers;
    onChange(narrow);
  }

  /** The link of a narrow path gets no further frame, which would only block it again. */
  async function check(peer: PeerId): Promise<void> {
    const wasNarrow = narrow.includes(peer);
    if (!wasNarrow && (await isAnswered(peer))) return;
    const state = await mesh.checkPath(peer);
    const missed = wasNarrow && state === 'unknown' ? (misses.get(peer) ?? 0) + 1 : 0;
    misses.set(peer, missed);
    const isNarrow = state === 'narrow' || (missed > 0 && missed < missesMax);
    if (wasNarrow === isNarrow) return;
    set(wasNarrow ? narrow.filter((one) => one !== peer) : [...narrow, peer]);
    // TCP sends a lost packet again ever more rarely, and nothing passes it meanwhile.
    if (!(wasNarrow && (await isAnswered(peer)))) mesh.reconnect(peer);
  }

  return {
    round: async () => {
      const wanted = targets();
      const kept = narrow.filter((peer) => wanted.includes(peer));
      if (kept.length < narrow.length) set(kept);
      const due = wanted.filter((peer) => !checking.has(peer));
      for (const peer of due) checking.add(peer);
      await Promise.all(due.map((peer) => check(peer).finally(() => checking.delete(peer))));
    },
    narrow: () => narrow,
  };
}
