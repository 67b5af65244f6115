/**
 * Passes an upload to another member, piece by piece: to one with room if it does not fit on this
 * node, and to a holder of its previous version if this node would have to fetch all of that.
 */
import { randomUUID } from 'node:crypto';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import {
  type Relay,
  type RelayAnswer,
  type RelayedImport,
  type RelayStep,
  relayBytesMax,
  relayPartsMax,
} from '#base/wire/replication/relay-message.ts';
import type { AddEntry, AddedItem } from '#content/api.ts';
import { checkPaths } from '#content/ipld/entry-path.ts';
import { type StreamPart, sendEntries } from '#content/thread/part-stream.ts';
import { relayIdleMs } from './receiver.ts';

const openTimeoutMs: Ms = 3000;
const stepTimeoutMs: Ms = 30_000;
const receiversMax = 4;
/** A member whose upload has failed gets no other for this long, unless this node is full. */
const shunMs: Ms = 60_000;
/** The room that an upload of unknown size is taken to need. */
const unknownBytes = 16 * 1024 * 1024;

/** The version of a name whose blocks an upload leaves out. */
export interface Base {
  readonly name: string;
  readonly cid: CidText;
}

export interface Elsewhere {
  readonly holders: readonly PeerId[];
  readonly bytes: number;
}

export interface RelayDeps {
  readonly hasRoom: (bytes: number) => Promise<boolean>;
  /** The other members that answer, and that the rule allows to store content. */
  readonly candidates: (on: Rule) => Promise<readonly PeerId[]>;
  /** Where a version is, if it has other holders that answer, and this node is none. */
  readonly findElsewhere: (base: Base, on: Rule) => Promise<Elsewhere | null>;
  readonly hostsOf: (members: readonly PeerId[]) => readonly string[];
  readonly nameOf: (peer: PeerId) => string;
  /** Resolves when the send limit lets this many bytes go to the member. */
  readonly takeSendTurn: (to: PeerId, bytes: number) => Promise<void>;
  readonly ask: (to: PeerId, request: Relay, timeoutMs: Ms) => Promise<RelayAnswer>;
}

export interface WantedRelay {
  readonly bytesTotal: number | null;
  readonly on: Rule;
  /** The nodes that were chosen to hold the content. They are asked first. */
  readonly holders: readonly PeerId[];
  readonly base?: Base | undefined;
  readonly import: RelayedImport;
}

export interface Relayed {
  /** Resolves once the member has the content, synced and on a lease. */
  send(entries: AsyncIterable<AddEntry>, onProgress: (bytes: number) => void): Promise<AddedItem[]>;
  /**
   * Must follow the commit of the pins. The lease may have ended before it, but a copy that is
   * there afterwards stays, because a holder catches up before it drops one.
   */
  confirm(cids: readonly CidText[]): Promise<void>;
  /** Renews the leases before another try of the entry. Throws if a copy is gone. */
  renew(cids: readonly CidText[]): Promise<void>;
  /** Shortens the leases, because no entry will come. */
  release(cids: readonly CidText[]): void;
}

/** Resolves with null if this node should store the upload, or no other takes it. */
export type OpenRelay = (wanted: WantedRelay) => Promise<Relayed | null>;

/** Cuts a part into pieces that fit into a request. */
function* piecesOf(part: StreamPart): Generator<StreamPart> {
  const { bytes } = part;
  if (bytes === null || bytes.length <= relayBytesMax) return yield part;
  for (let at = 0; at < bytes.length; at += relayBytesMax) {
    const end = at + relayBytesMax;
    const path = at === 0 ? part.path : null;
    yield { ...part, path, bytes: bytes.subarray(at, end), last: part.last && end >= bytes.length };
  }
}

async function sendAll(
  entries: AsyncIterable<AddEntry>,
  ask: (step: RelayStep) => Promise<RelayAnswer>,
  onProgress: (bytes: number) => void,
): Promise<AddedItem[]> {
  const parts: StreamPart[] = [];
  let heldBytes = 0;
  let doneBytes = 0;

  async function flush(): Promise<void> {
    heldBytes = 0;
    await ask({ type: 'parts', parts: parts.splice(0) });
    onProgress(doneBytes);
  }

  async function write(part: StreamPart): Promise<void> {
    for (const piece of piecesOf(part)) {
      const { path, link, bytes } = piece;
      const cost = (bytes?.length ?? 0) + (path?.length ?? 0) + (link?.target.length ?? 0);
      const isFull = heldBytes + cost > relayBytesMax || parts.length === relayPartsMax;
      if (isFull && parts.length > 0) await flush();
      parts.push(piece);
      heldBytes += cost;
      doneBytes += bytes?.length ?? 0;
    }
  }

  await sendEntries({ write }, entries);
  await flush();
  for (;;) {
    const { items } = await ask({ type: 'finish' });
    if (items) return items.map(({ given, ...item }) => (given ? { ...item, given } : item));
  }
}

export function createRelay(deps: RelayDeps): OpenRelay {
  const shunnedUntilMs = new Map<PeerId, Ms>();
  const isShunned = (peer: PeerId): boolean => (shunnedUntilMs.get(peer) ?? 0) > performance.now();

  function relayedTo(receiver: PeerId, id: string, how: RelayedImport, why: string): Relayed {
    const name = deps.nameOf(receiver);

    /** Errors about the content are the client's, and pass unchanged. */
    async function ask(step: RelayStep): Promise<RelayAnswer> {
      const parts = step.type === 'parts' ? step.parts : [];
      const partBytes = parts.reduce((sum, { bytes }) => sum + (bytes?.length ?? 0), 0);
      await deps.takeSendTurn(receiver, partBytes);
      try {
        return await deps.ask(receiver, { id, step }, stepTimeoutMs);
      } catch (thrown) {
        const { code, message } = asAgentError(thrown);
        if (['bad-request', 'too-large', 'not-found'].includes(code)) throw thrown;
        shunnedUntilMs.set(receiver, performance.now() + shunMs);
        const text = `this node ${why}, and passing the upload to ${name} has failed: ${message}`;
        throw new AgentError(code === 'disk-full' ? code : 'unavailable', text, { cause: thrown });
      }
    }

    const tell = (step: RelayStep): void => void ask(step).catch(() => undefined);

    return {
      send: async (entries, onProgress) => {
        const alive = setInterval(tell, relayIdleMs / 4, { type: 'parts', parts: [] });
        try {
          // The receiver's refusal of a path would arrive without its fields.
          const checked = how.type === 'files' ? checkPaths(entries) : entries;
          return await sendAll(checked, ask, onProgress);
        } catch (thrown) {
          tell({ type: 'abort' });
          throw thrown;
        } finally {
          clearInterval(alive);
        }
      },
      renew: async (cids) =>
        void (await ask({ type: 'confirm', cids: [...cids], isAwaited: true })),
      release: (cids) => tell({ type: 'confirm', cids: [...cids] }),
      confirm: async (cids) => {
        await ask({ type: 'confirm', cids: [...cids] }).catch((cause: unknown) => {
          const text = `${name} stored the upload for this node, but no longer confirms it`;
          throw new AgentError('outcome-unknown', `${text}; send it again`, { cause });
        });
      },
    };
  }

  async function openAtFirst(
    receivers: readonly PeerId[],
    holders: readonly PeerId[],
    opening: Omit<Extract<RelayStep, { type: 'open' }>, 'copyTo'>,
  ): Promise<Relayed | null> {
    const why = opening.needsBase ? 'lacks the previous version' : 'is full';
    for (const receiver of receivers.slice(0, receiversMax)) {
      const id = randomUUID();
      const copyTo = [...deps.hostsOf(holders.filter((peer) => peer !== receiver))];
      const step = { ...opening, copyTo };
      const [opened] = await Promise.allSettled([deps.ask(receiver, { id, step }, openTimeoutMs)]);
      if (opened.status === 'fulfilled') return relayedTo(receiver, id, opening.import, why);
    }
    return null;
  }

  async function openAtHolder({
    base,
    on,
    bytesTotal,
    import: how,
  }: WantedRelay): Promise<Relayed | null> {
    const found = base === undefined ? null : await deps.findElsewhere(base, on);
    if (found === null) return null;
    const { holders } = found;
    // A holder needs room only for what has changed, which is at least the growth.
    const bytes = Math.max(1, (bytesTotal ?? 0) - found.bytes);
    const receivers = holders.filter((peer) => !isShunned(peer));
    return openAtFirst(receivers, holders, { type: 'open', bytes, import: how, needsBase: true });
  }

  async function openIfFull({
    bytesTotal,
    on,
    holders,
    import: how,
  }: WantedRelay): Promise<Relayed | null> {
    const bytes = Math.max(1, bytesTotal ?? unknownBytes);
    if (await deps.hasRoom(bytes)) return null;
    const receivers = [...new Set([...holders, ...(await deps.candidates(on))])];
    return openAtFirst(receivers, holders, { type: 'open', bytes, import: how });
  }

  return async (wanted) => (await openAtHolder(wanted)) ?? openIfFull(wanted);
}
