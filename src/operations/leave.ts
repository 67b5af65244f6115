/**
 * `leave`: this node stops being a member, and its folder does not start again. It is refused where
 * the node would be missed, or would take the authority key along; who is no member any more just
 * goes.
 */
import type { Ms, PeerId } from '../base/brand.ts';
import { AgentError, asAgentError } from '../base/error.ts';
import type { Node } from '../node/node.ts';
import type { CaKeyHolders } from '../node/trust/ca/key-store.ts';
import { createMutex } from '../system/mutex.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../wire/node-message.ts';
import { leaveRequest, leaveSchema } from '../wire/operation-message.ts';
import type { Operations, Reason } from './api.ts';

const askTimeoutMs: Ms = 15_000;
/** Longer than a change of members whose answer was lost can still be under way. */
const undecidedMs: Ms = 30_000;

/** What the member asks for before, and what takes no copy along: others may go meanwhile. */
const settledBefore: ReadonlySet<string> = new Set(['quorum', 'voters-changing', 'reserved']);

const missed = (reasons: readonly Reason[]): string =>
  `it would be missed (${reasons.map(({ detail }) => detail).join('; ')}): drain it first`;

const staying = (whys: readonly string[]): AgentError =>
  new AgentError('conflict', `this node stays: ${whys.join('; and ')}; or repeat this with force`);

export interface OwnRemovalDeps {
  /** Why this member should not stop, by this node's own judgement as the leader. */
  readonly reasons: (peer: PeerId) => Promise<readonly Reason[]>;
  /** It is no member any more, by what is committed. */
  readonly isOut: (peer: PeerId) => boolean;
  readonly giveUpLead: () => Promise<void>;
  /** The configuration without this member, in the log. */
  readonly remove: (peer: PeerId, by: string) => Promise<void>;
}

/**
 * Takes this node out of the configuration. It asks the leader, which takes out whoever asks and
 * nobody else, and one after the other: of members that leave at once each would count on the
 * copies of the others.
 */
export function createOwnRemoval(
  node: Pick<Node, 'self' | 'certificate' | 'leadership' | 'mesh' | 'peers'>,
  deps: OwnRemovalDeps,
): (how: { owner: string; force: boolean }) => Promise<void> {
  const { self, leadership } = node;
  const exclusive = createMutex();
  const leads = (): boolean => leadership.view().leader === self;

  /** `go` in its turn, unless the member would be missed by then. */
  function decide(peer: PeerId, force: boolean, go: () => Promise<void>): Promise<void> {
    const askedMs = performance.now();
    return exclusive(async () => {
      // By an earlier request, whose answer was lost.
      if (deps.isOut(peer)) return;
      // Who asked has given up by now, and may count as one that stays.
      if (performance.now() - askedMs >= askTimeoutMs)
        throw new AgentError('overloaded', 'others leave, and it takes long; nothing was done');
      if (!leads()) throw new AgentError('not-leader', 'the lead was handed over: ask again');
      const reasons = force ? [] : await deps.reasons(peer);
      const blocking = reasons.filter(({ code }) => !settledBefore.has(code));
      if (blocking.length > 0) throw staying([missed(blocking)]);
      await go();
    });
  }

  node.peers.serve(leaveRequest, 'member', async (from, body) => {
    const { by, force = true } = decodeNodeMessage(leaveRequest, leaveSchema, body);
    await decide(from, force, () => deps.remove(from, by));
    return new Uint8Array(0);
  });

  return async ({ owner: by, force }) => {
    // The next leader has no proof of any copy yet: this one judges itself before it hands over.
    const judged = leads();
    if (judged) await decide(self, force, deps.giveUpLead);
    const { leader } = leadership.view();
    if (leader === null) throw new AgentError('no-quorum', 'no leader is known; nothing was done');
    const body = encodeNodeMessage({ by, force: force || judged });
    try {
      await node.mesh.request(leader, leaveRequest, body, { timeoutMs: askTimeoutMs });
    } catch (cause) {
      const { code, message } = asAgentError(cause);
      // An older program, which takes it as a proposal.
      if (code === 'not-built' && node.certificate().votes) return deps.remove(self, by);
      if (code !== 'timeout' && code !== 'unavailable') throw cause;
      const text = `the leader did not answer (${message}), and may have taken this node out`;
      throw new AgentError('outcome-unknown', `${text}: ask again`, { cause });
    }
  };
}

export interface LeaveDeps {
  /** Others say that this node is no member, or the log that it has. */
  readonly isGone: () => boolean;
  /** Why this node should not stop. */
  readonly reasons: () => Promise<readonly Reason[]>;
  readonly custody: Pick<CaKeyHolders, 'whyKept' | 'part'>;
  /** The configuration without this node, in the log; a leader hands over before. */
  readonly remove: (how: { owner: string; force: boolean }) => Promise<void>;
  readonly onLeft: () => Promise<void>;
}

export function createLeave(deps: LeaveDeps): Operations['leave'] {
  /** All of it at once: whoever then repeats it with force has to know what is lost. */
  async function mustBeSpared(reasons: readonly Reason[]): Promise<void> {
    // The voters shrink with it.
    const blocking = reasons.filter(({ code }) => code !== 'quorum');
    const whys: string[] = [];
    if (blocking.length > 0) whys.push(missed(blocking));
    const whyKept = await deps.custody.whyKept();
    if (whyKept !== null)
      whys.push(
        `${whyKept}: see to it that another master runs, or make one: role set NAME master`,
      );
    if (whys.length > 0) throw staying(whys);
  }

  return async ({ owner, force }) => {
    const reasons = await deps.reasons();
    // Somebody forgot it: there is nothing to be removed, and nobody who would do it.
    if (deps.isGone() || reasons.some(({ code }) => code === 'not-a-member')) {
      await deps.onLeft();
      return;
    }
    const stays = deps.custody.part();
    try {
      if (!force) await mustBeSpared(reasons);
      await deps.remove({ owner, force });
    } catch (thrown) {
      // It may be out all the same: nobody is to count on its key until that is decided. Who is out
      // then is asked no more.
      if (asAgentError(thrown).code !== 'outcome-unknown') stays();
      else setTimeout(stays, undecidedMs).unref();
      throw thrown;
    }
    await deps.onLeft();
  };
}
