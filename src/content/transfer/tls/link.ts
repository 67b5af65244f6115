/**
 * One secured connection to a member. Both sides ask and answer on it, so a node that nobody can
 * dial still serves its blocks. A wrong block or a malformed frame ends the connection.
 */
import { blockKey, matchesKey } from '../../formats/cid-text.ts';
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

export interface Link extends Pick<Secured, 'peer' | 'flags'>, Pick<LinkRequests, 'ask'> {
  send(wants: readonly Want[]): void;
  /** Sends a block of an add, unless the peer is behind or waits for other blocks. */
  readonly push: BlockPusher['push'];
  /** Sends a frame about a circuit. */
  signal(type: number, body: Uint8Array): void;
  close(): void;
}

export interface LinkDeps
  extends Pick<TransportDeps, 'store' | 'handlers' | 'onRequest' | 'onPush'> {
  readonly throttle: Throttle;
  /** Takes a frame about a circuit. Throws if it is malformed. */
  readonly onSignal: (frame: Frame) => void;
}

export function openLink(secured: Secured, deps: LinkDeps): Link {
  const { socket, peer, flags } = secured;
  const { store, handlers, onRequest, onPush } = deps;
  const close = (): void => void socket.destroy();
  const writer = createFrameWriter(socket, deps.throttle, () => {
    feed.resume();
    pusher.onSent();
  });
  const pusher = createBlockPusher(writer);
  const reader = createFrameReader();
  const feed = createBlockFeed(store, writer);
  const requests = createLinkRequests(writer, onRequest);
  let pushedBytes = 0;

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
      if (unfinished === frameTypes.block || unfinished === frameTypes.push) handlers.onBytes(peer);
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
    ask: requests.ask,
    send: (wants) => {
      const entries = wants.map(({ cid, kind }) => ({ cid, code: wantKinds.indexOf(kind) }));
      writer.write(frameTypes.wants, [encodeEntries(entries)]);
    },
    push: async (...block) => {
      if (hasFlag(secured, 'takesPushes') && feed.isIdle()) await pusher.push(...block);
    },
    close,
  };
}
