/**
 * `leave`: removes this node from the cluster, after which its folder can't be started again.
 * Unless forced, it is refused if the cluster depends on the node or would lose the CA key with it.
 * A node that is no longer a member just stops. A member that gives up its vote or its copies with
 * a new role is judged in the same way.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { type Certificate, type Role, rightsOf } from '#base/wire/cluster/member.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { leaveRequest, leaveSchema } from '#base/wire/fleet/operation-message.ts';
import type { Node } from '#cluster/node/node.ts';
import type { CaKeyHolders } from '#cluster/trust/ca/key-store.ts';
import { isStoring } from '#replication/plan/observed.ts';
import type { Operations, Reason, Removing } from './api.ts';

const askTimeoutMs: Ms = 15_000;
/** Longer than a membership change whose answer was lost can still be in progress. */
const undecidedMs: Ms = 30_000;
/** For this long, the member asks again while only re-hashes are in its way. */
const rehashesMsMax: Ms = 30_000;
/** The same for the leader. Its last answer and the removal must fit into `askTimeoutMs`. */
const leadersRehashesMsMax: Ms = 6000;
const askAgainMs: Ms = 100;

/** Reasons that the member checks itself and that cost no copy. The leader doesn't recheck them. */
const settledBefore: ReadonlySet<string> = new Set(['quorum', 'voters-changing', 'reserved']);

const isOnlyRehashing = (reasons: readonly Reason[]): boolean =>
  reasons.length > 0 && reasons.every(({ code }) => code === 'rehashing');

/**
 * A busy name makes new pins between a drain's end and the leave, and their re-hashes may outlast
 * one question. They end without anyone's help, whereas a refusal would undo the drain.
 */
async function afterRehashes(
  ask: () => Promise<readonly Reason[]>,
  untilMs: Ms,
): Promise<readonly Reason[]> {
  for (;;) {
    const reasons = await ask();
    if (!isOnlyRehashing(reasons) || performance.now() >= untilMs) return reasons;
    await wait(askAgainMs);
  }
}

function missed(reasons: readonly Reason[]): string {
  const details = reasons.map(({ detail }) => detail).join('; ');
  return isOnlyRehashing(reasons) ? details : `it would be missed (${details}): drain it first`;
}

const staying = (whys: readonly string[]): AgentError =>
  new AgentError(
    'conflict',
    `this node stays: ${whys.join('; and ')}; or repeat this with --force`,
  );

/** With fewer voters, the failure of any one stops all writes. */
const votersSafeMin = 3;
const ofCopies: ReadonlySet<string> = new Set(['pins', 'rehashing', 'not-reported']);

/** Throws `needs-confirmation`. `reasonsOf` says why a member should not leave. */
export async function checkRoleChange(
  members: readonly Certificate[],
  peer: PeerId,
  role: Role,
  reasonsOf: (peer: PeerId) => Promise<readonly Reason[]>,
): Promise<void> {
  const member = members.find(({ peerId }) => peerId === peer);
  if (member === undefined) return;
  const whys: string[] = [];
  const voters = members.filter(({ votes }) => votes).length;
  if (member.votes && !rightsOf(role, true).votes && voters === votersSafeMin)
    whys.push('two voters would be left, and the failure of either would stop all writes');
  if (isStoring(member.role) && !isStoring(role)) {
    const ask = async (): Promise<Reason[]> =>
      (await reasonsOf(peer)).filter(({ code }) => ofCopies.has(code));
    const reasons = await afterRehashes(ask, performance.now() + rehashesMsMax);
    if (reasons.length > 0) whys.push(missed(reasons));
  }
  if (whys.length === 0) return;
  const text = `${member.name} stays a ${member.role}: ${whys.join('; and ')}`;
  throw new AgentError('needs-confirmation', `${text}; or repeat this with --force`);
}

export interface OwnRemovalDeps {
  /** Why the member should not stop, as this node sees it while it leads. */
  readonly reasons: (peer: PeerId) => Promise<readonly Reason[]>;
  /** Whether the committed configuration no longer has this member. */
  readonly isOut: (peer: PeerId) => boolean;
  readonly giveUpLeadership: () => Promise<void>;
  /** Commits a configuration without this member. */
  readonly remove: (peer: PeerId, by: string, keepKey?: boolean) => Promise<void>;
}

/**
 * Removes this node from the configuration by asking the leader. The leader removes only the sender
 * of a request, and one at a time: members that leave at once would each rely on the others'
 * copies.
 */
export function createOwnRemoval(
  node: Pick<Node, 'self' | 'certificate' | 'leadership' | 'mesh' | 'peers'>,
  deps: OwnRemovalDeps,
): (how: Removing) => Promise<void> {
  const { self, leadership } = node;
  const exclusive = createMutex();
  const leads = (): boolean => leadership.view().leader === self;

  /** Runs `go` under the mutex, unless the cluster depends on the member by then. */
  function decide(peer: PeerId, force: boolean, go: () => Promise<void>): Promise<void> {
    const askedMs = performance.now();
    return exclusive(async () => {
      // An earlier request removed it, and the answer was lost.
      if (deps.isOut(peer)) return;
      // The sender has timed out by now and may assume that it stays.
      if (performance.now() - askedMs >= askTimeoutMs)
        throw new AgentError(
          'overloaded',
          'timed out behind other members that are leaving; nothing was done',
        );
      if (!leads()) throw new AgentError('not-leader', 'the leader has changed: try again');
      const ask = async (): Promise<Reason[]> =>
        (await deps.reasons(peer)).filter(({ code }) => !settledBefore.has(code));
      const blocking = force ? [] : await afterRehashes(ask, askedMs + leadersRehashesMsMax);
      if (blocking.length > 0) throw staying([missed(blocking)]);
      await go();
    });
  }

  node.peers.serve(leaveRequest, 'member', async (from, body) => {
    const { by, force = true, keepKey } = decodeNodeMessage(leaveRequest, leaveSchema, body);
    await decide(from, force, () => deps.remove(from, by, keepKey));
    return new Uint8Array(0);
  });

  return async ({ owner: by, force, keepKey }) => {
    // The next leader has verified no copy yet, so a leader checks itself before the transfer.
    const judged = leads();
    if (judged) await decide(self, force, deps.giveUpLeadership);
    const { leader } = leadership.view();
    if (leader === null) throw new AgentError('no-quorum', 'no leader is known; nothing was done');
    const body = encodeNodeMessage({ by, force: force || judged, ...(keepKey && { keepKey }) });
    try {
      await node.mesh.request(leader, leaveRequest, body, { timeoutMs: askTimeoutMs });
    } catch (cause) {
      const { code, message } = asAgentError(cause);
      if (code !== 'timeout' && code !== 'unavailable') throw cause;
      const text = `the leader did not answer (${message}), and may have removed this node`;
      throw new AgentError('outcome-unknown', `${text}: ask again`, { cause });
    }
  };
}

export interface LeaveDeps {
  /** Whether other nodes, or the local log, show that this node is not a member. */
  readonly isGone: () => boolean;
  /** Why this node should not stop. */
  readonly reasons: () => Promise<readonly Reason[]>;
  readonly custody: Pick<CaKeyHolders, 'whyKept' | 'part'>;
  /** Commits a configuration without this node. A leader transfers leadership first. */
  readonly remove: (how: Removing) => Promise<void>;
  readonly onLeft: () => Promise<void>;
}

export function createLeave(deps: LeaveDeps): Operations['leave'] {
  /** The quorum is no obstacle, because the set of voters shrinks too. */
  const obstacles = async (): Promise<Reason[]> =>
    (await deps.reasons()).filter(({ code }) => code !== 'quorum');

  /** Reports all objections at once, so that a user who then forces it knows what is lost. */
  async function mustBeSpared(blocking: readonly Reason[]): Promise<void> {
    const whys: string[] = [];
    if (blocking.length > 0) whys.push(missed(blocking));
    const whyKept = await deps.custody.whyKept();
    if (whyKept !== null)
      whys.push(`${whyKept}: start another master, or promote a member: role set NAME master`);
    if (whys.length > 0) throw staying(whys);
  }

  return async (how) => {
    const { force } = how;
    const reasons = await afterRehashes(obstacles, performance.now() + (force ? 0 : rehashesMsMax));
    // The node was already forgotten, so there is nothing to remove.
    if (deps.isGone() || reasons.some(({ code }) => code === 'not-a-member')) {
      await deps.onLeft();
      return;
    }
    const stays = deps.custody.part();
    try {
      if (!force) await mustBeSpared(reasons);
      await deps.remove(how);
    } catch (thrown) {
      // The removal may still commit, so nobody may rely on this node's CA key until that is
      // decided. If it commits, nobody asks this node any more.
      if (asAgentError(thrown).code !== 'outcome-unknown') stays();
      else setTimeout(stays, undecidedMs).unref();
      throw thrown;
    }
    await deps.onLeft();
  };
}
