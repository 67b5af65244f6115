/**
 * Finds the allocated copies that do not count, although their nodes do. Reports tell that for most
 * pins. The holders are asked about pins that are too new for a report, and about busy names.
 */
import type { CidText, PeerId } from '#base/brand.ts';
import type { GapsAnswer } from '#base/wire/cluster/node-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { createPinChanges } from '../machine/pin-changes.ts';
import type { Procedure } from '../machine/runtime.ts';
import { copyStateOf, defaultStateOf, isVerified } from '../plan/copy-state.ts';
import type { NodeView } from '../plan/observed.ts';
import type { LeaderContext } from './api.ts';
import { knownCopies } from './known-copies.ts';
import { createNamePositions, crediblePeersOf } from './name-positions.ts';
import { busyMs } from './stop-names.ts';

const changePagesMax = 10;

/** The pins that some running node has not reported on yet; null if there are too many. */
export function* unreportedPins(
  { query, limits }: LeaderContext,
  nodes: readonly NodeView[],
): Procedure<CidText[] | null> {
  const cids: CidText[] = [];
  const changes = createPinChanges({ query, appliedIndex: () => Infinity });
  for (const { claim } of nodes) if (claim.type === 'vouching') changes.rewind(claim.through);
  for (let pages = 0; pages === 0 || changes.more(); pages++) {
    if (pages === changePagesMax) return null;
    cids.push(...(yield* changes.next(limits.page)));
  }
  return cids;
}

/** The holders of each busy name that are not close to its current state. */
function* nameGaps(context: LeaderContext): Procedure<NonNullable<GapsAnswer['names']>> {
  const busy = { afterIndex: context.appliedIndex(), afterMs: context.wallMs() - busyMs, also: [] };
  const heads = yield* context.query('names.busy', busy);
  const positions = createNamePositions(context);
  yield* positions.refresh(heads);
  const credible = crediblePeersOf(context);
  return heads.map((head) => {
    const close = positions.of(head, credible).map(({ peer }) => peer);
    const lags = (peer: PeerId): boolean => credible.has(peer) && !close.includes(peer);
    return { name: head.name, peers: head.pin.allocation.peers.filter(lags) };
  });
}

function doubtfulPins(context: LeaderContext): CidText[] {
  return [...context.observed.nodes()].flatMap(({ listed, checks }) => [
    ...[...listed].flatMap(([cid, { status }]) => (status.state === 'pinned' ? [] : cid)),
    ...[...checks].flatMap(([cid, { type }]) => (type === 'doubted' ? cid : [])),
  ]);
}

export function* knownGaps(context: LeaderContext, after: CidText | null): Procedure<GapsAnswer> {
  const running = [...context.cluster().nodes.values()].filter(({ state }) => state === 'alive');
  const unreported = yield* unreportedPins(context, running);
  const isUnreported = new Set(unreported);
  const later = [...new Set([...doubtfulPins(context), ...isUnreported])]
    .filter((cid) => cid > (after ?? ''))
    .sort();
  const cids = later.slice(0, context.limits.page);
  const asked = yield* knownCopies(context, { cids: cids.filter((cid) => isUnreported.has(cid)) });
  const answers = new Map(asked.pins.map(({ cid, copies }) => [cid, copies]));
  const { pins } = yield* context.query('pins.getMany', { cids });
  const cluster = context.cluster();
  const isGap = (pin: PinRecord, peer: PeerId): boolean => {
    const node = cluster.nodes.get(peer);
    if (node === undefined || !isVerified(defaultStateOf(node.claim, cluster))) return false;
    if (answers.get(pin.cid)?.some((copy) => copy.peerId === peer && copy.verified)) return false;
    return !isVerified(copyStateOf(pin, node, cluster));
  };
  const gaps = pins
    .filter((pin) => pin !== null)
    .map((pin) => ({ cid: pin.cid, peers: pin.allocation.peers.filter((one) => isGap(pin, one)) }))
    .filter(({ peers }) => peers.length > 0);
  return {
    pins: gaps,
    next: later.length > cids.length ? (cids.at(-1) ?? null) : null,
    ...(after === null && { names: yield* nameGaps(context) }),
    ...(unreported === null && { isPartial: true }),
  };
}
