/**
 * Finds out whether the path to a peer loses large packets, as with a wrong MTU. One lost packet
 * blocks all that follows it on a connection, so the check has connections of its own.
 */
import type { Connection } from '@libp2p/interface';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { probeRequest } from '#base/wire/cluster/node-message.ts';
import type { PathState } from './api.ts';
import { createPeerStreams } from './peer-streams.ts';

/** More than a jumbo frame. */
const largeBytes = 10_000;
const answerMsMax: Ms = 4000;

/** Any answer shows that the request has arrived, even a refusal. */
async function exchangeLarge(connection: Connection): Promise<PathState> {
  const lines = createPeerStreams(
    () => connection,
    () => undefined,
  );
  try {
    await lines.asker.request(probeRequest, new Uint8Array(largeBytes), answerMsMax);
    return 'open';
  } catch (thrown) {
    const { code } = asAgentError(thrown);
    if (code === 'timeout') return 'narrow';
    return code === 'unavailable' ? 'unknown' : 'open';
  } finally {
    lines.close();
    connection.abort(new Error('the check of the path is over'));
  }
}

/** A handshake has only small packets. One before and one after rule out a peer that is gone. */
export async function checkPath(dial: () => Promise<Connection | null>): Promise<PathState> {
  const first = await dial();
  const state = first === null ? 'unknown' : await exchangeLarge(first);
  if (state !== 'narrow') return state;
  const second = await dial();
  second?.abort(new Error('the check of the path is over'));
  return second === null ? 'unknown' : 'narrow';
}
