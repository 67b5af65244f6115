/**
 * Fetches blocks from members. A lookup finds the providers of a root. A fetch then asks one
 * provider at a time, preferring the least loaded, and moves on if that provider lacks the block,
 * disconnects, stops responding or keeps sending what was not asked for. When it has tried all
 * connected providers, it dials the others. One that has gone quiet is asked last.
 *
 * Wants go out in batches within a byte window per provider. The window shrinks on a slow link,
 * because a new want waits behind all outstanding ones. Every want ends with a block, `unavailable`
 * or an abort. It is then cancelled at the provider.
 */

import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { Provider } from '#base/wire/provider.ts';
import type { MemberFacts } from '../api.ts';
import { type BlockKey, blockKey, cidText, impliedBytes, rawCode } from '../ipld/cid-text.ts';
import type { ContentHost } from './content-host.ts';
import { createLookups, type FetchSession, type Lookups } from './lookups.ts';
import {
  createProviderLinks,
  keepLinkedMs,
  type ProviderLinks,
  type ProviderLinksDeps,
} from './provider-links.ts';
import type { HostHandlers } from './transport.ts';
import { type Waiters, waitAmong } from './waiters.ts';
import { createWantOutbox, type WantOutbox } from './want-outbox.ts';
import { createWantQueue } from './want-queue.ts';

const windowBytesMin = 2 * 1024 * 1024;
const windowBytesMax = 16 * 1024 * 1024;
/** A full window must drain to this fraction before more wants are sent. */
const windowLow = 0.6;
/** A block that takes longer than this shrinks the window. */
const promptMs: Ms = 2000;
const peerWantsMax = 256;
const queueMax = 10_000;
export const blockBytesGuess = 1024 * 1024;
const singleBytesMin = 16 * 1024;
const nodeBytesGuess = 64 * 1024;
/** A provider that sends nothing for this long may be frozen, and others get its wants. */
const quietMs: Ms = 1000;
const silentMsMax: Ms = 15_000;
/** A provider that sends bytes, but answers no want within these limits, is given up too. */
const unansweredMsMax: Ms = 100_000;
const unwantedBytesMax = 4 * windowBytesMax;
const tickMs: Ms = 250;

export interface FetchOptions {
  /** The block's size according to its parent. */
  readonly bytesHint: number | null;
  /** True if a reader waits for the block. Reads and replication fetches alternate. */
  readonly isRead: boolean;
  readonly signal: AbortSignal;
  /** Called now and then while the want waits for its turn, and other blocks arrive. */
  readonly onQueued?: (() => void) | undefined;
  /** The nearest parents of the block. */
  readonly above?: readonly CID[] | undefined;
}

export interface BlockExchange {
  setProviders(providers: readonly Provider[]): boolean;
  /**
   * Finds providers of a root; throws `unavailable` when none that can be reached has it. `pin` is
   * the root of the pin, if `cid` is only a part of it.
   */
  lookup(cid: CID, signal: AbortSignal, pin?: CID): Promise<FetchSession>;
  /** A verified block. */
  fetch(session: FetchSession, cid: CID, options: FetchOptions): Promise<Uint8Array>;
  /** Dials those of these providers that are not connected. */
  connect(providers: readonly string[]): void;
  readonly handlers: HostHandlers;
  stop(): void;
}

interface BlockWant {
  readonly cid: CID;
  readonly key: BlockKey;
  readonly bytes: number;
  /** A raw block without a parent, whose size is a guess. */
  readonly isSingle: boolean;
  readonly isRead: boolean;
  readonly session: FetchSession;
  readonly tried: Set<string>;
  readonly waiters: Waiters<Uint8Array>;
  readonly onQueued: FetchOptions['onQueued'];
  peer: string | null;
  askedMs: Ms;
  /** Whether all providers were dialled for it. */
  hasDialled: boolean;
}

interface PeerState {
  readonly wants: Map<BlockKey, BlockWant>;
  bytes: number;
  windowBytes: number;
  receivedMs: Ms;
  answeredMs: Ms;
  /** Blocks that no want waited for, since the last answer. Those of cancelled wants are normal. */
  unwantedBytes: number;
  draining: boolean;
  /** It has sent nothing since it let a want wait for `quietMs`. */
  isQuiet: boolean;
}

export interface ExchangeDeps extends Omit<ProviderLinksDeps, 'onSettled'> {
  readonly host: ContentHost;
  readonly members: Pick<MemberFacts, 'holdersOf' | 'isRunning'>;
}

export function createBlockExchange(
  deps: ExchangeDeps,
): BlockExchange & Pick<ProviderLinks, 'callers'> {
  const { host, members, monoMs } = deps;
  const wants = new Map<BlockKey, BlockWant>();
  const waiting = createWantQueue<BlockWant>();
  const peers = new Map<string, PeerState>();
  const links: ProviderLinks = createProviderLinks({ ...deps, onSettled: settled });
  const outbox: WantOutbox = createWantOutbox({ host, onFailed: dropPeer });
  const isFetching = (peer: string, key: BlockKey): boolean => wants.get(key)?.peer === peer;
  const lookups: Lookups = createLookups({ monoMs, members, links, outbox, isFetching });
  /**
   * The expected size of a single block. It follows a larger block at once, a smaller one slowly.
   */
  let singleBytes = blockBytesGuess;
  let hasReceived = false;
  /** It runs only while blocks are sought. */
  let timer: NodeJS.Timeout | undefined;
  const stopLinking = startLoop('keep-content-links', keepLinkedMs, links.keepLinked);

  function settled(): void {
    lookups.check();
    pump();
  }

  function stateOf(peer: string): PeerState {
    let state = peers.get(peer);
    if (state === undefined) {
      state = {
        wants: new Map(),
        bytes: 0,
        windowBytes: windowBytesMin,
        receivedMs: monoMs(),
        answeredMs: monoMs(),
        unwantedBytes: 0,
        draining: false,
        isQuiet: false,
      };
      peers.set(peer, state);
    }
    return state;
  }

  const isAnswering = (peer: string): boolean => peers.get(peer)?.isQuiet !== true;

  function heard(peer: string): void {
    const state = stateOf(peer);
    state.receivedMs = monoMs();
    state.isQuiet = false;
  }

  /** Starts the provider's time for its next answer. */
  function expectAnswer(state: PeerState): void {
    state.receivedMs = monoMs();
    state.answeredMs = state.receivedMs;
    state.unwantedBytes = 0;
  }

  function finish(want: BlockWant): void {
    wants.delete(want.key);
    waiting.delete(want);
    unassign(want, false);
  }

  /** Takes the want from its provider; `failed` remembers not to ask that one again. */
  function unassign(want: BlockWant, failed: boolean): void {
    if (want.peer === null) return;
    const state = stateOf(want.peer);
    if (state.wants.delete(want.key)) state.bytes -= want.bytes;
    if (state.bytes <= windowLow * state.windowBytes) state.draining = false;
    if (failed) want.tried.add(want.peer);
    outbox.cancel(want.peer, want.cid);
    want.peer = null;
  }

  function retry(want: BlockWant): void {
    unassign(want, true);
    waiting.add(want);
  }

  function fail(want: BlockWant, error: unknown): void {
    finish(want);
    for (const waiter of want.waiters) waiter.reject(error);
  }

  function assign(want: BlockWant, peer: string): void {
    const state = stateOf(peer);
    want.askedMs = monoMs();
    if (state.wants.size === 0) expectAnswer(state);
    state.wants.set(want.key, want);
    state.bytes += want.bytes;
    if (state.bytes >= state.windowBytes || state.wants.size >= peerWantsMax) state.draining = true;
    want.peer = peer;
    waiting.take(want);
    outbox.want(peer, want.cid, 'block');
  }

  /** The least loaded untried provider, one with the DAG before the others; null: all are busy. */
  function choose(want: BlockWant, connected: readonly string[]): string | null | 'none' {
    const untried = connected.filter((peer) => !want.tried.has(peer));
    if (untried.length === 0) return 'none';
    const answering = untried.filter(isAnswering);
    const able = answering.length > 0 ? answering : untried;
    const likely = able.filter((peer) => want.session.peers.has(peer));
    let best: string | null = null;
    for (const peer of likely.length > 0 ? likely : able) {
      const state = stateOf(peer);
      if (state.draining) continue;
      if (best === null || state.bytes < stateOf(best).bytes) best = peer;
    }
    return best;
  }

  /** No connected provider is left to ask for this block. */
  function dialOrFail(want: BlockWant): void {
    if (!want.hasDialled) links.connect();
    want.hasDialled = true;
    if (links.isDialing()) return;
    const text = `no provider has block ${cidText(want.cid)}: ${links.describe()}`;
    fail(want, new AgentError('unavailable', text));
  }

  function pump(): void {
    if (waiting.isEmpty()) return;
    const connected = links.connected();
    for (const want of waiting.interleaved()) {
      const peer = choose(want, connected);
      if (peer === null) continue;
      if (peer === 'none') dialOrFail(want);
      else assign(want, peer);
    }
  }

  function dropPeer(peer: string): void {
    const state = peers.get(peer);
    if (state !== undefined) for (const want of [...state.wants.values()]) retry(want);
    lookups.drop(peer);
    pump();
  }

  /** The provider gets a want back if no other has the block. */
  function passOver(state: PeerState): void {
    state.isQuiet = true;
    const others = links.connected().filter(isAnswering);
    for (const want of [...state.wants.values()]) {
      if (others.every((peer) => want.tried.has(peer))) continue;
      unassign(want, false);
      waiting.add(want);
    }
  }

  function tick(): void {
    const isIdle = wants.size === 0 && lookups.isEmpty();
    const nowMs = monoMs();
    for (const [peer, state] of peers) {
      if (state.wants.size === 0) continue;
      const isStalled =
        nowMs - state.receivedMs > silentMsMax ||
        nowMs - state.answeredMs > unansweredMsMax ||
        state.unwantedBytes > unwantedBytesMax;
      if (isStalled) dropPeer(peer);
      else if (nowMs - state.receivedMs > quietMs) passOver(state);
    }
    if (hasReceived) for (const want of waiting.interleaved()) want.onQueued?.();
    hasReceived = false;
    lookups.check();
    outbox.flush();
    pump();
    if (!isIdle) return;
    clearInterval(timer);
    timer = undefined;
  }

  function startTicks(): void {
    timer ??= setInterval(tick, tickMs).unref();
  }

  async function lookup(cid: CID, signal: AbortSignal, pin = cid): Promise<FetchSession> {
    if (impliedBytes(cid) !== null) return { peers: new Set() };
    startTicks();
    return lookups.find(cid, signal, pin);
  }

  function resizeWindow(state: PeerState, want: BlockWant): void {
    const isPrompt = monoMs() - want.askedMs <= promptMs;
    const bytes = state.windowBytes + (isPrompt ? want.bytes : -want.bytes);
    state.windowBytes = Math.min(windowBytesMax, Math.max(windowBytesMin, bytes));
  }

  const handlers: HostHandlers = {
    onBytes: (from) => {
      heard(from);
      lookups.heard(from);
    },
    onBlock: (from, cid, bytes) => {
      heard(from);
      lookups.answer(from, cid, true);
      const want = wants.get(blockKey(cid));
      if (want === undefined) {
        stateOf(from).unwantedBytes += bytes.length;
        return;
      }
      expectAnswer(stateOf(from));
      hasReceived = true;
      if (want.isSingle) singleBytes = Math.max(bytes.length, singleBytesMin, singleBytes * 0.9);
      // The holders that the lookup found may have only a part of the DAG.
      if (want.session.peers.size > 0) want.session.peers.add(from);
      if (want.peer === from) resizeWindow(stateOf(from), want);
      finish(want);
      for (const waiter of want.waiters) waiter.resolve(bytes);
      pump();
    },
    onPresence: (from, cid, has) => {
      heard(from);
      lookups.answer(from, cid, has);
      const want = wants.get(blockKey(cid));
      if (has || want?.peer !== from) return;
      expectAnswer(stateOf(from));
      retry(want);
      pump();
    },
    onLink: (peer, connected) => {
      if (connected) {
        lookups.linked(peer);
        pump();
      } else {
        outbox.drop(peer);
        dropPeer(peer);
        peers.delete(peer);
      }
    },
    onWantsLost: (peer) => {
      const state = stateOf(peer);
      state.receivedMs = monoMs();
      for (const { cid } of state.wants.values()) {
        outbox.cancel(peer, cid);
        outbox.want(peer, cid, 'block');
      }
      lookups.drop(peer);
    },
    onSilent: (peer) => links.connect([peer]),
  };

  function begin(session: FetchSession, cid: CID, options: FetchOptions): BlockWant {
    const { bytesHint, isRead, onQueued } = options;
    const key = blockKey(cid);
    const guess = cid.code === rawCode ? blockBytesGuess : nodeBytesGuess;
    const bytes = Math.min(
      bytesHint ?? (cid.code === rawCode ? Math.ceil(singleBytes) : guess),
      guess,
    );
    const waiters: Waiters<Uint8Array> = new Set();
    const tried = new Set<string>();
    const isSingle = bytesHint === null && cid.code === rawCode;
    const want = {
      cid,
      key,
      bytes,
      isSingle,
      isRead,
      session,
      tried,
      waiters,
      onQueued,
      peer: null,
      askedMs: 0,
      hasDialled: false,
    };
    wants.set(key, want);
    startTicks();
    waiting.add(want);
    return want;
  }

  function fetch(session: FetchSession, cid: CID, options: FetchOptions): Promise<Uint8Array> {
    const { signal } = options;
    const implied = impliedBytes(cid);
    if (implied !== null) return Promise.resolve(implied);
    if (wants.size >= queueMax)
      return Promise.reject(new AgentError('overloaded', `${queueMax} blocks are being fetched`));
    const want = wants.get(blockKey(cid)) ?? begin(session, cid, options);
    if (options.isRead) waiting.hurry(want);
    const block = waitAmong(want.waiters, signal, () => {
      if (want.waiters.size === 0) finish(want);
      pump();
    });
    pump();
    return block;
  }

  return {
    setProviders: (providers) => links.set(providers),
    lookup,
    fetch,
    connect: links.connect,
    callers: links.callers,
    handlers,
    stop: () => {
      clearInterval(timer);
      stopLinking();
      const stopped = new AgentError('stopped', 'content is stopping');
      for (const want of [...wants.values()]) fail(want, stopped);
      lookups.stop(stopped);
    },
  };
}

/** Nobody has this block, but the source of the DAG's other blocks still answers. */
export class MissingBlockError extends AgentError {
  constructor(message: string) {
    super('unavailable', message);
  }
}
