/**
 * One long-lived outgoing stream to a peer for one protocol, reopened while a connection exists.
 * Frames wait in a bounded queue until it is open, so a caller may send as soon as the link is
 * reported.
 */

import type { Connection, Stream } from '@libp2p/interface';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import { pacerOf } from './pacer.ts';
import { createStreamWriter } from './stream-writer.ts';

const openTimeoutMs = 5000;
/** Applies from the second failure on, so that a peer that always resets costs little. */
const reopenBackoff: Backoff = { firstMs: 80, maxMs: 2000 };

export interface Channel {
  /** False when the queue is full or there is no connection; the frame is dropped. */
  send(frame: Uint8Array): boolean;
  /** Opens the stream if there is none, unless a failed attempt is being waited out. */
  open(): void;
  /** A connection came: opens the stream now if there is none. */
  connected(): void;
  close(): void;
}

export interface ChannelDeps {
  /** The connection to use now, or null. */
  readonly connection: () => Connection | null;
  /** The stream is negotiated; attach a reader here if the protocol answers on it. */
  readonly onOpen?: (stream: Stream) => void;
  /** The stream is gone, with `dropped` frames that were never written. */
  readonly onClose?: (dropped: number) => void;
}

export function createChannel(
  deps: ChannelDeps,
  options: { protocol: string; bytesQueuedMax: number; isPaced: boolean },
): Channel {
  const writer = createStreamWriter({ bytesQueuedMax: options.bytesQueuedMax });
  let stream: Stream | null = null;
  let opening = false;
  let closed = false;
  let failures = 0;
  let timer: NodeJS.Timeout | null = null;

  function onStreamClosed(gone: Stream): void {
    if (stream !== gone) return;
    stream = null;
    deps.onClose?.(writer.detach());
    scheduleReopen();
  }

  function scheduleReopen(): void {
    if (closed || timer !== null || deps.connection() === null) return;
    failures += 1;
    const waitMs = failures === 1 ? 0 : backoffMs(reopenBackoff, failures - 1);
    timer = setTimeout(() => {
      timer = null;
      refresh();
    }, waitMs);
    timer.unref();
  }

  async function open(connection: Connection): Promise<void> {
    opening = true;
    try {
      const opened = await connection.newStream(options.protocol, {
        signal: AbortSignal.timeout(openTimeoutMs),
      });
      if (closed || opened.status !== 'open') {
        opened.abort(new Error('channel closed while opening'));
        throw new Error('stream closed while opening');
      }
      failures = 0;
      stream = opened;
      opened.addEventListener('close', () => onStreamClosed(opened), { once: true });
      opened.addEventListener('remoteCloseWrite', () => opened.abort(new Error('half closed')));
      deps.onOpen?.(opened);
      if (options.isPaced) writer.paceBy(pacerOf(connection));
      writer.attach(opened);
    } catch {
      // The peer or the connection went away, or it does not speak the protocol: tried again
      // while a connection is there.
      deps.onClose?.(connection.status === 'open' ? 0 : writer.detach());
      scheduleReopen();
    } finally {
      opening = false;
    }
  }

  function refresh(): void {
    if (closed || opening || stream !== null || timer !== null) return;
    const connection = deps.connection();
    if (connection !== null) void open(connection);
  }

  return {
    send(frame) {
      if (closed || (stream === null && deps.connection() === null)) return false;
      refresh();
      return writer.write(frame);
    },
    open: refresh,
    connected() {
      failures = 0;
      if (timer !== null) clearTimeout(timer);
      timer = null;
      refresh();
    },
    close() {
      closed = true;
      if (timer !== null) clearTimeout(timer);
      const last = stream;
      stream = null;
      writer.detach();
      last?.abort(new Error('channel closed'));
    },
  };
}
