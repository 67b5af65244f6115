/**
 * Transfers leadership on request. Every candidate is asked at that moment whether it can lead, and
 * if not, why. The transfer counts as done only when the new leader itself confirms it.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { type Electable, electableSchema } from '#base/wire/fleet/operation-message.ts';
import { obstacleText } from '#base/wording/election-text.ts';
import type { Node } from '#cluster/node/node.ts';
import { unknownMember } from '#cluster/replica/unknown-member.ts';
import type { Candidate, SwitchoverAnswer } from './api.ts';

const askTimeoutMs: Ms = 1000;
const transferTimeoutMs: Ms = 2000;
const verifyMs: Ms = 2000;
const verifyEveryMs: Ms = 5;
/** A target that lags further would block writes for longer than a transfer may take. */
const behindMax = 1024;

export type SwitchoverOutcome = Pick<
  SwitchoverAnswer,
  'moved' | 'from' | 'to' | 'refused' | 'candidates' | 'takesBack'
>;

export interface Switchover {
  run(how: { to: string | null; dryRun: boolean }): Promise<SwitchoverOutcome>;
}

export function createSwitchover(
  node: Pick<Node, 'self' | 'directory' | 'leadership' | 'mesh' | 'replica' | 'peers'>,
): Switchover {
  const { directory, leadership, mesh, replica, self } = node;

  const own = (): Electable => {
    const { cannotLeadReason, term, leader, commitIndex, appliedIndex } = replica.status();
    return { reason: cannotLeadReason, term, leader, behind: commitIndex - appliedIndex };
  };
  node.peers.serve('electable', 'member', () => encodeNodeMessage(own()));

  async function askElectable(peer: PeerId): Promise<Electable> {
    if (peer === self) return own();
    const nothing = new Uint8Array(0);
    const answer = await mesh.request(peer, 'electable', nothing, { timeoutMs: askTimeoutMs });
    return decodeNodeMessage('electable', electableSchema, answer);
  }

  async function reasonOf(peer: PeerId, leader: PeerId): Promise<[string, string] | null> {
    if (!directory.configuration().voters.includes(peer))
      return ['not-a-voter', 'it is a standby and has no vote now'];
    try {
      const { reason, leader: follows, behind } = await askElectable(peer);
      if (reason !== null) return [reason, obstacleText(reason)];
      if (follows !== leader)
        return ['another-leader', `it follows ${follows ? directory.nameOf(follows) : 'nobody'}`];
      if (behind > behindMax) return ['behind', `${behind} entries are not applied there yet`];
      return null;
    } catch (thrown) {
      return ['unreachable', `it could not be asked: ${named(asAgentError(thrown).message)}`];
    }
  }

  async function candidates(): Promise<Candidate[]> {
    const { leader } = leadership.view();
    if (leader === null) throw new AgentError('no-quorum', 'no leader is known; nothing was done');
    const others = directory
      .configuration()
      .members.filter((member) => member.leads && member.peerId !== leader);
    const asked = others.map(async ({ name, peerId, role, rank }): Promise<Candidate> => {
      const why = await reasonOf(peerId, leader);
      const [reason, detail] = why ?? [null, null];
      return { name, peerId, role, rank, electable: why === null, reason, detail };
    });
    const all = await Promise.all(asked);
    return all.sort((a, b) => b.rank - a.rank || (a.peerId < b.peerId ? -1 : 1));
  }

  /** Waits until a new leader confirms that it leads. Returns null on timeout. */
  async function verified(before: PeerId, wanted: PeerId | null): Promise<PeerId | null> {
    const endMs = performance.now() + verifyMs;
    for (;;) {
      const { leader } = leadership.view();
      const done = leader !== null && leader !== before && (wanted === null || leader === wanted);
      // Ask the new leader itself instead of trusting the local view.
      if (done && (await askElectable(leader).catch(() => null))?.leader === leader) return leader;
      if (performance.now() >= endMs) return null;
      await wait(verifyEveryMs);
    }
  }

  /** Why the target can't become leader, as one sentence; null if it can. */
  function refusalOf(to: string | null, leader: PeerId, all: readonly Candidate[]): string | null {
    const summary = all.map(({ name, detail }) => `${name}: ${detail}`).join('; ');
    if (to === null)
      return all.some((one) => one.electable) ? null : `nobody else can lead now (${summary})`;
    const member = directory.byName(to);
    if (member === null) throw unknownMember(to, directory.configuration().members);
    if (member.peerId === leader) return `${to} leads already`;
    if (!member.leads) return `${to} can't become leader: a ${member.role} never leads`;
    const found = all.find((one) => one.name === to);
    return found?.electable ? null : `${to} can't become leader: ${found?.detail}`;
  }

  /** The fit member of the highest rank, if that is above the rank of the new leader. */
  async function outranking(name: string, before: PeerId, all: readonly Candidate[]) {
    const former = directory.certificateOf(before);
    const isFit = (await askElectable(before).catch(() => null))?.reason === null;
    const rivals = [
      ...all.filter(({ electable }) => electable),
      ...(former && isFit ? [former] : []),
    ];
    const [best] = rivals.sort((a, b) => b.rank - a.rank);
    return best && best.rank > (directory.byName(name)?.rank ?? 0) ? { takesBack: best.name } : {};
  }

  /** Replaces the peer ids in a message of the consensus core with member names. */
  function named(text: string): string {
    const { members } = directory.configuration();
    return members.reduce((summary, { peerId, name }) => summary.replaceAll(peerId, name), text);
  }

  return {
    run: async ({ to, dryRun }) => {
      const all = await candidates();
      const before = leadership.view().leader;
      if (before === null) throw new AgentError('no-quorum', 'no leader is known any more');
      const from = directory.nameOf(before);
      const refused = refusalOf(to, before, all);
      const target = all.find((one) => one.electable && (to === null || one.name === to)) ?? null;
      if (refused !== null || dryRun) {
        const would = refused === null ? (target?.name ?? null) : null;
        const back = would === null ? {} : await outranking(would, before, all);
        return { moved: false, from, to: would, refused, candidates: all, ...back };
      }
      const peer = to === null ? null : (target?.peerId ?? null);
      try {
        await replica.transfer(peer, transferTimeoutMs);
      } catch (thrown) {
        const { code, message } = asAgentError(thrown);
        if (code !== 'conflict') throw thrown;
        return { moved: false, from, to: null, refused: named(message), candidates: all };
      }
      const now = await verified(before, peer);
      const leads = now === null ? null : directory.nameOf(now);
      const lost = now === null ? 'the new leader did not confirm that it leads' : null;
      const back = leads === null ? {} : await outranking(leads, before, all);
      return { moved: now !== null, from, to: leads, refused: lost, candidates: all, ...back };
    },
  };
}
