/** Presents a libp2p connection to the silence watch. Its probe is the muxer's own ping. */
import { Socket } from 'node:net';
import type { Connection } from '@libp2p/interface';
import { assert } from '#base/assert.ts';
import type { WatchedConnection } from './silence-watch.ts';

/** What we use of the class behind a connection; checked at run time. */
interface Inside {
  readonly maConn?: { readonly socket?: unknown };
  readonly muxer?: { ping?(): Promise<number> };
}

export function watchedConnectionOf(connection: Connection): WatchedConnection {
  const { maConn, muxer } = connection as Inside;
  const socket = maConn?.socket;
  assert(socket instanceof Socket, 'a connection has a TCP socket');
  assert(typeof muxer?.ping === 'function', "a connection's muxer can ping");
  return {
    peer: connection.remotePeer.toString(),
    socket,
    // Without a timeout: yamux ends a connection on the answer to a ping that was given up.
    probe: () => void muxer.ping?.().catch(() => undefined),
    cut: () => connection.abort(new Error('the connection has gone silent')),
  };
}
