/**
 * Describes the copies of some pins for a listing. The leader keeps no details of resting copies,
 * so it asks their nodes. For a node that does not answer in time it relies on that node's reports.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { ContentEngine, PinStatus } from '../../content/api.ts';
import { within } from '../../system/deadline.ts';
import {
  type CopiesAnswer,
  decodeNodeMessage,
  encodeNodeMessage,
  holdingsAnswerSchema,
} from '../../wire/node-message.ts';
import type { NodeView } from '../plan/observed.ts';
import { completeStatus, type Observed, type ObservedNode } from './observed.ts';

const holdingsTimeoutMs: Ms = 700;

export interface KnownCopiesDeps {
  readonly self: PeerId;
  readonly engine: Pick<ContentEngine, 'pinsOf'>;
  readonly observed: Observed;
  /** The nodes' states. Copies on a node that has stopped reporting can't be relied on. */
  readonly nodes: () => readonly Pick<NodeView, 'peer' | 'state'>[];
  readonly leads: () => boolean;
  readonly nowMs: () => Ms;
  readonly askHoldings: (to: PeerId, body: Uint8Array, timeoutMs: Ms) => Promise<Uint8Array>;
}

type Holdings = ReadonlyMap<CidText, PinStatus>;

/** The node's own states of these pins, or null if it does not answer. */
async function holdingsOf(peer: PeerId, cids: CidText[], deps: KnownCopiesDeps) {
  const ask = async (): Promise<readonly PinStatus[]> => {
    if (peer === deps.self) return within(holdingsTimeoutMs, 'holdings', deps.engine.pinsOf(cids));
    const body = await deps.askHoldings(peer, encodeNodeMessage({ cids }), holdingsTimeoutMs);
    return decodeNodeMessage('holdings answer', holdingsAnswerSchema, body).pins;
  };
  const pins = await ask().catch(() => null);
  return pins && new Map(pins.map((status) => [status.cid, status]));
}

function statusOf(pin: PinRecord, node: ObservedNode, own: Holdings | null): PinStatus | null {
  const listed = node.pins.get(pin.cid);
  const reported = listed?.isAdopted === false ? listed.status : null;
  if (own !== null) {
    const status = own.get(pin.cid) ?? null;
    // A report has the progress of a running fetch, which the node's table lacks.
    const isComplete = status?.state === 'pinned' || reported?.state === 'pinned';
    return isComplete ? status : (reported ?? status);
  }
  const { peers, version, reliesOn } = pin.allocation;
  const isCovered = (node.through ?? version) >= version || reliesOn.includes(node.peerId);
  const isVouchedFor = node.byException && peers.includes(node.peerId) && isCovered;
  return reported ?? (isVouchedFor ? completeStatus(pin) : null);
}

export async function knownCopies(
  pins: readonly PinRecord[],
  deps: KnownCopiesDeps,
): Promise<CopiesAnswer> {
  const states = new Map(deps.nodes().map(({ peer, state }) => [peer, state]));
  const nodes = await Promise.all(
    [...deps.observed.nodes()].map(async (node) => {
      const state = states.get(node.peerId) ?? 'failed';
      const cids = pins.flatMap(({ cid, allocation }) =>
        allocation.peers.includes(node.peerId) || node.pins.has(cid) ? [cid] : [],
      );
      const isAsked = node.byException && state === 'alive' && cids.length > 0;
      return { node, state, own: isAsked ? await holdingsOf(node.peerId, cids, deps) : null };
    }),
  );
  const nowMs = deps.nowMs();
  const copiesOf = (pin: PinRecord) =>
    nodes.flatMap(({ node, state, own }) => {
      const status = statusOf(pin, node, own);
      if (status === null) return [];
      const listed = node.pins.get(pin.cid);
      const isSound = status.state === 'pinned' && (listed?.doubtedSinceMs ?? null) === null;
      const isVerified =
        isSound && (node.through !== null || (listed?.verifiedTerm ?? null) !== null);
      return {
        peerId: node.peerId,
        status: { ...status },
        verified: isVerified && state === 'alive',
        unasked: isSound && !isVerified && state !== 'failed',
        ageMs: Math.max(0, nowMs - node.reportedMs),
      };
    });
  return {
    leads: deps.leads(),
    gathering: [...states.values()].includes('suspect'),
    pins: pins.map((pin) => ({ cid: pin.cid, copies: copiesOf(pin) })),
  };
}
