/** Asks the other nodes whether their ipfs-cluster peers have some pins, or have seen them go. */
import type { CidText, Ms } from '../../base/brand.ts';
import type { FederationRecord } from '../../catalog/query-federation.ts';
import type { Node } from '../../node/node.ts';
import {
  type PinsetHasAnswer,
  pinsetHasAnswerSchema,
  pinsetHasSchema,
  type RecordedPin,
} from '../../wire/federation-message.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../../wire/node-message.ts';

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
  /** The pins whose entry an answering peer has listed before. */
  readonly unpinned: ReadonlySet<CidText>;
}

/** `others` is the number of peers that were asked. */
export function peerAnswersOf(
  pins: readonly RecordedPin[],
  answers: readonly PinsetHasAnswer[],
  others: number,
): PeerAnswers {
  const isMajority = 2 * (answers.length + 1) > others + 1;
  const listed = new Set(answers.flatMap(({ cids }) => cids));
  const lacking = pins.filter(
    ({ spellings }) => isMajority && !spellings.some((cid) => listed.has(cid)),
  );
  return {
    lacking: new Set(lacking.map(({ cid }) => cid)),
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
      if (node === null) return { lacking: new Set(), unpinned: new Set() };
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
      return peerAnswersOf(pins, answers, others.length);
    },
  };
}
