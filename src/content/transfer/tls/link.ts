/**
 * One secured connection to a member. Both sides ask and answer on it, so a node that nobody can
 * dial still serves its blocks. A wrong block or a malformed frame ends the connection.
 */
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';
import { sha256 } from 'multiformats/hashes/sha2';
import type { Ms } from '#base/brand.ts';
import { blockKey, matchesKey, rawCode } from '../../ipld/cid-text.ts';
import type { Throttle } from '../send-limit.ts';
import type { TransportDeps, Want } from '../transport.ts';
import { createBlockFeed } from './block-feed.ts';
import { type BlockPusher, createBlockPusher } from './block-pusher.ts';
import { createFrameWriter } from './frame-writer.ts';
import {
  createFrameReader,
  decodeEntries,
  decodeEntry,
  decodeNumbered,
  encodeEntries,
  type Frame,
  frameTypes,
  wantKinds,
} from './frames.ts';
import { hasFlag, type Secured } from './handshake.ts';
import { createLinkRequests, type LinkRequests } from './link-requests.ts';

/** The socket is not read while pushed blocks of this size wait for the disk. */
const pushedBytesMax = 4 * 1024 * 1024;

const encodeWants = (wants: readonly Want[]): Buffer =>
  encodeEntries(wants.map(({ cid, kind }) => ({ cid, code: wantKinds.indexOf(kind) })));

/** Every release answers this question. No block has a hash of zeros. */
const probeBody = encodeWants([
  { kind: 'have', cid: CID.createV1(rawCode, createDigest(sha256.code, new Uint8Array(32))) },
]);

/** A presence may answer a probe. Any other has followed a want, which counted as a use. */
const isUse = ({ type, body }: Frame): boolean =>
  type !== frameTypes.presences && !(type === frameTypes.wants && body.equals(probeBody));

export interface Link extends Pick<Secured, 'peer' | 'flags'>, Pick<LinkRequests, 'ask'> {
  send(wants: readonly Want[]): void;
  /** Sends a block of an add, unless the peer is behind or waits for other blocks. */
  readonly push: BlockPusher['push'];
  /** Sends a frame about a circuit. */
  signal(type: number, body: Uint8Array): void;
  /** Sends a few bytes that the peer answers. */
  probe(): void;
  /** For how long the link has carried nothing but probes. */
  idleMs(): Ms;
  close(): void;
}

export interface LinkDeps
  extends Pick<TransportDeps, 'store' | 'handlers' | 'onRequest' | 'onSnapshot' | 'onPush'> {
  readonly throttle: Throttle;
  /** Takes a frame about a circuit. Throws if it is malformed. */
  readonly onSignal: (frame: Frame) => void;
}

export function openLink(secured: Secured, deps: LinkDeps): Link {
  const { socket, peer, flags } = secured;
  const { store, handlers, onPush } = deps;
  const close = (): void => void socket.destroy();
  const writer = createFrameWriter(socket, deps.throttle, () => {
    feed.resume();
    pusher.onSent();
    if (writer.backlog() > 0) use();
  });
  const pusher = createBlockPusher(writer);
  const reader = createFrameReader();
  const feed = createBlockFeed(store, writer);
  const requests = createLinkRequests(writer, deps);
  let pushedBytes = 0;
  let usedMs = performance.now();

  function use(): void {
    usedMs = performance.now();
  }

  async function takeBlock(body: Buffer): Promise<void> {
    const { cid, rest } = decodeEntry(body);
    if (await matchesKey(blockKey(cid), rest)) handlers.onBlock(peer, cid, rest);
    else close();
  }

  async function takePush(body: Buffer): Promise<void> {
    const { number: add, rest: entry } = decodeNumbered(body);
    const { cid, rest: bytes } = decodeEntry(entry);
    const key = blockKey(cid);
    pushedBytes += body.length;
    if (pushedBytes > pushedBytesMax) socket.pause();
    if (!(await matchesKey(key, bytes))) return close();
    handlers.onBytes(peer);
    await onPush?.(peer, { add, key, bytes });
    pushedBytes -= body.length;
    if (pushedBytes <= pushedBytesMax) socket.resume();
  }

  function take(frame: Frame): void {
    const { type, body } = frame;
    if (isUse(frame)) use();
    if (type === frameTypes.wants) feed.take(decodeEntries(body));
    else if (type === frameTypes.block) takeBlock(body).catch(close);
    else if (type === frameTypes.push) takePush(body).catch(close);
    else if (type === frameTypes.presences)
      for (const { code, cid } of decodeEntries(body)) handlers.onPresence(peer, cid, code === 1);
    else if (type >= frameTypes.request && type <= frameTypes.cancel) requests.take(frame);
    else if (type >= frameTypes.meet && type <= frameTypes.call) deps.onSignal(frame);
  }

  socket.on('data', (chunk: Buffer) => {
    try {
      for (const frame of reader.push(chunk)) take(frame);
      const unfinished = reader.unfinished();
      if (unfinished !== frameTypes.block && unfinished !== frameTypes.push) return;
      use();
      handlers.onBytes(peer);
    } catch {
      close();
    }
  });
  socket.once('end', close);
  socket.once('close', requests.close);
  socket.resume();

  return {
    peer,
    flags,
    signal: (type, body) => writer.write(type, [body]),
    ask: (...request) => {
      use();
      return requests.ask(...request);
    },
    send: (wants) => {
      use();
      writer.write(frameTypes.wants, [encodeWants(wants)]);
    },
    probe: () => writer.write(frameTypes.wants, [probeBody]),
    idleMs: () => performance.now() - usedMs,
    push: async (...block) => {
      use();
      if (hasFlag(secured, 'takesPushes') && feed.isIdle()) await pusher.push(...block);
    },
    close,
  };
}
