/**
 * Has holders store a DAG on a lease, and waits until enough of them have it whole and synced.
 *
 * Each holder has one request of a name at a time. A holder that is slower than the others skips
 * the states that came meanwhile, and gets their blocks with the newest one. So it delays nobody,
 * and catches up.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import { withoutCode } from '../../base/error.ts';
import type { Outcome } from '../../replication/machine/api.ts';
import { attempt, type Procedure } from '../../replication/machine/runtime.ts';
import { editBlocksMax, type Refusal } from '../../wire/edit-message.ts';
import type { Prepare } from '../../wire/edit-protocol.ts';
import type { CopyStatus } from '../../wire/node-message.ts';
import type { EditContext } from './api.ts';
import type { Holders } from './placement.ts';
import { notMade } from './waiting.ts';

const prepareTimeoutMs: Ms = 15_000;
/** A holder that has not answered for this long is no longer counted on, and a spare is asked. */
export const silentMs: Ms = 1500;
const watchEveryMs: Ms = 100;
/** A request carries at most this much, so that it holds up no heartbeat for long. */
const requestBytesMax = 512 * 1024;
/** A holder fetches the blocks of skipped states beyond this much. */
const skippedBytesMax = 2 * 1024 * 1024;

type Blocks = Prepare['blocks'];

/** A DAG that holders are asked for, with their last answers. */
interface Offer {
  readonly request: Prepare;
  readonly answers: Map<PeerId, Outcome<CopyStatus>>;
  readonly onAnswer: () => void;
}

/** The requests of one stream to one holder. */
interface Link {
  /** The DAG that the holder is working on. */
  storing: CidText | null;
  askedMs: Ms;
  /** What the holder has of a DAG that it is fetching, and when that last grew; otherwise null. */
  fetched: { readonly bytes: number; readonly grownMs: Ms } | null;
  next: Offer | null;
  /** The blocks that the holder has not been sent, the oldest first. */
  unsent: Blocks;
}

export interface Gathered {
  /** The holders that have the DAG, with one of their copies. */
  readonly confirmed: readonly PeerId[];
  readonly copy: CopyStatus;
  readonly failed: readonly PeerId[];
}

export interface Shortfall {
  readonly refusal: Refusal;
  /** Waiting would not help: the holders are full, or no node has a block. */
  readonly isFinal: boolean;
}

export interface Gathering {
  /** Requests of one stream replace each other: the states of a name, or one upload. */
  readonly stream: string;
  readonly request: Prepare;
  readonly holders: Holders;
  /** Is told what is missing so far, and returns whether to wait on. */
  readonly goesOn: (shortfall: Refusal) => boolean;
}

export interface Copying {
  gather(gathering: Gathering): Procedure<Gathered | Shortfall>;
  /** The DAGs of the stream that some holder is still storing. */
  inUse(stream: string): Set<CidText>;
  /** Whether the holder has stored the last DAG of the stream that it was sent. */
  isInStep(stream: string, peer: PeerId): boolean;
  /** Whether a holder is still fetching, and has got further since that time. */
  hasAdvanced(stream: string, sinceMs: Ms): boolean;
  /** Sends no further request of the stream. Returns the holders that have had one. */
  close(stream: string): PeerId[];
}

interface Stream {
  readonly links: Map<PeerId, Link>;
  readonly inStep: Set<PeerId>;
  isClosed: boolean;
}

const streamsMax = 4096;

/** How many of the first blocks have at most this many bytes. It is at least one. */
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

const isComing = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer?.ok === true && (answer.value.state === 'queued' || answer.value.state === 'fetching');

const isWhole = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer?.ok === true && answer.value.state === 'pinned';

const hasFailed = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer !== undefined && !isComing(answer) && !isWhole(answer);

function isFull(answer: Outcome<CopyStatus> | undefined): boolean {
  if (answer === undefined) return false;
  return answer.ok
    ? !!answer.value.lastError?.startsWith('disk-full')
    : answer.error.code === 'disk-full';
}

/** Whether the holder would answer the same again: no node has a block, or it refuses the DAG. */
function isLasting(answer: Outcome<CopyStatus> | undefined): boolean {
  if (answer === undefined) return false;
  if (answer.ok) return answer.value.state === 'unavailable' && answer.value.attempts > 1;
  return ['bad-request', 'too-large', 'internal'].includes(answer.error.code);
}

function causeOf(answer: Outcome<CopyStatus> | undefined): string {
  if (answer === undefined) return 'has not answered';
  if (isComing(answer)) return 'is still fetching it';
  const why = answer.ok
    ? withoutCode(answer.value.lastError ?? answer.value.state)
    : answer.error.message;
  return `${isFull(answer) ? 'is full' : 'has failed'} (${why})`;
}

export function createCopying(context: EditContext): Copying {
  const { runtime } = context;
  const streams = new Map<string, Stream>();

  function streamOf(id: string): Stream {
    const stream = streams.get(id) ?? { links: new Map(), inStep: new Set(), isClosed: false };
    // The least recently used comes first.
    streams.delete(id);
    streams.set(id, stream);
    const [oldest = id] = streams.keys();
    if (streams.size > streamsMax) streams.delete(oldest);
    return stream;
  }

  function noteProgress(to: PeerId, link: Link, answer: Outcome<CopyStatus>): void {
    if (!answer.ok || !isComing(answer)) {
      link.fetched = null;
      return;
    }
    const { bytesDone, lastError } = answer.value;
    // Under the send limit it may wait for other copies. The holder fails it if those stand still.
    const isInLine = lastError === null && context.isSendLimited?.(to) === true;
    if (isInLine || bytesDone > (link.fetched?.bytes ?? 0))
      link.fetched = { bytes: bytesDone, grownMs: runtime.nowMs() };
  }

  function* send(stream: Stream, to: PeerId, link: Link, offer: Offer): Procedure {
    const unsent = link.unsent.splice(0);
    while (!stream.isClosed) {
      link.askedMs = runtime.nowMs();
      const blocks = unsent.splice(0, countWithin(unsent, requestBytesMax));
      const more = unsent.length > 0;
      const request = { ...offer.request, blocks, ...(more && { more }) };
      const timeoutMs = prepareTimeoutMs;
      const answer = yield* attempt(runtime.call('prepare', { to, request, timeoutMs }));
      if (more && answer.ok) continue;
      offer.answers.set(to, answer);
      noteProgress(to, link, answer);
      if (isWhole(answer)) stream.inStep.add(to);
      else stream.inStep.delete(to);
      offer.onAnswer();
      if (!isComing(answer)) return;
    }
  }

  function* sendAll(stream: Stream, to: PeerId, link: Link): Procedure {
    for (let offer = link.next; offer !== null && !stream.isClosed; offer = link.next) {
      link.next = null;
      link.storing = offer.request.cid;
      yield* send(stream, to, link, offer);
    }
    link.storing = null;
  }

  function ask(stream: Stream, to: PeerId, offer: Offer): void {
    const link = stream.links.get(to) ?? {
      storing: null,
      askedMs: 0,
      fetched: null,
      next: null,
      unsent: [],
    };
    stream.links.set(to, link);
    link.next = offer;
    link.unsent = [...newestOf(link.unsent), ...offer.request.blocks];
    if (link.storing !== null) return;
    link.storing = offer.request.cid;
    link.askedMs = runtime.nowMs();
    runtime.spawn('a holder was not asked for a copy', sendAll(stream, to, link));
  }

  function shortfallOf({ answers }: Offer, asked: readonly PeerId[], needed: number): Shortfall {
    const lacking = asked.filter((peer) => !isWhole(answers.get(peer)));
    const nameOf = (peer: PeerId): string =>
      context.members().find(({ peerId }) => peerId === peer)?.name ?? peer;
    const causes = lacking.map((peer) => `${nameOf(peer)} ${causeOf(answers.get(peer))}`);
    if (asked.length < needed) causes.push('no further node takes a copy');
    const stored = asked.length - lacking.length;
    const count = `${stored} of the ${needed} copies that it needs are stored`;
    const fullCount = lacking.filter((peer) => isFull(answers.get(peer))).length;
    const hasNoRoom = fullCount > 0 && asked.length - fullCount < needed;
    const isFutile = asked.length > 0 && asked.every((peer) => isLasting(answers.get(peer)));
    return {
      refusal: notMade([count, ...causes].join('; '), hasNoRoom ? 'disk-full' : 'unavailable'),
      isFinal: hasNoRoom || isFutile,
    };
  }

  function* gather({
    stream: id,
    request,
    holders,
    goesOn,
  }: Gathering): Procedure<Gathered | Shortfall> {
    const stream = streamOf(id);
    const answered = runtime.signal();
    const offer: Offer = { request, answers: new Map(), onAnswer: answered.raise };
    const { answers } = offer;
    const { needed } = holders;
    const asked: PeerId[] = [];
    const spares = [...holders.spares];

    function add(peer: PeerId): void {
      asked.push(peer);
      ask(stream, peer, offer);
    }

    function isCountedOn(peer: PeerId): boolean {
      const answer = answers.get(peer);
      if (isWhole(answer) || hasFailed(answer)) return isWhole(answer);
      const silentForMs = runtime.nowMs() - (stream.links.get(peer)?.askedMs ?? 0);
      // A spare would only lengthen the queue of the send limit.
      const isPatient = silentForMs < silentMs || context.isSendLimited?.(peer) === true;
      return context.isReachable(peer) && isPatient;
    }

    for (const peer of [...holders.chosen, ...holders.leaving]) add(peer);
    for (;;) {
      const confirmed = asked.filter((peer) => isWhole(answers.get(peer)));
      const failed = asked.filter((peer) => hasFailed(answers.get(peer)));
      const first = answers.get(confirmed[0] ?? '');
      if (first?.ok && confirmed.length >= needed) return { confirmed, failed, copy: first.value };
      while (asked.filter(isCountedOn).length < needed && spares.length > 0)
        add(spares.shift() ?? '');
      const shortfall = shortfallOf(offer, asked, needed);
      const isWaiting = (peer: PeerId): boolean => isCountedOn(peer) && !confirmed.includes(peer);
      const isHopeless = asked.filter((peer) => !hasFailed(answers.get(peer))).length < needed;
      if (!goesOn(shortfall.refusal)) return { ...shortfall, isFinal: false };
      if (isHopeless && !asked.some(isWaiting)) return shortfall;
      yield* answered.wait(watchEveryMs);
      answered.clear();
    }
  }

  return {
    gather,
    inUse: (id) =>
      new Set([...(streams.get(id)?.links.values() ?? [])].flatMap(({ storing }) => storing ?? [])),
    isInStep: (id, peer) => streams.get(id)?.inStep.has(peer) ?? false,
    hasAdvanced: (id, sinceMs) =>
      [...(streams.get(id)?.links.values() ?? [])].some(
        ({ fetched }) => fetched !== null && fetched.grownMs > sinceMs,
      ),
    close: (id) => {
      const stream = streams.get(id);
      streams.delete(id);
      if (stream !== undefined) stream.isClosed = true;
      return [...(stream?.links.keys() ?? [])];
    },
  };
}
