/**
 * The lock by which the leader lets one machine at a time restart its daemons. Trust and the
 * network key change on all machines at once, but their daemons must not all go down together. The
 * lock is kept in memory, and its owner renews it in every round. So a new leader waits for
 * renewals before it grants the lock, and a silent machine loses it.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { Node } from '../../node/node.ts';
import {
  type RestartLockRequest,
  restartTurnAnswerSchema,
  restartTurnSchema,
} from '../../wire/federation-message.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../../wire/node-message.ts';

type RestartStep = RestartLockRequest['step'];

/** Some rounds of a node under load. */
const silentMsMax: Ms = 12_000;
const askMsMax: Ms = 3000;
const request = 'restart-turn';

/** Returns the leader's decision function: whether a member holds the lock after its step. */
export function createLockServer(nowMs: () => Ms) {
  let has: { readonly peer: PeerId; readonly heardMs: Ms } | null = null;
  let reign = { term: -1, sinceMs: 0 };
  return (peer: PeerId, step: RestartStep, term: number): boolean => {
    const atMs = nowMs();
    if (term !== reign.term) [reign, has] = [{ term, sinceMs: atMs }, null];
    const others = has !== null && has.peer !== peer && atMs - has.heardMs < silentMsMax;
    if (step === 'done') {
      if (!others) has = null;
      return false;
    }
    if (others || (step === 'wanted' && atMs - reign.sinceMs < silentMsMax)) return false;
    has = { peer, heardMs: atMs };
    return true;
  };
}

export interface RestartLock {
  /** Reports this node's step to the leader. Returns whether this node holds the lock. */
  report(step: RestartStep): Promise<boolean>;
  /** Answers the other members while this node leads. */
  serve(): void;
}

export function createRestartLock(
  node: () => Pick<Node, 'self' | 'replica' | 'leadership' | 'mesh' | 'peers'> | null,
  nowMs: () => Ms,
): RestartLock {
  const lockServer = createLockServer(nowMs);

  function judge(peer: PeerId, step: RestartStep): boolean {
    const right = node()?.replica.mayAct() ?? null;
    return right !== null && lockServer(peer, step, right.term);
  }

  async function askLeader(
    { mesh }: Pick<Node, 'mesh'>,
    leader: PeerId,
    step: RestartStep,
  ): Promise<boolean> {
    const body = encodeNodeMessage({ step });
    try {
      const answer = await mesh.request(leader, request, body, { timeoutMs: askMsMax });
      return decodeNodeMessage('restart turn answer', restartTurnAnswerSchema, answer).given;
    } catch (thrown) {
      // An older leader has no lock, so its members don't wait for one.
      if (thrown instanceof AgentError && thrown.code === 'not-built') return true;
      throw thrown;
    }
  }

  return {
    report: async (step) => {
      const own = node();
      const leader = own?.leadership.view().leader ?? null;
      if (own === null || leader === null) return false;
      return leader === own.self ? judge(leader, step) : askLeader(own, leader, step);
    },
    serve: () =>
      node()?.peers.serve(request, 'member', (from, body) => {
        const { step } = decodeNodeMessage('restart turn', restartTurnSchema, body);
        return encodeNodeMessage({ given: judge(from, step) });
      }),
  };
}
