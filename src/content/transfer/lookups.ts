/**
 * Finds the providers of a root. A lookup first sends want-have to the holders that the catalog
 * names, or to the connected providers if it names none. If none of them has the root within a
 * second, the lookup widens: it dials and asks all providers. The first positive answer resolves
 * it, and later ones still join the session.
 *
 * The root is unavailable once every provider has answered no or timed out. Lookups stop waiting
 * for a provider that answers nothing, so thousands of dead roots cannot delay live ones.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { MemberFacts } from '../api.ts';
import { type BlockKey, blockKey, cidText } from '../ipld/cid-text.ts';
import type { ProviderLinks } from './provider-links.ts';
import { type Waiters, waitAmong } from './waiters.ts';
import type { WantOutbox } from './want-outbox.ts';

/** Asking this many providers costs less than asking the catalog first. */
const fewSourcesMax = 4;
const widenAfterMs: Ms = 1000;
const silentMsMax: Ms = 3000;
/** Once a provider has the root, the lookup closes at this age even if others are active. */
const lateMsMax: Ms = 15_000;
/** A silent provider is waited for again after this long, since its last answer may be lost. */
const ignoredMsMax: Ms = 30_000;
const lookupsMax = 2000;

interface Lookup {
  readonly cid: CID;
  readonly begunMs: Ms;
  readonly session: FetchSession;
  /** The providers that the lookup asks. */
  scope: 'undecided' | readonly string[] | 'all';
  readonly asked: Set<string>;
  readonly open: Set<string>;
  readonly waiters: Waiters<FetchSession>;
}

/** The providers that have all or part of one DAG. It grows as lookup answers arrive. */
export interface FetchSession {
  readonly peers: Set<string>;
}

export interface Lookups {
  /** `pin` is the root of a pin that has the block. */
  find(cid: CID, signal: AbortSignal, pin: CID): Promise<FetchSession>;
  answer(peer: string, cid: CID, has: boolean): void;
  /** Notes data from a provider. Its answers may still be on their way. */
  heard(peer: string): void;
  /** Asks a provider again on its new connection, because the earlier one may be dead. */
  linked(peer: string): void;
  /** Re-evaluates all lookups, periodically and after a change of a provider's connection. */
  check(): void;
  isEmpty(): boolean;
  drop(peer: string): void;
  stop(reason: unknown): void;
}

export interface LookupDeps {
  readonly monoMs: () => Ms;
  readonly members: Pick<MemberFacts, 'holdersOf'>;
  readonly links: ProviderLinks;
  readonly outbox: WantOutbox;
  /** Whether the block itself is wanted from that provider now: a cancel would end that, too. */
  readonly isFetching: (peer: string, key: BlockKey) => boolean;
}

export function createLookups(deps: LookupDeps): Lookups {
  const { monoMs, links, outbox, isFetching } = deps;
  const lookups = new Map<BlockKey, Lookup>();
  /** Since when a provider owes an answer; absent: it owes none. */
  const owesSinceMs = new Map<string, Ms>();

  function ask(lookup: Lookup, connected: readonly string[]): void {
    const { scope } = lookup;
    if (scope === 'undecided') return;
    for (const peer of connected) {
      if (lookup.asked.has(peer) || (scope !== 'all' && !scope.includes(peer))) continue;
      lookup.asked.add(peer);
      lookup.open.add(peer);
      const owedMs = monoMs() - (owesSinceMs.get(peer) ?? Number.NEGATIVE_INFINITY);
      if (owedMs > ignoredMsMax) owesSinceMs.set(peer, monoMs());
      // A `have` would replace the want for the block, whose answer settles the lookup too.
      if (!isFetching(peer, blockKey(lookup.cid))) outbox.want(peer, lookup.cid, 'have');
    }
  }

  /**
   * Cancels at all asked providers: even one that answered remembers the want and ignores a repeat.
   */
  function close(key: BlockKey, lookup: Lookup): void {
    lookups.delete(key);
    for (const peer of lookup.asked) if (!isFetching(peer, key)) outbox.cancel(peer, lookup.cid);
  }

  const isSilent = (peer: string, nowMs: Ms): boolean => {
    const since = owesSinceMs.get(peer);
    return since !== undefined && nowMs - since > silentMsMax;
  };

  function setScope(lookup: Lookup, scope: readonly string[] | 'all'): void {
    lookup.scope = scope;
    links.connect(scope === 'all' ? undefined : scope);
    ask(lookup, links.connected());
  }

  /** Widens or ends the lookup if there is nothing left to wait for. */
  function settle(key: BlockKey, lookup: Lookup, nowMs: Ms): void {
    const { scope } = lookup;
    const found = lookup.session.peers.size > 0;
    const ageMs = nowMs - lookup.begunMs;
    const isOwed = (): boolean => [...lookup.open].some((peer) => !isSilent(peer, nowMs));
    if (scope !== 'all') {
      const mayAnswer = scope === 'undecided' || isOwed() || links.isDialing(scope);
      if (mayAnswer && ageMs < widenAfterMs) return;
      if (!found) setScope(lookup, 'all');
    }
    if (found ? ageMs <= lateMsMax && isOwed() : isOwed() || links.isDialing()) return;
    close(key, lookup);
    if (found) return;
    const text = `no provider has ${cidText(lookup.cid)}: ${links.describe()}`;
    for (const waiter of lookup.waiters) waiter.reject(new AgentError('unavailable', text));
  }

  function check(): void {
    if (lookups.size === 0) return;
    const nowMs = monoMs();
    const connected = links.connected();
    for (const [key, lookup] of [...lookups]) {
      ask(lookup, connected);
      // A provider that has answered another lookup since still owes an answer to this one.
      for (const peer of lookup.open) if (!owesSinceMs.has(peer)) owesSinceMs.set(peer, nowMs);
      settle(key, lookup, nowMs);
    }
  }

  function answer(peer: string, cid: CID, has: boolean): void {
    owesSinceMs.delete(peer);
    const key = blockKey(cid);
    const lookup = lookups.get(key);
    if (lookup === undefined || !lookup.open.delete(peer)) return;
    if (has) {
      lookup.session.peers.add(peer);
      for (const waiter of lookup.waiters) waiter.resolve(lookup.session);
      lookup.waiters.clear();
    }
    settle(key, lookup, monoMs());
  }

  function heard(peer: string): void {
    if (owesSinceMs.has(peer)) owesSinceMs.set(peer, monoMs());
  }

  function linked(peer: string): void {
    owesSinceMs.delete(peer);
    for (const lookup of lookups.values()) if (lookup.open.has(peer)) lookup.asked.delete(peer);
    check();
  }

  function drop(peer: string): void {
    owesSinceMs.delete(peer);
    for (const lookup of lookups.values()) {
      lookup.open.delete(peer);
      lookup.asked.delete(peer);
      lookup.session.peers.delete(peer);
    }
    check();
  }

  async function askHolders(key: BlockKey, lookup: Lookup, pin: CID): Promise<void> {
    const holders = await deps.members.holdersOf(cidText(pin)).catch(() => []);
    if (lookups.get(key) !== lookup || lookup.scope !== 'undecided') return;
    setScope(lookup, holders.length > 0 ? holders : links.connected());
    settle(key, lookup, monoMs());
  }

  function begin(cid: CID, pin: CID): Lookup {
    if (lookups.size >= lookupsMax)
      throw new AgentError('overloaded', `${lookupsMax} lookups are under way`);
    const lookup: Lookup = {
      cid,
      begunMs: monoMs(),
      session: { peers: new Set() },
      scope: 'undecided',
      asked: new Set(),
      open: new Set(),
      waiters: new Set(),
    };
    lookups.set(blockKey(cid), lookup);
    if (links.sources().length <= fewSourcesMax) setScope(lookup, 'all');
    else void askHolders(blockKey(cid), lookup, pin);
    return lookup;
  }

  async function find(cid: CID, signal: AbortSignal, pin: CID): Promise<FetchSession> {
    signal.throwIfAborted();
    const key = blockKey(cid);
    const lookup = lookups.get(key) ?? begin(cid, pin);
    if (lookup.session.peers.size > 0) return lookup.session;
    const found = waitAmong(lookup.waiters, signal, () => {
      if (lookup.waiters.size === 0 && lookups.get(key) === lookup) close(key, lookup);
    });
    settle(key, lookup, monoMs());
    return found;
  }

  function stop(reason: unknown): void {
    for (const lookup of lookups.values())
      for (const waiter of lookup.waiters) waiter.reject(reason);
    lookups.clear();
  }

  return { isEmpty: () => lookups.size === 0, find, answer, heard, linked, check, drop, stop };
}
