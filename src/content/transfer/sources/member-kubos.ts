/**
 * Fetches blocks from the kubos of other members, and answers their requests. The agents relay each
 * block over their content connections, so the kubos need not reach each other. A request is one
 * byte for how far to look, and the CID. The answer is one byte for found or not, and the block.
 */
import { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { blockKey, matchesKey } from '../../ipld/cid-text.ts';
import type { BlockSource } from '../../stores/block-source.ts';
import type { BlockRequests } from '../transport.ts';

export const reaches = { repo: 0, network: 1 } as const;
type Reach = keyof typeof reaches;

/** How many members are asked at once. Each one that asks the network keeps what it gets. */
const askedMax = { repo: 8, network: 2 };
const answerMsMax = { repo: 10_000, network: 60_000 } satisfies Record<Reach, Ms>;

/** The answer to a member's request. */
export async function answerMember(
  sources: Readonly<Record<Reach, BlockSource>>,
  request: Uint8Array,
  gone: AbortSignal,
): Promise<Uint8Array> {
  const reach = request[0] === reaches.network ? 'network' : 'repo';
  const source = sources[reach];
  const get = (signal: AbortSignal) => source.get(CID.decode(request.subarray(1)), signal);
  const block =
    source.isUsable?.() === false
      ? null
      : await withDeadline(answerMsMax[reach], source.name, get, gone).catch(() => null);
  return block === null ? Uint8Array.of(0) : Buffer.concat([Uint8Array.of(1), block]);
}

export function createMemberKubos(requests: BlockRequests, reach: Reach): BlockSource {
  /** The member that had the last block. It probably has the next one too. */
  let last: string | null = null;

  async function ask(peer: string, cid: CID, signal: AbortSignal): Promise<Uint8Array> {
    const request = Uint8Array.from([reaches[reach], ...cid.bytes]);
    const send = (own: AbortSignal) => requests.ask(peer, request, own);
    const answer = await withDeadline(answerMsMax[reach], peer, send, signal);
    const block = answer.subarray(1);
    // A corrupt block of one member must not hide the intact one of another.
    if (answer[0] !== 1 || !(await matchesKey(blockKey(cid), block)))
      throw new Error(`${peer} lacks ${cid}`);
    last = peer;
    return block;
  }

  return {
    name: reach === 'repo' ? "the members' kubos" : "the IPFS network of the members' kubos",
    isUsable: () => requests.peers().length > 0,
    get: async (cid, signal) => {
      const peers = requests.peers();
      const others = peers.filter((peer) => peer !== last);
      let group = peers.filter((peer) => peer === last);
      for (; group.length + others.length > 0; group = others.splice(0, askedMax[reach])) {
        const over = new AbortController();
        const both = AbortSignal.any([signal, over.signal]);
        const block = await Promise.any(group.map((peer) => ask(peer, cid, both))).catch(
          () => null,
        );
        over.abort();
        if (block !== null) return block;
        signal.throwIfAborted();
      }
      return null;
    },
  };
}
