/**
 * Has holders store a DAG on a lease, and waits until enough of them have it whole and synced.
 *
 * Each holder has one request of a name at a time. A holder that is slower than the others skips
 * the states that came meanwhile, and gets their blocks with the newest one. So it delays nobody,
 * and catches up.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { type EditRefusal, editBlocksMax } from '#base/wire/files/edit-message.ts';
import type { Prepare } from '#base/wire/files/edit-protocol.ts';
import type { Outcome } from '#replication/machine/api.ts';
import { attempt, type Procedure } from '#replication/machine/runtime.ts';
import {
  hasFailed,
  hasHoles,
  isContentFailure,
  isFetching,
  isFull,
  isStored,
  isWhole,
  type MissingCopies,
  missingCopiesOf,
} from './answers.ts';
import type { EditContext, Holders } from './api.ts';
import { createStandInSearch } from './stand-in-search.ts';

const prepareTimeoutMs: Ms = 15_000;
/** A holder that has not answered for this long is no longer counted on, and a spare is asked. */
export const silentMs: Ms = 1500;
/** The silence after which a stand-in is requested. It is longer, as that copies the whole name. */
const standInAfterMs: Ms = 3000;
/** A holder that has stored a state younger than this has nearly caught up; see `isClose`. */
const recentMs: Ms = 5000;
const watchEveryMs: Ms = 100;
/** A request carries at most this much, so that it holds up no heartbeat for long. */
const requestBytesMax = 512 * 1024;
/** A holder fetches the blocks of skipped states beyond this much. */
const skippedBytesMax = 2 * 1024 * 1024;

type Blocks = Prepare['blocks'];

/** A DAG that holders are asked for, with their last answers. */
interface Offer {
  readonly request: Prepare;
  readonly madeMs: Ms;
  readonly answers: Map<PeerId, Outcome<CopyStatus>>;
  readonly onAnswer: () => void;
}

/** The requests of one stream to one holder. */
interface HolderProgress {
  /** The DAG that the holder is working on. */
  storing: CidText | null;
  askedMs: Ms;
  /** What the holder has of a DAG that it is fetching, and when that last grew; otherwise null. */
  fetched: { readonly bytes: number; readonly grownMs: Ms } | null;
  /** The last DAG that the holder has stored, unless it has failed since. */
  whole: { readonly cid: CidText; readonly madeMs: Ms } | null;
  /** The holder is reachable, but its last attempt to store a DAG failed. */
  isFailing: boolean;
  next: Offer | null;
  /** The blocks that the holder has not been sent, the oldest first. */
  unsent: Blocks;
}

export interface StoredCopies {
  /** The holders that have the DAG, with one of their copies. */
  readonly confirmed: readonly PeerId[];
  readonly copy: CopyStatus;
  /** The confirmed holders whose copy is complete except for the request's holes. */
  readonly withHoles: readonly PeerId[];
  readonly failed: readonly PeerId[];
}

export interface CopyRequest {
  /** Requests of one stream replace each other: the states of a name, or one upload. */
  readonly stream: string;
  readonly request: Prepare;
  readonly holders: Holders;
  /** Called with the missing copies. Return false to stop waiting. */
  readonly keepWaiting: (missing: EditRefusal) => boolean;
}

export interface Replicator {
  replicate(gathering: CopyRequest): Procedure<StoredCopies | MissingCopies>;
  /** The DAGs of the stream that some holder is still storing. */
  inUse(stream: string): Set<CidText>;
  /** Whether the holder has stored the last DAG of the stream that it was sent. */
  isInSync(stream: string, peer: PeerId): boolean;
  /** Whether the holder has stored `base`, or a DAG that was offered a moment ago. */
  isClose(stream: string, peer: PeerId, base: CidText): boolean;
  isFailing(stream: string, peer: PeerId): boolean;
  /** Whether a holder is still fetching, and has made progress since `sinceMs`. */
  hasAdvanced(stream: string, sinceMs: Ms): boolean;
  /** Sends no further request of the stream. Returns the holders that have had one. */
  close(stream: string): PeerId[];
}

interface Stream {
  readonly progressOf: Map<PeerId, HolderProgress>;
  readonly inSync: Set<PeerId>;
  isClosed: boolean;
}

const streamsMax = 4096;

/** The number of leading blocks that fit into `bytesMax`. The first block always counts. */
function countWithin(blocks: Blocks, bytesMax: number): number {
  let bytes = 0;
  const beyond = blocks.findIndex((block, at) => {
    bytes += block.bytes.length;
    return at > 0 && (bytes > bytesMax || at >= editBlocksMax);
  });
  return beyond < 0 ? blocks.length : beyond;
}

const newestOf = (blocks: Blocks): Blocks =>
  blocks.slice(blocks.length - countWithin(blocks.toReversed(), skippedBytesMax));

function noteEnd(
  progress: HolderProgress,
  { request, madeMs }: Offer,
  answer: Outcome<CopyStatus>,
): void {
  progress.whole = isWhole(answer) ? { cid: request.cid, madeMs } : null;
  progress.isFailing = !isStored(answer) && (answer.ok || isFull(answer));
}

export function createReplicator(context: EditContext): Replicator {
  const { runtime } = context;
  const streams = new Map<string, Stream>();

  function streamOf(id: string): Stream {
    const stream = streams.get(id) ?? { progressOf: new Map(), inSync: new Set(), isClosed: false };
    // The least recently used comes first.
    streams.delete(id);
    streams.set(id, stream);
    const [oldest = id] = streams.keys();
    if (streams.size > streamsMax) streams.delete(oldest);
    return stream;
  }

  function noteProgress(to: PeerId, progress: HolderProgress, answer: Outcome<CopyStatus>): void {
    if (!answer.ok || !isFetching(answer)) {
      progress.fetched = null;
      return;
    }
    const { bytesDone, lastError } = answer.value;
    // Under the send limit it may wait for other copies. The holder fails it if those stall.
    const isThrottled = lastError === null && context.isSendLimited?.(to) === true;
    if (isThrottled || bytesDone > (progress.fetched?.bytes ?? 0))
      progress.fetched = { bytes: bytesDone, grownMs: runtime.nowMs() };
  }

  function* send(stream: Stream, to: PeerId, progress: HolderProgress, offer: Offer): Procedure {
    const unsent = progress.unsent.splice(0);
    while (!stream.isClosed) {
      progress.askedMs = runtime.nowMs();
      const blocks = unsent.splice(0, countWithin(unsent, requestBytesMax));
      const more = unsent.length > 0;
      const request = { ...offer.request, blocks, ...(more && { more }) };
      const timeoutMs = prepareTimeoutMs;
      const answer = yield* attempt(runtime.call('prepare', { to, request, timeoutMs }));
      if (more && answer.ok) continue;
      offer.answers.set(to, answer);
      noteProgress(to, progress, answer);
      if (!isFetching(answer)) noteEnd(progress, offer, answer);
      if (isWhole(answer)) stream.inSync.add(to);
      else stream.inSync.delete(to);
      offer.onAnswer();
      if (!isFetching(answer)) return;
    }
  }

  function* sendAll(stream: Stream, to: PeerId, progress: HolderProgress): Procedure {
    for (let offer = progress.next; offer !== null && !stream.isClosed; offer = progress.next) {
      progress.next = null;
      progress.storing = offer.request.cid;
      yield* send(stream, to, progress, offer);
    }
    progress.storing = null;
  }

  function ask(stream: Stream, to: PeerId, offer: Offer): void {
    const progress = stream.progressOf.get(to) ?? {
      storing: null,
      askedMs: 0,
      fetched: null,
      whole: null,
      isFailing: false,
      next: null,
      unsent: [],
    };
    stream.progressOf.set(to, progress);
    progress.next = offer;
    progress.unsent = [...newestOf(progress.unsent), ...offer.request.blocks];
    if (progress.storing !== null) return;
    progress.storing = offer.request.cid;
    progress.askedMs = runtime.nowMs();
    runtime.spawn('a holder was not asked for a copy', sendAll(stream, to, progress));
  }

  function* replicate({
    stream: id,
    request,
    holders,
    keepWaiting,
  }: CopyRequest): Procedure<StoredCopies | MissingCopies> {
    const stream = streamOf(id);
    const answered = runtime.signal();
    const offer: Offer = {
      request,
      madeMs: runtime.nowMs(),
      answers: new Map(),
      onAnswer: answered.raise,
    };
    const { answers } = offer;
    const { needed, chosen, uncounted = [], standIns } = holders;
    const silenceMsMax = standIns ? standInAfterMs : silentMs;
    const asked: PeerId[] = [];
    const spares = [...(holders.spares ?? [])];
    /** The stand-ins that have not been asked yet. */
    const granted: PeerId[] = [];
    const search =
      standIns &&
      createStandInSearch(runtime, standIns, (peers) => {
        granted.push(...peers.filter((peer) => !asked.includes(peer)));
        answered.raise();
      });

    function add(peer: PeerId): void {
      asked.push(peer);
      ask(stream, peer, offer);
    }

    function isResponsive(peer: PeerId): boolean {
      const answer = answers.get(peer);
      if (isStored(answer) || hasFailed(answer)) return isStored(answer);
      const silentForMs = runtime.nowMs() - (stream.progressOf.get(peer)?.askedMs ?? 0);
      // A spare would only lengthen the queue of the send limit.
      const isInTime = silentForMs < silenceMsMax || context.isSendLimited?.(peer) === true;
      return context.isReachable(peer) && isInTime;
    }

    /** A holder that has returned needs only what it missed, so it may overtake its stand-in. */
    function askAgain(peer: PeerId): void {
      const progress = stream.progressOf.get(peer);
      const isDue = progress?.storing === null && runtime.nowMs() - progress.askedMs >= silentMs;
      if (isDue && context.isReachable(peer)) ask(stream, peer, offer);
    }

    function seekStandIns(failed: readonly PeerId[], hasCopy: boolean): void {
      for (const peer of failed) askAgain(peer);
      if (!hasCopy && failed.some((peer) => isContentFailure(answers.get(peer)))) return;
      const lacking = asked.filter((peer) => !isResponsive(peer));
      const isLate = lacking.length > 0 && runtime.nowMs() - offer.madeMs >= silentMs;
      if (isLate || asked.length - lacking.length < needed) search?.ask(lacking);
    }

    for (const peer of chosen) add(peer);
    for (const peer of uncounted) ask(stream, peer, offer);
    for (;;) {
      for (const peer of granted.splice(0)) add(peer);
      const confirmed = asked.filter((peer) => isStored(answers.get(peer)));
      const withHoles = confirmed.filter((peer) => hasHoles(answers.get(peer)));
      const failed = asked.filter((peer) => hasFailed(answers.get(peer)));
      const first = answers.get(confirmed[0] ?? '');
      if (first?.ok && confirmed.length >= needed)
        return { confirmed, withHoles, failed, copy: first.value };
      while (asked.filter(isResponsive).length < needed && spares.length > 0)
        add(spares.shift() ?? '');
      if (search) seekStandIns(failed, confirmed.length > 0);
      const missing = missingCopiesOf(context, answers, asked, holders);
      const isWaiting = (peer: PeerId): boolean => isResponsive(peer) && !confirmed.includes(peer);
      const hasTooFewLeft = asked.filter((peer) => !hasFailed(answers.get(peer))).length < needed;
      if (!keepWaiting(missing.refusal)) return { ...missing, isFinal: false };
      const expectsMore = granted.length > 0 || search?.isAsking() === true;
      if (hasTooFewLeft && !asked.some(isWaiting) && !expectsMore) return missing;
      yield* answered.wait(watchEveryMs);
      answered.clear();
    }
  }

  return {
    replicate,
    inUse: (id) =>
      new Set(
        [...(streams.get(id)?.progressOf.values() ?? [])].flatMap(({ storing }) => storing ?? []),
      ),
    isInSync: (id, peer) => streams.get(id)?.inSync.has(peer) ?? false,
    isClose: (id, peer, base) => {
      const whole = streams.get(id)?.progressOf.get(peer)?.whole ?? null;
      return whole !== null && (whole.cid === base || runtime.nowMs() - whole.madeMs < recentMs);
    },
    isFailing: (id, peer) => streams.get(id)?.progressOf.get(peer)?.isFailing ?? false,
    hasAdvanced: (id, sinceMs) =>
      [...(streams.get(id)?.progressOf.values() ?? [])].some(
        ({ fetched }) => fetched !== null && fetched.grownMs > sinceMs,
      ),
    close: (id) => {
      const stream = streams.get(id);
      streams.delete(id);
      if (stream !== undefined) stream.isClosed = true;
      return [...(stream?.progressOf.keys() ?? [])];
    },
  };
}
