/**
 * yamux, patched to send a window update only when half of a stream's window is used. yamux 8
 * otherwise answers every data frame, so each heartbeat and each gossiped record would cost an
 * encrypted packet back. The sender cannot stall, since it still has the other half.
 */
import { type YamuxMuxerInit, yamux } from '@chainsafe/libp2p-yamux';
import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface';
import { assert } from '#base/assert.ts';
import { dropUnheardEvents, type Emitter } from './pnet/unheard-events.ts';

/** The internals of yamux that this depends on. Without them every test of the mesh fails. */
interface Windowed extends Emitter {
  readonly state: number;
  readonly recvWindow: number;
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}
type Muxer = StreamMuxer & { _newStream?: (...args: unknown[]) => Windowed };

/** In the other states an update opens, accepts or pauses the stream. */
const states = { synSent: 1, established: 3 };

function updateLazily(stream: Windowed): Windowed {
  assert(stream.recvWindowCapacity > 0, 'a new yamux stream has a window');
  const update = stream.sendWindowUpdate.bind(stream);
  stream.sendWindowUpdate = () => {
    const mayWait = stream.state === states.established || stream.state === states.synSent;
    if (!mayWait || stream.recvWindowCapacity * 2 <= stream.recvWindow) update();
  };
  dropUnheardEvents(stream);
  return stream;
}

export function lazyYamux(init: YamuxMuxerInit): () => StreamMuxerFactory {
  return () => {
    const factory: StreamMuxerFactory = yamux(init)();
    const create = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection) => {
      const muxer: Muxer = create(connection);
      const open = muxer._newStream?.bind(muxer);
      assert(open !== undefined, 'yamux makes its streams in _newStream');
      muxer._newStream = (...args) => updateLazily(open(...args));
      return muxer;
    };
    return factory;
  };
}
