/**
 * Pins each last state whose successor no running node has, so that the usual rules copy and
 * protect it (cluster/catalog/names/stranded-states.ts). Such a pin ends only when `min` holders
 * have re-hashed a later state of its own run, the user has removed it, or its name is removed. If
 * the name moves to the state, the pin is that version's.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { NameHead } from '#cluster/catalog/names/query-name-heads.ts';
import type { StrandedPin } from '#cluster/catalog/names/query-stranded.ts';
import {
  pinStranded,
  releaseStranded,
  strandedMax,
} from '#cluster/catalog/names/stranded-states.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { createRounds } from '../machine/rounds.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { isCredibleClaim } from '../plan/copy-state.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions, crediblePeersOf, lineOf } from './name-positions.ts';
import type { NameProofs } from './name-proofs.ts';
import {
  listStranded,
  mayExist,
  type StrandedLists,
  type TracedState,
  traceStates,
} from './stranded-names.ts';

const periodMs: Ms = 1000;
const holdingsTimeoutMs: Ms = 2000;

export interface StrandedPins {
  start(): void;
  /** For the status, as of the last round. */
  lists(): StrandedLists;
}

export function createStrandedPins(context: LeaderContext, proofs: NameProofs): StrandedPins {
  const { runtime, query } = context;
  const rounds = createRounds(runtime, {
    name: 'pin-stranded-states',
    periodMs,
    run: round,
    failureText: 'the stranded states of names were not judged',
  });
  let lists: StrandedLists = {};
  /** The applied index of the last read that found no stranded state. */
  let emptyAt: LogIndex | null = null;

  /** A change that is refused is planned again in the next round. */
  function* commit(commands: SimpleCommand[]): Procedure {
    if (!context.mayAct()) return;
    const outcome = yield* attempt(runtime.call('propose', { type: 'batch', commands }));
    if (!outcome.ok && outcome.error.code !== 'not-leader') throw outcome.error;
  }

  function mayBeHeld({ pin }: NameHead): boolean {
    const cluster = context.cluster();
    return mayExist(pin, [...cluster.nodes.values()], cluster);
  }

  /** The reported states that have no row yet, and whose successor no holder confirms. */
  function* findUnpinned(): Procedure<TracedState[]> {
    if ([...context.observed.nodes()].every(({ lags = [] }) => lags.length === 0)) return [];
    const nodes = [...context.cluster().nodes.values()];
    const traced = yield* traceStates(
      context,
      nodes.filter(({ claim }) => isCredibleClaim(claim)),
    );
    const doubtful = traced.filter(
      ({ succession }) => !succession.isStranded && !mayBeHeld(succession.head),
    );
    const positions = createNamePositions(context);
    yield* positions.refresh(doubtful.map(({ succession }) => succession.head));
    const credible = crediblePeersOf(context);
    return doubtful.filter(
      ({ succession }) => positions.of(succession.head, credible).length === 0,
    );
  }

  /** Each state takes an entry of its own, whose index is its number in the history. */
  function* pin({ peer, state, succession: { head, origin } }: TracedState): Procedure {
    const { name, cid, index } = state;
    const asked = { to: peer, cids: [cid], timeoutMs: holdingsTimeoutMs };
    const answer = yield* attempt(runtime.call('holdings', asked));
    const copy = answer.ok ? answer.value.find((one) => one.cid === cid) : undefined;
    const [holds] = yield* query('holds.get', { cids: [cid] });
    if (copy?.state !== 'pinned' || holds === undefined) return;
    // Any other pin ends the lease, and somebody else decides about it.
    if (holds.pin !== null && holds.pin.kind !== 'state') return;
    const { min, max, on } = head.pin;
    const size = { bytes: copy.bytesTotal, blocks: copy.blocks };
    const put = pinPut(cid, { name, min, max, on, labels: {}, expiresAtMs: null }, size);
    const stranding = { name, index, lostVersion: head.states[0].version, isOwn: origin === 'own' };
    yield* commit(pinStranded(stranding, holds, put));
  }

  /** Begins the re-hashes that are missing. */
  function* isSucceeded({ state, successors }: StrandedPin): Procedure<boolean> {
    const heads = successors.filter(mayBeHeld);
    const positions = createNamePositions(context);
    yield* positions.refresh(heads);
    const staying = new Set(
      [...crediblePeersOf(context)].filter((one) => !context.isDraining(one)),
    );
    return heads.some((head) => {
      const line = lineOf(head);
      const needed = Math.max(1, head.pin.min);
      const later = positions.of(head, staying).filter((one) => one.version >= state.lostVersion);
      const open = later.filter(({ peer }) => !proofs.isProved(line, peer, state.lostVersion));
      if (later.length >= needed) for (const position of open) proofs.ask(line, position);
      return later.length - open.length >= needed;
    });
  }

  function* releaseIfDue(stranded: StrandedPin): Procedure {
    const { state, holds, origin, isRestored } = stranded;
    const isOver = holds.pin === null || origin === 'removed' || isRestored;
    if ((isOver || (yield* isSucceeded(stranded))) && !context.paused())
      yield* commit(releaseStranded(state, holds));
  }

  function* round(): Procedure<Ms> {
    const readIndex = context.appliedIndex();
    const all = emptyAt === readIndex ? [] : yield* query('names.stranded', {});
    emptyAt = all.length === 0 ? readIndex : null;
    lists = all.length === 0 ? {} : listStranded(all, context.cluster());
    if (!context.mayAct()) return 0;
    for (const traced of (yield* findUnpinned()).slice(0, strandedMax - all.length))
      yield* pin(traced);
    for (const stranded of all) yield* releaseIfDue(stranded);
    return 0;
  }

  return { start: rounds.start, lists: () => lists };
}
