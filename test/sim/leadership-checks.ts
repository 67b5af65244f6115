/**
 * Checks who leads and who may act:
 * - Only one node sends messages as the leader of a term.
 * - No two nodes hold the right to act at the same instant of true time, whatever their terms and
 *   clocks.
 * - No node votes without `votes` or leads without `leads`.
 * - No node takes over by rank before it was steady for the hold time and the cool-down has ended.
 */
import type { Ms, PeerId, Term } from '#base/brand.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { PersistJob } from '#cluster/consensus/api.ts';
import type { EventQueue } from './event-queue.ts';
import type { Fail } from './failure.ts';
import { clockRateErrorMax } from './node-clock.ts';
import type { SimNode } from './sim-node-api.ts';

export interface LeadershipChecks {
  onSend(node: SimNode, to: PeerId, message: Message): void;
  onPersist(node: SimNode, job: PersistJob): void;
  /** After every step of a node, and in between while two believe that they lead. */
  afterStep(node: SimNode): void;
  checkActing(): void;
  /** `byTransfer`: it won by transfer. If TimeoutNow was lost, it may be elected normally later. */
  onLeader(node: SimNode, term: Term, byTransfer: boolean): void;
  onApplied(entries: readonly Entry[]): void;
  /** A leadership transfer was requested, and may take this long. */
  excuseHandOver(forMs: Ms): void;
  leaderTerms(): number;
  handOvers(): number;
}

export interface LeadershipDeps {
  readonly queue: EventQueue;
  readonly fail: Fail;
  readonly nodes: () => readonly SimNode[];
  /** Reasons of the leader itself: draining, a bad disk. */
  readonly mustLeave: (node: SimNode) => boolean;
}

const leaderSpeech = new Set<Message['type']>(['heartbeat', 'append', 'timeout-now']);
const candidateSpeech = new Set<Message['type']>(['pre-vote', 'vote']);
const probeMs = 1;
/** The longest way of a message, a slow sender's too. */
const unheardMs: Ms = 1000;
/** Terms from here on occur only in frames of another epoch, which must be rejected. */
export const foreignTerm: Term = 100_000;

/** The rank in a node's member records; after two rank changes a certificate may differ. */
const rankOf = (node: SimNode, peer: PeerId): number => {
  const members = node.core()?.status(node.now()).configuration.members;
  return members?.find(({ peerId }) => peerId === peer)?.rank ?? 0;
};

export function createLeadershipChecks(deps: LeadershipDeps): LeadershipChecks {
  const { queue, fail, nodes } = deps;
  const leaders = new Map<Term, PeerId>();
  /** By each node's `ranMs`: a request that waits in a suspended node does not grow old. */
  const excusedUntilMs = new Map<SimNode, Ms>();
  let lastHandOverMs: Ms = Number.NEGATIVE_INFINITY;
  /** A transfer in progress: the target should lead the next term. */
  let pending: { readonly to: PeerId; readonly term: Term } | null = null;
  /**
   * When heirs began to lead, by term. It counts once the first entry of the term is applied: an
   * heir that was stopped meanwhile may lead, for an instant, a term that the others have left.
   */
  const begun = new Map<Term, Ms>();
  let handOvers = 0;
  let probing = false;
  /** Votes that were cast with the right to vote: voter, term and candidate. */
  const cast = new Set<string>();

  function claim(node: SimNode, term: Term): void {
    if (term >= foreignTerm) fail('foreign-epoch', `${node.id} took term ${term} from outside`);
    const known = leaders.get(term);
    if (known === undefined) leaders.set(term, node.id);
    else if (known !== node.id) fail('two-leaders', `${known} and ${node.id} lead term ${term}`);
    if (!node.certificate.leads || !node.certificate.votes)
      fail('no-right-to-lead', `${node.id} (${node.certificate.role}) leads term ${term}`);
  }

  /** A vote's reply waits for the disk, so what counts is the right when the vote was cast. */
  function checkGrant(node: SimNode, to: PeerId, reply: Message): void {
    if (reply.type !== 'vote-reply' && reply.type !== 'pre-vote-reply') return;
    if (!reply.granted || node.certificate.votes) return;
    const isVote = reply.type === 'vote-reply' || reply.pledged;
    if (!isVote || !cast.has(`${node.id}:${reply.asked}:${to}`))
      fail('no-right-to-vote', `${node.id} (${node.certificate.role}) grants ${reply.type}`);
  }

  /** Only a node that believes that it leads may act, so a collision takes two of those. */
  function afterStep(node: SimNode): void {
    if (!node.leads() && node.core()?.mayAct(node.now()) != null)
      fail('acts-without-lead', `${node.id} may act and does not say that it leads`);
    if (believers() >= 2) checkActing();
  }

  function believers(): number {
    let count = 0;
    for (const node of nodes()) if (node.leads()) count += 1;
    return count;
  }

  function checkActing(): void {
    let actingNode: SimNode | null = null;
    let claims = 0;
    for (const node of nodes()) {
      const core = node.core();
      if (core === null) continue;
      const right = core.mayAct(node.now());
      if (right === null) continue;
      claims += 1;
      if (actingNode !== null)
        fail('two-acting', `${actingNode.id} and ${node.id} (term ${right.term}) may both act`);
      actingNode = node;
    }
    if (claims > 0 && !probing) probeLater();
  }

  /** The right to act begins and ends with time alone, so it is also checked between events. */
  function probeLater(): void {
    if (believers() < 2) return;
    probing = true;
    queue.in(probeMs, () => {
      probing = false;
      checkActing();
    });
  }

  function mayHaveBeenAsked(node: SimNode): boolean {
    return node.ranMs() <= (excusedUntilMs.get(node) ?? -1) && node.state() === 'running';
  }

  function checkHandOver(from: SimNode, to: PeerId): void {
    const heir = nodes().find((node) => node.id === to);
    if (heir === undefined || rankOf(from, to) <= rankOf(from, from.id)) return;
    const nowMs = queue.nowMs();
    if (nodes().some(mayHaveBeenAsked) || deps.mustLeave(from)) return;
    if (from.maintenance().paused)
      fail('paused-lead', `${from.id} hands over to ${to} while paused`);
    const { holdMs, takeoverCooldownMs } = from.timing;
    const shortest = 1 - clockRateErrorMax * 1.1;
    const lifeMs = nowMs - heir.startedMs();
    // The leader cannot know of a very recent restart, so the previous run counts.
    const steadyMs = lifeMs < unheardMs ? Math.max(lifeMs, heir.lastLifeMs()) : lifeMs;
    if (steadyMs < holdMs * shortest)
      fail('hold', `${from.id} hands over to ${to}, which runs for less than the hold time`);
    if (nowMs - lastHandOverMs < takeoverCooldownMs * shortest)
      fail(
        'cool-down',
        `${from.id} hands over to ${to} ${nowMs - lastHandOverMs} ms after the last`,
      );
    pending = { to, term: from.term() + 1 };
  }

  return {
    onSend: (node, to, message) => {
      if (leaderSpeech.has(message.type)) claim(node, message.term);
      if (candidateSpeech.has(message.type) && !node.certificate.leads)
        fail('no-right-to-lead', `${node.id} asks for votes`);
      checkGrant(node, to, message);
      if (message.type === 'timeout-now') checkHandOver(node, to);
    },
    onPersist: (node, { hardState }) => {
      if (hardState?.vote && node.certificate.votes)
        cast.add(`${node.id}:${hardState.term}:${hardState.vote}`);
    },
    afterStep,
    checkActing,
    onLeader: (node, term, byTransfer) => {
      claim(node, term);
      if (pending?.to !== node.id || pending.term !== term || !byTransfer) return;
      pending = null;
      begun.set(term, queue.nowMs());
    },
    onApplied: (entries) => {
      if (begun.size === 0) return;
      for (const { kind, term } of entries) {
        const atMs = kind === 'empty' ? begun.get(term) : undefined;
        if (atMs === undefined) continue;
        begun.delete(term);
        handOvers += 1;
        lastHandOverMs = atMs;
      }
    },
    excuseHandOver: (forMs) => {
      for (const node of nodes()) excusedUntilMs.set(node, node.ranMs() + forMs);
    },
    leaderTerms: () => leaders.size,
    handOvers: () => handOvers,
  };
}
