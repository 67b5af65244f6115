/** Asks the other nodes whether their ipfs-cluster peers have some pins, or have seen them go. */
import type { CidText, Ms } from '#base/brand.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import {
  type PinsetHasAnswer,
  pinsetHasAnswerSchema,
  pinsetHasSchema,
  type RecordedPin,
} from '#base/wire/fleet/federation-message.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Node } from '#cluster/node/node.ts';

const request = 'pinset-has';
const askMsMax: Ms = 10_000;

export interface PeerPinsetsDeps {
  readonly node: () => Pick<Node, 'self' | 'peers' | 'mesh' | 'directory'> | null;
  readonly record: () => FederationRecord | null;
  readonly answer: (
    cids: readonly string[],
    pins: readonly RecordedPin[],
  ) => Promise<PinsetHasAnswer>;
}

export interface PeerAnswers {
  /** The pins that no answering peer has. None, unless most peers answer, the own one counted. */
  readonly lacking: ReadonlySet<CidText>;
  /** Like `lacking`, for any number of answers, if only unlinked members' peers are silent. */
  readonly lackingInReach: ReadonlySet<CidText>;
  /** The pins whose entry an answering peer has listed before. */
  readonly unpinned: ReadonlySet<CidText>;
}

/** The other peers: how many there are, and how many of them are on linked members. */
export interface PeerCounts {
  readonly others: number;
  readonly linked: number;
}

export const noAnswers: PeerAnswers = {
  lacking: new Set(),
  lackingInReach: new Set(),
  unpinned: new Set(),
};

export function peerAnswersOf(
  pins: readonly RecordedPin[],
  answers: readonly PinsetHasAnswer[],
  { others, linked }: PeerCounts,
): PeerAnswers {
  const isMajority = 2 * (answers.length + 1) > others + 1;
  const listed = new Set(answers.flatMap(({ cids }) => cids));
  const lacking = pins
    .filter(({ spellings }) => !spellings.some((cid) => listed.has(cid)))
    .map(({ cid }) => cid);
  return {
    lacking: new Set(isMajority ? lacking : []),
    lackingInReach: new Set(isMajority || answers.length >= linked ? lacking : []),
    unpinned: new Set(answers.flatMap(({ listedBefore = [] }) => listedBefore)),
  };
}

export function createPeerPinsets(deps: PeerPinsetsDeps) {
  return {
    serve: (): void =>
      void deps.node()?.peers.serve(request, 'member', async (_from, body) => {
        const { cids, pins = [] } = decodeNodeMessage(request, pinsetHasSchema, body);
        return encodeNodeMessage(await deps.answer(cids, pins));
      }),
    ask: async (pins: readonly RecordedPin[]): Promise<PeerAnswers> => {
      const node = deps.node();
      if (node === null) return noAnswers;
      const others = (deps.record()?.peers ?? []).filter(
        (peer) =>
          peer.kind === 'ipfs_cluster_service' &&
          peer.node !== node.self &&
          node.directory.isMember(peer.node),
      );
      const body = encodeNodeMessage({ cids: pins.flatMap(({ spellings }) => spellings), pins });
      const asked = others.map(async (peer) => {
        const answer = await node.mesh.request(peer.node, request, body, { timeoutMs: askMsMax });
        return decodeNodeMessage(request, pinsetHasAnswerSchema, answer);
      });
      const settled = await Promise.allSettled(asked);
      const answers = settled.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
      const links = node.mesh.links().filter(({ connected }) => connected);
      const linked = others.filter((peer) => links.some(({ peerId }) => peerId === peer.node));
      return peerAnswersOf(pins, answers, { others: others.length, linked: linked.length });
    },
  };
}
