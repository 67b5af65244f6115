/**
 * Finds the *position* of each holder of a name: the newest state that it has whole. Reports can't
 * tell that while the name is edited, because each state is gone before its report arrives. So the
 * leader asks the holders. An answer stays true, since a holder gives a state up only for a later
 * one, or with the leader's consent (last-states.ts).
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { NameState } from '#cluster/catalog/names/name-lineage.ts';
import type { NameHead } from '#cluster/catalog/names/query-name-heads.ts';
import type { Procedure } from '../machine/runtime.ts';
import { isCredibleClaim } from '../plan/copy-state.ts';
import { isStoring } from '../plan/observed.ts';
import type { LeaderContext } from './api.ts';

const holdingsTimeoutMs: Ms = 700;
/** A slow holder skips states, so it is asked for this many of the last ones. */
const statesMax = 32;

export interface Position extends NameState {
  readonly peer: PeerId;
}

export interface NamePositions {
  /** Asks the holders of these names. One that does not answer keeps its position. */
  refresh(heads: readonly NameHead[]): Procedure;
  /** The known positions of the name's holders among `peers`. */
  of(head: NameHead, peers: ReadonlySet<PeerId>): Position[];
}

interface Watched {
  /** Newest first. */
  states: readonly NameState[];
  readonly positions: Map<PeerId, Position>;
}

/** Tells a name's newest states from those that a move has left. One can't stand for the other. */
export const lineOf = ({ name, isLeft, states }: NameHead): string =>
  isLeft ? `${name}:${states[0].version}` : name;

/** The storing members that are connected and reporting, and whose store works. */
export function crediblePeersOf(context: LeaderContext): Set<PeerId> {
  const disconnected = context.disconnected();
  const credible = [...context.cluster().nodes.values()].filter(
    ({ peer, role, claim }) =>
      isStoring(role) && isCredibleClaim(claim) && !disconnected.includes(peer),
  );
  return new Set(credible.map(({ peer }) => peer));
}

/** For one question, which lasts seconds. */
export function createNamePositions(context: LeaderContext): NamePositions {
  const { runtime, observed, limits } = context;
  const watched = new Map<string, Watched>();

  function watch(head: NameHead): void {
    const { states } = head;
    const known: Watched = watched.get(lineOf(head)) ?? { states: [], positions: new Map() };
    const byVersion = new Map<LogIndex, NameState>();
    for (const state of [...states, ...known.states]) byVersion.set(state.version, state);
    const all = [...byVersion.values()].sort((a, b) => b.version - a.version);
    known.states = all.slice(0, statesMax);
    watched.set(lineOf(head), known);
  }

  function* ask(peer: PeerId, heads: readonly NameHead[]): Procedure {
    const own = heads
      .filter(({ pin }) => pin.allocation.peers.includes(peer))
      .flatMap((head) => watched.get(lineOf(head)) ?? []);
    const cids = own.flatMap(({ states }) => states.map(({ cid }) => cid));
    const whole = new Set<CidText>();
    for (let at = 0; at < cids.length; at += limits.page) {
      const page = { to: peer, cids: cids.slice(at, at + limits.page) };
      const copies = yield* runtime.call('holdings', { ...page, timeoutMs: holdingsTimeoutMs });
      for (const { cid, state } of copies) if (state === 'pinned') whole.add(cid);
    }
    for (const { states, positions } of own) {
      const newest = states.find(({ cid }) => whole.has(cid));
      if (newest === undefined) positions.delete(peer);
      else positions.set(peer, { ...newest, peer });
    }
  }

  const isDoubted = ({ peer, cid }: Position): boolean =>
    observed.node(peer)?.checks.get(cid)?.type === 'doubted';

  return {
    *refresh(heads) {
      if (heads.length === 0) return;
      for (const head of heads) watch(head);
      yield* runtime.all([...crediblePeersOf(context)].map((peer) => ask(peer, heads)));
    },
    of: (head, peers) =>
      head.pin.allocation.peers
        .flatMap((peer) => watched.get(lineOf(head))?.positions.get(peer) ?? [])
        .filter((position) => peers.has(position.peer) && !isDoubted(position)),
  };
}
