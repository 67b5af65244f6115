/**
 * The stop reservation as its owner sees it. A caller that got a "safe" answer may be about to
 * stop this node, so no later question cancels the reservation. Only `giveBack`, its expiry or a
 * restart of this node does. A `stop.release` names one reservation by its log entry, so one with
 * an unknown outcome can't cancel the next reservation.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { StopReservationRow } from '#cluster/catalog/fleet/query-operations.ts';
import type { Reason } from './api.ts';
import type { StopVerdict } from './safe-to-stop.ts';

export interface StopReservationDeps {
  readonly self: PeerId;
  readonly nowMs: () => Ms;
  /** The current reservation, from a linearizable read. */
  readonly reservation: () => Promise<StopReservationRow | null>;
  /**
   * Releases the reservation that this entry granted. It takes effect at most once, however often
   * it is sent. Resolves when the log has answered, and throws if the outcome is unknown.
   */
  readonly release: (version: number) => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}

export interface StopReservation {
  /** Requests the reservation through `ask`. */
  take(forMs: Ms, ask: () => Promise<StopVerdict>): Promise<StopVerdict>;
  /** The same for as long as `work` runs. Returns why it is refused, or null after the work. */
  during(ask: () => Promise<StopVerdict>, work: () => Promise<void>): Promise<string | null>;
  giveBack(): Promise<void>;
  /** The catalog shows a reservation for this node. Releases it if no caller relies on it. */
  seen(): void;
}

export function createStopReservation(deps: StopReservationDeps): StopReservation {
  const { self, nowMs } = deps;
  let asking = 0;
  let keptUntilMs: Ms = Number.NEGATIVE_INFINITY;
  let isGivingBack = false;
  /** The version in a `stop.release` that was sent and may still take effect. */
  let unsure: number | null = null;

  async function release(version: number): Promise<void> {
    unsure = version;
    await deps.release(version);
    unsure = null;
  }

  async function releaseOwn(): Promise<void> {
    const reservation = await deps.reservation();
    if (reservation?.peer !== self)
      throw new AgentError('not-found', 'this node holds no stop reservation');
    keptUntilMs = Number.NEGATIVE_INFINITY;
    await release(reservation.version);
  }

  /** One `stop.release` at a time, because each depends on the `unsure` that the last one left. */
  const exclusive = createMutex();

  /** Repeats a `stop.release` of unknown outcome. Returns a reason not to stop if that fails. */
  async function settle(): Promise<readonly Reason[]> {
    try {
      await exclusive(async () => {
        if (unsure !== null) await release(unsure);
      });
      return [];
    } catch (thrown) {
      const { message } = asAgentError(thrown);
      const detail = `an earlier stop reservation has not been released yet: ${message}`;
      return [{ code: 'leader-unreachable', detail }];
    }
  }

  async function releaseUnused(): Promise<void> {
    if (asking > 0 || isGivingBack || nowMs() < keptUntilMs) return;
    isGivingBack = true;
    try {
      await exclusive(releaseOwn);
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'not-found') deps.onFailure(thrown);
    } finally {
      isGivingBack = false;
    }
  }

  return {
    during: async (ask, work) => {
      let isGranted = false;
      asking += 1;
      try {
        const early = await settle();
        const [reason] = early.length > 0 ? early : (await ask()).reasons;
        if (reason !== undefined) return reason.detail;
        isGranted = true;
        await work();
        return null;
      } finally {
        asking -= 1;
        // A reservation whose answer was lost is released when it is `seen`.
        if (isGranted) await releaseUnused();
      }
    },
    take: async (forMs, ask) => {
      asking += 1;
      try {
        const early = await settle();
        const verdict = early.length > 0 ? { reasons: early } : await ask();
        if (verdict.reasons.length === 0) keptUntilMs = Math.max(keptUntilMs, nowMs() + forMs);
        return verdict;
      } finally {
        asking -= 1;
      }
    },
    giveBack: () => exclusive(releaseOwn),
    seen: () => void releaseUnused(),
  };
}
