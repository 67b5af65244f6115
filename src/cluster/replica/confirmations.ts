/**
 * Makes users' reads fresh. Once `confirm` has resolved with true, the local catalog has every
 * write that was acknowledged before the call. Concurrent reads share one question to the leader.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { staleAdvice } from '#base/stale-reads.ts';
import { within } from '#base/system/deadline.ts';
import { obstacleText } from '#base/wording/election-text.ts';
import type { Status } from '../consensus/api.ts';
import type { Replica } from './replica.ts';

/** Long enough for an election between distant sites. */
const requiredMsMax: Ms = 5000;
const ifPossibleMsMax: Ms = 1000;

export type Consistency = 'local' | 'linearizable';

/** Whether a read that can't be confirmed fails, or is answered from the local copy. */
export type ConfirmationNeed = 'required' | 'if-possible';

/**
 * Resolves with whether the leader has confirmed the local copy. A node whose setting `consistency`
 * is `local` lowers each need by one step, unless the caller has `asked` for `linearizable`.
 */
export type Confirm = (
  need: ConfirmationNeed,
  asked?: { readonly consistency?: Consistency | undefined; readonly timeoutMs?: Ms | undefined },
) => Promise<boolean>;

export interface ConfirmationDeps {
  /** Throws `unavailable` before the node has joined. */
  readonly replica: () => Pick<Replica, 'read' | 'staleMs' | 'status'>;
  readonly setting: Consistency;
}

/** A node that can't store the log never catches up, however well the leader answers. */
const diskObstacles = ['store-not-writable', 'store-failed', 'disk-stalled', 'disk-full'];

function obstacleOf({ leader, cannotLeadReason }: Status): string | null {
  const ofDisk = diskObstacles.find((code) => code === cannotLeadReason);
  if (ofDisk !== undefined) return obstacleText(ofDisk);
  return leader === null ? 'no leader is known' : null;
}

export function createConfirm({ replica, setting }: ConfirmationDeps): Confirm {
  let running: Promise<unknown> | null = null;
  let next: Promise<unknown> | null = null;
  let failedMs: Ms | null = null;

  /** A question that is under way may be older than a write, so a new reader waits for the next. */
  function ask(): Promise<unknown> {
    if (running === null) {
      running = replica()
        .read(requiredMsMax)
        .finally(() => {
          running = null;
        });
      return running;
    }
    next ??= Promise.allSettled([running]).then(() => {
      next = null;
      return ask();
    });
    return next;
  }

  async function insist(timeoutMs: Ms | undefined): Promise<true> {
    try {
      await (timeoutMs === undefined
        ? within(requiredMsMax, 'the leader', ask())
        : replica().read(timeoutMs));
      return true;
    } catch (cause) {
      const { code, message } = asAgentError(cause);
      if (code !== 'no-quorum' && code !== 'timeout') throw cause;
      const why = obstacleOf(replica().status()) ?? message;
      const text = `this node can't confirm that its copy is current (${why})${staleAdvice}`;
      throw new AgentError('no-quorum', text, { cause });
    }
  }

  /** After a failure, nobody waits again until the copy has been current. */
  const isHopeless = (): boolean =>
    failedMs !== null && (replica().staleMs() ?? Infinity) >= performance.now() - failedMs;

  async function attempt(): Promise<boolean> {
    try {
      if (isHopeless()) return false;
      await within(ifPossibleMsMax, 'the leader', ask());
      failedMs = null;
      return true;
    } catch {
      failedMs = performance.now();
      return false;
    }
  }

  return async (need, { consistency, timeoutMs } = {}) => {
    if (consistency === 'linearizable') return insist(timeoutMs);
    if (consistency === 'local') return false;
    if (setting === 'local') return need === 'required' && attempt();
    return need === 'required' ? insist(timeoutMs) : attempt();
  };
}
