/**
 * Whose turn it is to start its daemons again. Trust and the network key change on all machines at
 * once, and their daemons must not go away at once: the leader lets one machine after another do
 * it. It keeps that in memory, as whoever has the turn says so in every round: a new leader first
 * listens, and a machine that went silent has it no longer.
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

/** What the leader of `term` answers to each step of a member. */
export function createLockKeeper(nowMs: () => Ms) {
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
  /** Tells the leader how far this node is; answers whether it has the turn. */
  tell(step: RestartStep): Promise<boolean>;
  /** Answers the other members while this node leads. */
  serve(): void;
}

export function createRestartLock(node: () => Node | null, nowMs: () => Ms): RestartLock {
  const keeper = createLockKeeper(nowMs);

  function judge(peer: PeerId, step: RestartStep): boolean {
    const right = node()?.replica.mayAct() ?? null;
    return right !== null && keeper(peer, step, right.term);
  }

  async function askLeader({ mesh }: Node, leader: PeerId, step: RestartStep): Promise<boolean> {
    const body = encodeNodeMessage({ step });
    try {
      const answer = await mesh.request(leader, request, body, { timeoutMs: askMsMax });
      return decodeNodeMessage('restart turn answer', restartTurnAnswerSchema, answer).given;
    } catch (thrown) {
      // A leader of an older version gives no turns: its members don't wait for any.
      if (thrown instanceof AgentError && thrown.code === 'not-built') return true;
      throw thrown;
    }
  }

  return {
    tell: async (step) => {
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
