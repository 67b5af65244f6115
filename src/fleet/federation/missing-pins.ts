/**
 * The part of a shared round (shared-pinset.ts) for the pins that ipfs-cluster had and now lacks.
 * It gathers the facts for adoption/removal-rules.ts, and then removes a pin, holds its removal for
 * the operator, or returns it to be pinned there again.
 */
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { RecordedPin } from '#base/wire/fleet/federation-message.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { removalsAllowed } from '#cluster/replica/unpin-guard.ts';
import {
  type Fate,
  fateOf,
  followsRemoval,
  heldRemoval,
  recordedPinOf,
  removalRowOf,
  sharedPinRemoval,
} from '#replication/adoption/removal-rules.ts';
import { noAnswers, type PeerAnswers } from './peer-pinsets.ts';
import type { Witness } from './witness.ts';

/** A round's removals share one log entry, so the unpin guard accepts all or none. */
const askedMax = 400;
const heldMax = 100_000;

export interface MissingPinsDeps {
  readonly witness: Pick<Witness, 'confirm'>;
  /** The operator runs this node's service. */
  readonly isExternal: boolean;
  readonly wallMs: () => Ms;
  readonly askPeers: (pins: readonly RecordedPin[]) => Promise<PeerAnswers>;
  readonly onRemoved: (pin: PinRecord) => void;
}

export interface MissingRound {
  /** The number of our pins. */
  readonly total: number;
  /** How many formerly listed pins ipfs-cluster may lack, also outside of this round. */
  readonly absent: number;
  /** Asks the service for the pin's entries, because its list may be old or short. */
  readonly isAbsent: (known: SharedPin) => Promise<boolean>;
  /** Returns whether all groups were committed. */
  readonly commit: (groups: readonly (readonly SimpleCommand[])[]) => Promise<boolean>;
}

export function createMissingPins(deps: MissingPinsDeps) {
  const held = new Set<CidText>();

  /** `gone` has the pins that neither the own service nor a peer in reach has. */
  async function askServices(round: MissingRound, missing: readonly SharedPin[]) {
    const asked = missing
      .filter((known) => known.row?.held === undefined && followsRemoval(known, deps.wallMs()))
      .slice(0, askedMax);
    const gone = new Set<SharedPin>();
    const answers = asked.length === 0 ? noAnswers : await deps.askPeers(asked.map(recordedPinOf));
    for (const known of asked)
      if (answers.lackingInReach.has(known.cid) && (await round.isAbsent(known))) gone.add(known);
    return { gone, answers, doubtful: asked.length - gone.size };
  }

  /** Returns false if the guard on many removals has refused them. */
  async function remove(round: MissingRound, unpinned: readonly SharedPin[]): Promise<boolean> {
    try {
      const removals = unpinned.map((known) =>
        sharedPinRemoval(known, round.total, removalRowOf(known)),
      );
      if (await round.commit(removals))
        for (const { pin } of unpinned) deps.onRemoved(present(pin, 'the removed pin'));
      return true;
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'needs-confirmation') throw thrown;
      return false;
    }
  }

  /** Returns the pins to pin there again, and the number of those that wait for other peers. */
  async function settle(round: MissingRound, missing: readonly SharedPin[]) {
    if (missing.length === 0) return { forgotten: [], waiting: 0 };
    const { gone, answers, doubtful } = await askServices(round, missing);
    const wasListedHere = await deps.witness.confirm();
    const byFate = Map.groupBy(missing, (known): Fate => {
      const absence = {
        isEverywhere: gone.has(known) && answers.lacking.has(known.cid),
        isEverywhereInReach: gone.has(known),
        wasListed: answers.unpinned.has(known.cid) || wasListedHere(recordedPinOf(known)),
        isExternal: deps.isExternal,
      };
      return fateOf(known, absence, deps.wallMs());
    });
    const unpinned = byFate.get('remove') ?? [];
    const forgotten = byFate.get('pin-again') ?? [];
    const kept = byFate.get('hold') ?? [];
    const counted = held.size + kept.length + unpinned.length;
    const allowed = removalsAllowed(round.total);
    const unexplained = round.absent - forgotten.length;
    const isMany = Math.max(counted, unexplained - doubtful) > allowed;
    // A service that catches up lacks many pins too. Only a later round can tell.
    const deferred = !isMany && unexplained > allowed ? unpinned.splice(0) : [];
    const refused = isMany || !(await remove(round, unpinned)) ? unpinned : [];
    const unmarked = kept.filter(({ row }) => row?.held === undefined);
    await round.commit([
      ...refused.map((known) => heldRemoval(known, 'unpinned')),
      ...unmarked.map((known) => heldRemoval(known, 'missing')),
    ]);
    for (const { cid } of [...refused, ...kept]) if (held.size < heldMax) held.add(cid);
    return { forgotten, waiting: deferred.length + (byFate.get('wait')?.length ?? 0) };
  }

  return {
    settle,
    /** The number of held removals, as far as the scan has seen them. */
    held: (): number => held.size,
    /** The pin is being compared again, and counts only if it is then still held. */
    uncount: (cid: CidText): void => void held.delete(cid),
    forget: (): void => held.clear(),
  };
}
