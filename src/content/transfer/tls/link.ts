/**
 * One secured connection to a member. Both sides ask and answer on it, so a node that nobody can
 * dial still serves its blocks. A wrong block or a malformed frame ends the connection.
 */
import type { CID } from 'multiformats/cid';
import { blockKey, matchesKey } from '../../formats/cid-text.ts';
import type { TransportDeps, Want } from '../transport.ts';
import { createBlockFeed, type FrameWriter } from './block-feed.ts';
import {
  createFrameReader,
  decodeEntries,
  decodeEntry,
  decodeNumbered,
  encodeEntries,
  encodeFrame,
  encodeNumber,
  type Frame,
  frameTypes,
  wantKinds,
} from './frames.ts';
import type { Secured } from './handshake.ts';
import { createLinkRequests, type LinkRequests } from './link-requests.ts';

/** No further block is read while this much waits to be sent. */
const fullBytes = 1024 * 1024;
/** A block is not pushed while this much waits to be sent. The peer fetches it later. */
const pushBacklogBytesMax = 4 * 1024 * 1024;
/** The socket is not read while pushed blocks of this size wait for the disk. */
const pushedBytesMax = 4 * 1024 * 1024;
/** A peer that keeps asking and does not read is dropped at this backlog. */
const backlogBytesMax = 128 * 1024 * 1024;

export interface Link extends Pick<Secured, 'answersRequests'>, Pick<LinkRequests, 'ask'> {
  send(wants: readonly Want[]): void;
  /** Sends a block of an add, unless the peer is behind or waits for others. Never waits. */
  push(add: number, cid: CID, bytes: Uint8Array): void;
  close(): void;
}

export function openLink(
  { socket, peer, answersRequests, takesPushes }: Secured,
  {
    store,
    handlers,
    onRequest,
    onPush,
  }: Pick<TransportDeps, 'store' | 'handlers' | 'onRequest' | 'onPush'>,
): Link {
  const close = (): void => void socket.destroy();
  const writer: FrameWriter = {
    write: (type, parts) => {
      if (socket.writableLength > backlogBytesMax) close();
      if (socket.destroyed) return;
      // The frames of one callback share their TLS records and system calls.
      if (socket.writableCorked === 0) {
        socket.cork();
        process.nextTick(() => socket.uncork());
      }
      for (const part of encodeFrame(type, parts)) if (part.length > 0) socket.write(part);
    },
    isFull: () => socket.destroyed || socket.writableLength >= fullBytes,
  };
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
  socket.on('drain', feed.resume);
  socket.once('end', close);
  socket.once('close', requests.close);
  socket.resume();

  return {
    answersRequests,
    ask: requests.ask,
    send: (wants) => {
      const entries = wants.map(({ cid, kind }) => ({ cid, code: wantKinds.indexOf(kind) }));
      writer.write(frameTypes.wants, [encodeEntries(entries)]);
    },
    push: (add, cid, bytes) => {
      if (!takesPushes || !feed.isIdle() || socket.writableLength >= pushBacklogBytesMax) return;
      writer.write(frameTypes.push, [encodeNumber(add), encodeEntries([{ code: 0, cid }]), bytes]);
    },
    close,
  };
}
