/**
 * The turn to stop as the member sees it that has it. Whoever was told that this node may stop may
 * be about to stop it, so no later question takes the turn back: only `giveBack`, its own time, or
 * a new run of this node. What is given back is one certain turn, named by its entry: a release
 * that nobody knows the end of must not take along the turn that comes after it.
 */
import type { Ms, PeerId } from '../base/brand.ts';
import { AgentError, asAgentError } from '../base/error.ts';
import type { StopReservationRow } from '../catalog/query-operations.ts';
import { createMutex } from '../system/mutex.ts';
import type { Reason } from './api.ts';

export interface StopReservationDeps {
  readonly self: PeerId;
  readonly nowMs: () => Ms;
  /** Whose turn it is, up to date with everything that was acknowledged. */
  readonly turn: () => Promise<StopReservationRow | null>;
  /**
   * Ends the turn that this entry gave; however often it is sent, it takes effect once at most.
   * Resolves when the log has answered, and throws when nobody knows whether it will.
   */
  readonly release: (version: number) => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}

export interface StopReservation {
  /** Has `ask` ask for the turn; its answer is why this node may not stop. */
  take(forMs: Ms, ask: () => Promise<readonly Reason[]>): Promise<readonly Reason[]>;
  giveBack(): Promise<void>;
  /** The catalog shows a turn of this node: one that nobody relies on is over. */
  seen(): void;
}

export function createStopReservation(deps: StopReservationDeps): StopReservation {
  const { self, nowMs } = deps;
  let asking = 0;
  let keptUntilMs: Ms = Number.NEGATIVE_INFINITY;
  let handingBack = false;
  /** A release of this turn was sent and may take effect yet. */
  let unsure: number | null = null;

  async function release(version: number): Promise<void> {
    unsure = version;
    await deps.release(version);
    unsure = null;
  }

  async function releaseOwn(): Promise<void> {
    const turn = await deps.turn();
    if (turn?.peer !== self) throw new AgentError('not-found', 'this node has no turn to stop');
    keptUntilMs = Number.NEGATIVE_INFINITY;
    await release(turn.version);
  }

  /** One after the other: the next one begins with what this one left. */
  const exclusive = createMutex();

  /** What was sent to end an earlier turn has its answer; otherwise why not. */
  async function settle(): Promise<readonly Reason[]> {
    try {
      await exclusive(async () => {
        if (unsure !== null) await release(unsure);
      });
      return [];
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      const detail = `an earlier turn is not given back yet: ${code}: ${message}`;
      return [{ code: 'leader-unreachable', detail }];
    }
  }

  return {
    take: async (forMs, ask) => {
      asking += 1;
      try {
        const early = await settle();
        const reasons = early.length > 0 ? early : await ask();
        if (reasons.length === 0) keptUntilMs = Math.max(keptUntilMs, nowMs() + forMs);
        return reasons;
      } finally {
        asking -= 1;
      }
    },
    giveBack: () => exclusive(releaseOwn),
    seen: () => {
      if (asking > 0 || handingBack || nowMs() < keptUntilMs) return;
      handingBack = true;
      exclusive(releaseOwn)
        .catch((error: unknown) => {
          if (asAgentError(error).code !== 'not-found') deps.onFailure(error);
        })
        .finally(() => {
          handingBack = false;
        });
    },
  };
}
