/** Opens the target that a user names, with one limit on the rate of all that is sent to it. */
import { resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { AgentError } from '#base/error.ts';
import { expandHome } from '#base/system/home.ts';
import type { Target, Throttle } from './api.ts';
import { createFolderTarget } from './folder.ts';
import type { Env } from './s3-requests.ts';

const pieceBytesMax = 4 * 1024 * 1024;
const piecesPerSecond = 10;

export function createThrottle(
  bytesPerSecond: number,
  clock = { nowMs: (): number => performance.now(), wait: (ms: number): Promise<void> => wait(ms) },
): Throttle {
  const pieceBytes = Math.min(pieceBytesMax, Math.ceil(bytesPerSecond / piecesPerSecond));
  let freeAtMs = 0;
  return async function* throttled(source) {
    for await (const chunk of source)
      for (let at = 0; at < chunk.length; at += pieceBytes) {
        const piece = chunk.subarray(at, at + pieceBytes);
        const nowMs = clock.nowMs();
        const turnMs = Math.max(freeAtMs, nowMs);
        freeAtMs = turnMs + (1000 * piece.length) / bytesPerSecond;
        if (turnMs > nowMs) await clock.wait(turnMs - nowMs);
        yield piece;
      }
  };
}

export async function openTarget(
  text: string,
  env: Env,
  bytesPerSecond = Infinity,
): Promise<Target> {
  const throttle = createThrottle(bytesPerSecond);
  if (text.startsWith('s3://'))
    return (await import('./s3.ts')).createS3Target(text, env, throttle);
  if (text === '' || /^(s3:|[a-z][a-z0-9+]*:\/\/)/i.test(text))
    throw new AgentError('bad-request', 'a target is a folder, or s3://BUCKET/PREFIX');
  return createFolderTarget(resolve(expandHome(text, env)), throttle);
}
