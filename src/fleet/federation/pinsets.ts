/**
 * Serves, page by page, the pins that the leader's service allocates to each ipfs-cluster peer. A
 * pinset is served only if it was read completely, and only while it is fresh.
 */
import type { Ms } from '#base/brand.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import {
  type PinsetAnswer,
  type PinsetRequest,
  pinsetAnswerSchema,
  pinsetPageMax,
  pinsetSchema,
} from '#base/wire/fleet/federation-message.ts';
import type { Node } from '#cluster/node/node.ts';
import type { ServicePinset } from './service-pinset.ts';

export type Pinset = Pick<ServicePinset, 'cids'> & {
  /** A follower has found other pins, so the service should be listed again soon. */
  doubt(): void;
};

const freshMs: Ms = 30_000;
const askMsMax: Ms = 3000;
const pagesMax = 1000;

export interface PinsetsDeps {
  readonly node: () => Pick<Node, 'self' | 'replica' | 'leadership' | 'mesh' | 'peers'> | null;
}

const unknown: PinsetAnswer = { known: false, cids: [], next: null };

export function createPinsets(deps: PinsetsDeps) {
  let held: { readonly pinset: Pinset; readonly atMs: Ms } | null = null;

  function answer({ peerId, after, isDoubted }: PinsetRequest): PinsetAnswer {
    const acting = deps.node()?.replica.mayAct() ?? null;
    if (acting === null || held === null || performance.now() - held.atMs > freshMs) return unknown;
    if (isDoubted) held.pinset.doubt();
    const cids = held.pinset.cids(after, pinsetPageMax + 1, peerId);
    const page = cids.slice(0, pinsetPageMax);
    return {
      known: true,
      cids: page,
      next: cids.length > page.length ? (page.at(-1) ?? null) : null,
    };
  }

  /** All pins that the leader's service allocates to this peer; null if that is unknown now. */
  async function ask(
    peerId: string,
    signal: AbortSignal,
    onPart: () => void,
    isDoubted = false,
  ): Promise<ReadonlySet<string> | null> {
    const node = deps.node();
    const leader = node?.leadership.view().leader ?? null;
    if (node === null || leader === null) return null;
    const wanted = new Set<string>();
    let after: string | null = null;
    for (let page = 0; page < pagesMax; page++) {
      signal.throwIfAborted();
      const request: PinsetRequest = { peerId, after, isDoubted };
      const got = leader === node.self ? answer(request) : await fromLeader(node, leader, request);
      if (!got.known) return null;
      onPart();
      for (const cid of got.cids) wanted.add(cid);
      if (got.next === null) return wanted;
      after = got.next;
    }
    return null;
  }

  async function fromLeader(
    node: Pick<Node, 'mesh'>,
    leader: string,
    request: PinsetRequest,
  ): Promise<PinsetAnswer> {
    const body = encodeNodeMessage(request);
    const answered = await node.mesh.request(leader, 'pinset', body, { timeoutMs: askMsMax });
    return decodeNodeMessage('pinset answer', pinsetAnswerSchema, answered);
  }

  return {
    ask,
    /** Serves the complete pinset of this node's service from now on. */
    hold: (pinset: Pinset): void => {
      held = { pinset, atMs: performance.now() };
    },
    serve: (): void => {
      deps.node()?.peers.serve('pinset', 'member', (_from, body) => {
        return encodeNodeMessage(answer(decodeNodeMessage('pinset', pinsetSchema, body)));
      });
    },
  };
}
