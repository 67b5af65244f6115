/**
 * Takes ipfs-cluster's entries into the catalog, by the rules of adoption/intake.ts. A list's new
 * entries are all taken in before anything is written to the service, so they never wait for the
 * mirror's scan or its changes. The mirror's own new entries get their rows in the round that made
 * them, because only the unpin of a pin with a row can be followed.
 */
import type { CidText, Ms, Term } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { takeOver } from '#base/wire/replication/adoption-rows.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import { type Intake, type IntakeContext, intakeOf } from '#replication/adoption/intake.ts';
import { type TheirPin, writtenAtMsOf } from '#replication/adoption/their-pins.ts';
import type { MirrorChanges, MirrorTarget } from './mirror-changes.ts';
import type { ServicePinset } from './service-pinset.ts';

const pageSize = 1000;
/** An unknown pin of this age was not added just now. A service has brought it along. */
const broughtMsMin: Ms = 3_600_000;

type Groups = readonly (readonly SimpleCommand[])[];

export interface PinsetIntakeDeps {
  readonly change: Pick<MirrorChanges, 'add' | 'addedFor' | 'readPin'>;
  /** This node's service is external or was taken over, so the agents did not found its pinset. */
  readonly isForeign: boolean;
  readonly copiesDefault: Copies;
  /** Returns whether all groups were committed. */
  readonly commit: (to: MirrorTarget, groups: Groups) => Promise<boolean>;
  readonly wallMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** A service, with the list of its pins. */
export interface Listed {
  readonly to: MirrorTarget;
  readonly record: FederationRecord;
  readonly there: ServicePinset;
}

const termOf = ({ node }: MirrorTarget): Term => node.replica.mayAct()?.term ?? 0;

async function knownOf({ node }: MirrorTarget, cids: CidText[]): Promise<readonly SharedPin[]> {
  if (cids.length === 0) return [];
  return (await node.stores.catalog.query('clusterPins.get', { cids })).value;
}

export function createPinsetIntake(deps: PinsetIntakeDeps) {
  const { change } = deps;
  /** The entries that `add` has written since the last `recordAdded`: at most those of a round. */
  const added = new Map<CidText, { readonly entry: TheirPin; readonly term: Term }>();

  /** Begins the intake of some pins, whose commands are then committed together. */
  function begin({ to, record }: Listed) {
    const services = record.peers.filter(
      ({ kind, node }) => kind === 'ipfs_cluster_service' && to.node.directory.isMember(node),
    );
    const context: IntakeContext = {
      nodes: new Map(services.map(({ peerId, node }) => [peerId, node])),
      usual: deps.copiesDefault,
      term: termOf(to),
      nowMs: deps.wallMs(),
    };
    const isOld = (each: TheirPin): boolean => context.nowMs - writtenAtMsOf(each) > broughtMsMin;
    let takesOver = false;
    return {
      intakeOf: (listed: readonly TheirPin[], known: SharedPin): Intake => {
        const intake = intakeOf(listed, known, context, Math.max(...listed.map(change.addedFor)));
        takesOver ||= intake.outcome === 'new' && (deps.isForeign || listed.some(isOld));
        return intake;
      },
      commit: (groups: Groups): Promise<boolean> =>
        deps.commit(to, takesOver ? [[takeOver.put('', {})], ...groups] : groups),
    };
  }

  async function takePage(from: Listed, cids: CidText[], onlyCounts: boolean): Promise<number> {
    const { to, there } = from;
    const batch = begin(from);
    const due = new Map<CidText, Intake>();
    let failed = 0;
    for (const known of await knownOf(to, cids)) {
      const listed = there.entries(known.cid);
      if (listed.length === 0) continue;
      try {
        const intake = batch.intakeOf(listed, known);
        // The scan unpins what was removed here.
        const isDue = intake.outcome !== 'removed-here' && intake.commands.length > 0;
        if (isDue) due.set(known.cid, intake);
        else there.markTaken(known.cid);
      } catch (thrown) {
        failed += 1;
        deps.onFailure(`the pin ${known.cid} was not taken in from ipfs-cluster`, thrown);
      }
    }
    const intakes = [...due.values()];
    if (onlyCounts || !(await batch.commit(intakes.map(({ commands }) => commands))))
      return failed + intakes.filter(({ outcome }) => ['new', 'changed'].includes(outcome)).length;
    for (const cid of due.keys()) there.markTaken(cid);
    return failed;
  }

  /** Returns how many pins are new or changed in the list, and still not so here. */
  async function takeIn(from: Listed, onlyCounts: boolean): Promise<number> {
    let left = 0;
    let cids = from.there.untaken(null, pageSize);
    while (cids.length > 0) {
      left += await takePage(from, cids, onlyCounts);
      cids = from.there.untaken(cids.at(-1) ?? null, pageSize);
    }
    return left;
  }

  /** Adds a pin there. Reading the entry back is a sighting, so its unpin can be followed. */
  async function add(to: MirrorTarget, cid: CidText): Promise<void> {
    const term = termOf(to);
    const entry = await change.add(to, cid);
    if (entry === null) return;
    added.set(cid, { entry, term });
    await change.readPin(to, cid);
  }

  /** Commits the rows of the entries that `add` has written. Another leader may have undone one. */
  async function recordAdded(from: Listed): Promise<void> {
    const own = new Map([...added].filter(([, { term }]) => term === termOf(from.to)));
    added.clear();
    const batch = begin(from);
    const groups = (await knownOf(from.to, [...own.keys()])).map((known) => {
      const entry = own.get(known.cid)?.entry;
      return entry && known.pin ? batch.intakeOf([entry], known).commands : [];
    });
    await batch.commit(groups);
  }

  return { begin, takeIn, add, recordAdded };
}
