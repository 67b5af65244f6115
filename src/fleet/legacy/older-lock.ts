/**
 * Up to release 0.6, the members order their automatic restarts by a lock in the leader's memory.
 * Under such a leader, a turn takes that lock beside the stop reservation.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import { isOlder } from '../../base/version-order.ts';
import type { Node } from '../../node/node.ts';
import {
  type RestartLockRequest,
  restartTurnAnswerSchema,
  restartTurnRequest,
} from '../../wire/federation-message.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../../wire/node-message.ts';

const askMsMax: Ms = 3000;
/** The leader drops the lock of a member that is silent for 12 s. */
const renewMs: Ms = 2000;

export type LockNode = Pick<Node, 'self' | 'leadership' | 'mesh' | 'directory'>;

export interface OlderLock {
  /** Returns why the lock was refused, or else what `turn` returns. */
  during(turn: () => Promise<string | null>): Promise<string | null>;
}

export function createOlderLock(node: () => LockNode | null): OlderLock {
  /** The leader gives the lock to a machine, so its turns take it one after the other. */
  let isHeld = false;

  function olderLeader(): PeerId | null {
    const leader = node()?.leadership.view().leader ?? null;
    const version = leader === null ? null : (node()?.directory.infoOf(leader).version ?? null);
    return version !== null && isOlder(version, '0.7') ? leader : null;
  }

  /** Returns why the lock is not this node's after the step, or null. */
  async function report(step: RestartLockRequest['step']): Promise<string | null> {
    const leader = olderLeader();
    const mesh = node()?.mesh;
    if (leader === null || mesh === undefined) return null;
    const body = encodeNodeMessage({ step });
    try {
      const answer = await mesh.request(leader, restartTurnRequest, body, { timeoutMs: askMsMax });
      const { given } = decodeNodeMessage('restart turn answer', restartTurnAnswerSchema, answer);
      return given ? null : 'the leader lets no daemon restart now';
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      return code === 'not-built' ? null : `the leader could not be asked: ${message}`;
    }
  }

  async function hold(turn: () => Promise<string | null>): Promise<string | null> {
    const refusal = await report('wanted');
    if (refusal !== null) return refusal;
    const timer = setInterval(() => report('begun'), renewMs);
    try {
      return await turn();
    } finally {
      clearInterval(timer);
      await report('done');
    }
  }

  return {
    during: async (turn) => {
      if (olderLeader() === null) return turn();
      if (isHeld) return 'another daemon of this node has its turn';
      isHeld = true;
      return hold(turn).finally(() => {
        isHeld = false;
      });
    },
  };
}
