/**
 * Checks replication's guarantees against the model disks, whenever a machine deletes or asserts
 * something. All times are the simulation's.
 * - No deletion leaves a pin with fewer whole copies than its minimum, unless a fault has spoilt
 *   one after it could have been proved. An acknowledged add keeps its copy until then.
 * - A copy is released only on the copies of nodes that are reporting.
 * - A node vouches only while its store is up, and after two findings of damage only for copies
 *   that it has hashed since.
 * - No answer shows a copy that its node never had, or lost long ago.
 * - A node is not called safe to stop while it has the only whole copy of a pin.
 * - A pin that has long been below its minimum is counted, and a node that has long been unknown is
 *   named as overdue.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { CopiesAnswer, Report } from '#base/wire/cluster/node-message.ts';
import { mayDrop, type PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { atRiskWithout } from '#cluster/prediction/outcome.ts';
import type { Leader, LeaderEvent, LeaderServices, StopImpact } from '#replication/leader/api.ts';
import type { Limits } from '#replication/machine/limits.ts';
import { isStoring } from '#replication/plan/observed.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import type { CommittedPins } from './committed-pins.ts';
import type { BlocksOf, ModelDisk } from './model-disk.ts';
import { graceMs, speedUp } from './settings.ts';
import type { SimDriver } from './sim-driver.ts';

/** A proof and the release that relies on it, without the time of the re-hash. */
const proofMs: Ms = 7500;
/** A pin by CID races with the deletions that follow an earlier removal. */
export const settledMs: Ms = 5000;
const heardMs: Ms = 600;
/** The longest that the news of a lost copy may take. */
const newsMs: Ms = 8000;
/** The leader's counts are this old at most. */
const countedMs: Ms = 3000;

export interface Leading {
  readonly term: number;
  readonly sinceMs: Ms;
  readonly machine: Leader;
  readonly driver: SimDriver<LeaderServices, LeaderEvent>;
  readonly mayAct: () => boolean;
  readonly appliedIndex: () => LogIndex;
}

export interface CopyChecksDeps {
  readonly world: World;
  readonly pins: CommittedPins;
  readonly disks: ReadonlyMap<PeerId, ModelDisk>;
  readonly blocksOf: BlocksOf;
  readonly limits: Limits;
}

export interface CopyChecks {
  onAcknowledged(node: SimNode, cid: CidText, add: { index: LogIndex; begunMs: Ms }): void;
  /** Returns the function that marks the end of the re-hash. */
  onRehash(cid: CidText): () => void;
  /** A shortfall may end here, and another begin before the next check of the counts. */
  onCopied(cid: CidText): void;
  onDrop(node: SimNode, cid: CidText): void;
  onCollect(node: SimNode, blocks: readonly CidText[]): void;
  /** `upTo`: the last copy that it vouches for; null for all. */
  onVouch(node: SimNode, known: { damageMs: Ms; isLinked: boolean; upTo: CidText | null }): void;
  onReport(leader: Leading, from: PeerId, report: Report): void;
  onReleased(leader: Leading, to: PeerId, cids: readonly CidText[]): void;
  onCopies(leader: Leading, answer: CopiesAnswer): void;
  /** Returns the function that checks the answer. */
  onStopAsked(leader: Leading, peer: PeerId): (impact: StopImpact) => void;
  /** To be called often, with the acting leader if there is one. */
  checkCounts(leader: Leading | null): void;
  readonly tally: { drops: number; releases: number; shown: number };
}

/** What one leader has received from one node. */
interface Heard {
  lastMs: Ms;
  /** Since when all its reports have vouched for nothing. */
  unvouchedMs: Ms | null;
}

export const isSafeToStop = ({ peer, held, unproved, soleStates }: StopImpact): boolean =>
  held !== null && atRiskWithout(peer, held).length === 0 && !unproved && !soleStates;

export function createCopyChecks(deps: CopyChecksDeps): CopyChecks {
  const { world, pins, disks, blocksOf, limits } = deps;
  const { queue, fail } = world;
  const added = new Map<string, LogIndex>();
  const longestRehashMs = new Map<CidText, Ms>();
  const heard = new WeakMap<Leading, Map<PeerId, Heard>>();
  const shortSinceMs = new Map<CidText, Ms>();
  const tally = { drops: 0, releases: 0, shown: 0 };

  /** The other nodes that have a whole copy, or had one when it could have been proved. */
  function othersWith(cid: CidText, self: PeerId): PeerId[] {
    const windowMs = proofMs + 2 * (longestRehashMs.get(cid) ?? 0);
    const had = (disk: ModelDisk): boolean =>
      disk.isWhole(cid) || queue.nowMs() - (disk.spoiltMs.get(cid) ?? -Infinity) < windowMs;
    return [...disks].flatMap(([peer, disk]) => (peer !== self && had(disk) ? peer : []));
  }

  /** The copies that must stay elsewhere if this node deletes its own. */
  function neededOf(pin: PinRecord, node: SimNode): number {
    if (pins.ageOf(pin.version) >= settledMs) return pin.min;
    const isAddedHere = (added.get(`${node.id} ${pin.cid}`) ?? 0) >= pin.createdIndex;
    return isAddedHere || pins.ageOf(pin.createdIndex) >= settledMs ? 1 : 0;
  }

  function usableCopiesOf(cid: CidText): number {
    const holds = (node: SimNode): boolean => {
      const disk = disks.get(node.id);
      return node.state() !== 'absent' && disk?.rows.get(cid)?.state === 'pinned' && !disk.isDown;
    };
    return world.nodes.filter(holds).length;
  }

  function checkOverdue(leader: Leading): void {
    const unknown = leader.machine.summary()?.unknown ?? [];
    for (const [peer, { unvouchedMs }] of heard.get(leader) ?? []) {
      const node = world.node(peer);
      if (unvouchedMs === null || !node?.admitted || !isStoring(node.certificate.role)) continue;
      if (queue.nowMs() - unvouchedMs < (1.1 * graceMs) / speedUp + countedMs) continue;
      const isMember = [...pins.all().values()].some((pin) => pin.allocation.peers.includes(peer));
      if (isMember && unknown.some(({ peerId, overdue }) => peerId === peer && !overdue))
        fail('unknown-for-ever', `the copies of ${peer} are unknown beyond the grace time`);
    }
  }

  return {
    tally,
    onAcknowledged: (node, cid, { index, begunMs }) => {
      added.set(`${node.id} ${cid}`, index);
      const isPinned = (pins.all().get(cid)?.createdIndex ?? Infinity) <= index;
      const hasOrHad = (disk: ModelDisk): boolean =>
        disk.isWhole(cid) || (disk.spoiltMs.get(cid) ?? -Infinity) >= begunMs;
      if (isPinned && ![...disks.values()].some(hasOrHad))
        fail('add-without-copy', `${node.id} acknowledges ${cid}, which no node has`);
    },
    onRehash: (cid) => {
      const begunMs = queue.nowMs();
      return () => {
        longestRehashMs.set(cid, Math.max(longestRehashMs.get(cid) ?? 0, queue.nowMs() - begunMs));
      };
    },
    onDrop: (node, cid) => {
      tally.drops += 1;
      const pin = pins.all().get(cid);
      if (pin === undefined || !disks.get(node.id)?.isWhole(cid)) return;
      const others = othersWith(cid, node.id);
      if (others.length < neededOf(pin, node))
        fail('copy-deleted', `${node.id} drops ${cid} of min ${pin.min}; others: [${others}]`);
    },
    onCollect: (node, blocks) => {
      const disk = disks.get(node.id);
      for (const pin of pins.all().values()) {
        const { cid } = pin;
        const isTaken = disk?.hasBlocks(cid) && blocksOf(cid).some((one) => blocks.includes(one));
        // Once a trim or release has relied on other copies, these blocks were not counted on.
        if (!isTaken || mayDrop(pin, node.id) || pins.ageOf(pin.createdIndex) < settledMs) continue;
        if (pin.createdIndex > node.catalog.appliedIndex() || disk?.heldMs.has(cid)) continue;
        if (![...disks.values()].some((other) => other !== disk && other.hasBlocks(cid)))
          fail('blocks-collected', `${node.id} collects the last blocks of ${cid}`);
      }
    },
    onVouch: (node, { damageMs, isLinked, upTo }) => {
      if (!isLinked) fail('vouched-while-down', `${node.id} vouches although its store is down`);
      for (const [cid, { state, hashedMs }] of disks.get(node.id)?.rows ?? [])
        if (state === 'pinned' && hashedMs < damageMs && cid <= (upTo ?? cid))
          fail('vouched-unhashed', `${node.id} has not hashed ${cid} since its last damage`);
    },
    onReport: (leader, from, { more, through, state }) => {
      const nodes = heard.get(leader) ?? new Map<PeerId, Heard>();
      heard.set(leader, nodes);
      const known = nodes.get(from) ?? { lastMs: 0, unvouchedMs: null };
      nodes.set(from, known);
      known.lastMs = queue.nowMs();
      // A re-hash that advances has no deadline.
      const agoMs = state?.type === 'vouching' ? undefined : state?.advancedAgoMs;
      if (agoMs !== undefined) known.unvouchedMs = known.lastMs - agoMs / speedUp;
      if (!more) known.unvouchedMs = through === null ? (known.unvouchedMs ?? known.lastMs) : null;
    },
    onReleased: (leader, to, cids) => {
      if (cids.length > 0 && !leader.mayAct())
        fail('released-without-lease', `${cids} are released by a leader that may not act`);
      for (const cid of cids) {
        tally.releases += 1;
        const pin = pins.all().get(cid);
        if (pin === undefined || pins.ageOf(pin.version) < countedMs) continue;
        if (pins.ageOf(pin.allocation.version) < countedMs / 10) continue;
        const reporting = pin.allocation.peers.filter((peer) => {
          return queue.nowMs() - (heard.get(leader)?.get(peer)?.lastMs ?? -Infinity) < heardMs;
        });
        if (!pin.allocation.peers.includes(to) && reporting.length < pin.min)
          fail('released-on-silent', `${cid} is released on ${to}; reporting: [${reporting}]`);
      }
    },
    onCopies: (leader, answer) => {
      for (const { cid, copies } of answer.pins)
        for (const { peerId, verified, status } of copies) {
          const disk = disks.get(peerId);
          if (verified) tally.shown += 1;
          if (disk?.rows.get(cid)?.state === 'pinned') continue;
          const heldMs = disk?.heldMs.get(cid);
          if (heldMs === undefined && (verified || status.state === 'pinned'))
            fail('copy-never-held', `${peerId} is shown with ${cid}, which it never had`);
          if (verified && leader.mayAct() && queue.nowMs() - (heldMs ?? 0) > newsMs)
            fail('copy-long-lost', `${peerId} is shown with ${cid}, which it lost at ${heldMs}`);
        }
    },
    onStopAsked: (leader, peer) => {
      const index = world.log.history().length;
      return (impact) => {
        const held = impact.held ?? [];
        // Beyond the budget of re-hashes, damage that nobody has found yet stays unseen.
        if (!isSafeToStop(impact) || !leader.mayAct() || held.length > limits.stopProofs) return;
        const own = [...pins.all().values()].filter((pin) => pin.allocation.peers.includes(peer));
        for (const { cid, allocation } of own.length > limits.page ? [] : own) {
          const isOld = allocation.version <= index && pins.ageOf(allocation.version) >= newsMs;
          const isHeld = held.some((one) => one.cid === cid) && disks.get(peer)?.isWhole(cid);
          if (isOld && isHeld && othersWith(cid, peer).length === 0)
            fail('unsafe-stop', `${peer} may stop, but has the only whole copy of ${cid}`);
        }
      };
    },
    onCopied: (cid) => {
      if (usableCopiesOf(cid) >= (pins.all().get(cid)?.min ?? 0)) shortSinceMs.delete(cid);
    },
    checkCounts: (leader) => {
      const nowMs = queue.nowMs();
      let short = 0;
      for (const { cid, min, version } of pins.all().values()) {
        if (usableCopiesOf(cid) >= min) shortSinceMs.delete(cid);
        else if (!shortSinceMs.has(cid)) shortSinceMs.set(cid, nowMs);
        const forMs = Math.min(nowMs - (shortSinceMs.get(cid) ?? nowMs), pins.ageOf(version));
        if (forMs >= newsMs + countedMs) short += 1;
      }
      const summary = leader?.machine.summary();
      if (!leader || !summary || nowMs - leader.sinceMs < countedMs) return;
      if (summary.underReplicated + summary.checking < short)
        fail('shortfall-hidden', `${short} pins are short; the leader: ${JSON.stringify(summary)}`);
      checkOverdue(leader);
    },
  };
}
