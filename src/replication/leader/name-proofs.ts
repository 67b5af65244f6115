/**
 * Has holders re-hash one state of a name. The proof belongs to the name and the holder, and so
 * outlasts that state, unlike the proof of a pin (proofs.ts).
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';
import type { Position } from './name-positions.ts';
import { orderRehash, proofEndOf, proofRetryMs } from './proofs.ts';

interface Result {
  /** The version that was found whole; null if the re-hash has failed. */
  readonly version: LogIndex | null;
  readonly untilMs: Ms;
}

export interface NameProofs {
  /** Begins the re-hash, unless this copy or too many others have one under way. */
  ask(name: string, position: Position): void;
  /** Whether the holder has re-hashed that version or a later one a moment ago. */
  isProved(name: string, peer: PeerId, version: LogIndex): boolean;
  /** Voids the proofs of a node, or of all nodes, and also the re-hashes under way. */
  forget(peer?: PeerId): void;
}

export function createNameProofs(context: LeaderContext): NameProofs {
  const { runtime, limits } = context;
  const running = new Set<string>();
  const resultsByPeer = new Map<PeerId, Map<string, Result>>();

  function resultOf(name: string, peer: PeerId): Result | null {
    const result = resultsByPeer.get(peer)?.get(name);
    return result !== undefined && runtime.nowMs() < result.untilMs ? result : null;
  }

  function* prove(key: string, name: string, { peer, cid, version }: Position): Procedure {
    const begunMs = runtime.nowMs();
    const results = resultsByPeer.get(peer) ?? new Map<string, Result>();
    resultsByPeer.set(peer, results);
    for (const [old, { untilMs }] of results) if (untilMs <= begunMs) results.delete(old);
    const outcome = yield* orderRehash(context, peer, cid);
    // An edit has replaced that state, and a newer one can be asked for at once.
    const isAborted = outcome?.ok === false && outcome.error.code === 'not-found';
    results.set(name, {
      version: outcome?.ok ? version : null,
      untilMs: proofEndOf(begunMs, runtime.nowMs()),
    });
    if (!outcome?.ok && !isAborted) yield* runtime.sleep(proofRetryMs);
    running.delete(key);
  }

  return {
    ask: (name, position) => {
      const key = `${position.peer} ${name}`;
      if (running.has(key) || running.size >= limits.proofsRunning) return;
      running.add(key);
      runtime.spawn('a state of a name was not re-hashed', prove(key, name, position));
    },
    isProved: (name, peer, version) => (resultOf(name, peer)?.version ?? -1) >= version,
    forget: (peer) => {
      if (peer === undefined) resultsByPeer.clear();
      else resultsByPeer.delete(peer);
    },
  };
}
