/** Builders for planner tests: nodes, pins and copies with plain defaults. */
import { createPrng } from '#base/prng.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Check, Claim, ListedCopy, NodeView } from '#replication/plan/observed.ts';
import { type PlanInput, planReplication } from '#replication/plan/replication.ts';
import { pinStatus } from '../fake-engine.ts';

export const grace = 600_000;
/** All times in the past are negative. */
export const moment = { nowMs: 0, graceMs: grace };
export const gigabyte = 2 ** 30;

export function node(peer: string, extra: Partial<NodeView> = {}): NodeView {
  return {
    peer,
    name: peer,
    tags: {},
    role: 'worker',
    zone: '',
    state: 'alive',
    claim: { type: 'listing' },
    listed: new Map(),
    checks: new Map(),
    goneForMs: null,
    steadyForMs: 86_400_000,
    returnedAtIndex: 0,
    draining: false,
    flapping: false,
    health: 'healthy',
    bytesStored: 0,
    bytesFree: 10 * gigabyte,
    bytesQueued: 0,
    ...extra,
  };
}

export const nodes = (count: number, extra: Partial<NodeView> = {}): NodeView[] =>
  Array.from({ length: count }, (_, i) => node(`node-${i}`, extra));

export const gone = (peer: string, goneForMs: number): NodeView =>
  node(peer, { state: 'failed', goneForMs });

export function pin(cid: string, peers: string[], extra: Partial<PinRecord> = {}): PinRecord {
  return {
    cid,
    name: cid,
    bytes: 1000,
    blocks: 1,
    min: 2,
    max: 3,
    labels: {},
    expiresAtMs: null,
    version: 5,
    createdIndex: 5,
    createdAtMs: 0,
    allocation: { peers, version: peers.length === 0 ? 0 : 7, reliesOn: [], term: 1, reason: '' },
    ...extra,
  };
}

/** What is known about one copy. */
export interface CopyView {
  readonly peer: string;
  readonly state: CopyStatus['state'];
  readonly stateForMs: number;
  /** How long it has been in doubt; null if it is not. */
  readonly doubtedForMs: number | null;
}

export const copy = (peer: string, extra: Partial<CopyView> = {}): CopyView => ({
  peer,
  state: 'pinned',
  stateForMs: 1000,
  doubtedForMs: null,
  ...extra,
});

/** Everybody reports a verified copy of whatever is allocated to it. */
export const allVerified = (pins: readonly PinRecord[]) => {
  const byCid = new Map(pins.map((one) => [one.cid, one.allocation.peers.map((p) => copy(p))]));
  return (cid: string): CopyView[] => byCid.get(cid) ?? [];
};

/** The nodes, each with a list of its copies of these pins. */
export function withCopies(
  views: readonly NodeView[],
  pins: readonly Pick<PinRecord, 'cid'>[],
  copiesOf: (cid: string) => readonly CopyView[],
): NodeView[] {
  const made = views.map((view) => {
    const silent: Claim = { type: 'none', cause: 'silent', sinceMs: -(view.goneForMs ?? 0) };
    const isSilent = view.state !== 'alive' && view.claim.type !== 'none';
    const evidence = { listed: new Map<string, ListedCopy>(), checks: new Map<string, Check>() };
    return { ...view, ...evidence, claim: isSilent ? silent : view.claim };
  });
  for (const { cid } of pins)
    for (const { peer, state, stateForMs, doubtedForMs } of copiesOf(cid)) {
      const view = made.find((one) => one.peer === peer);
      const status = { ...pinStatus(cid, state), bytesTotal: null };
      view?.listed.set(cid, { status, sinceMs: -stateForMs });
      if (doubtedForMs !== null) view?.checks.set(cid, { type: 'doubted', sinceMs: -doubtedForMs });
    }
  return made;
}

interface Given extends Partial<PlanInput> {
  readonly pins: readonly PinRecord[];
  readonly copiesOf?: (cid: string) => readonly CopyView[];
}

export const inputOf = ({ copiesOf, ...given }: Given) => ({
  ...moment,
  term: 1,
  wallMs: 0,
  repairBytes: Number.MAX_SAFE_INTEGER,
  prng: createPrng(1),
  actionsMax: 1000,
  ...given,
  nodes: withCopies(given.nodes ?? nodes(5), given.pins, copiesOf ?? allVerified(given.pins)),
});

export const planOf = (given: Given) => planReplication(inputOf(given));
