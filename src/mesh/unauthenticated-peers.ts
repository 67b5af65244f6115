/**
 * Decides which connections without a member's certificate must be closed. A joining machine has
 * only the network key, so such connections are allowed, but only for as long as a join takes and
 * up to a small total. Members can therefore always connect. Over the limit, the address with the
 * most connections loses one first.
 */
import type { Connection } from '@libp2p/interface';
import type { Ms } from '../base/brand.ts';
import { hostOf } from './pnet/handshake-limiter.ts';

export const unauthenticatedMax = 64;
/** Joining asks twice, and waits up to 15 seconds for each answer. */
const visitMsMax: Ms = 40_000;

export type UnauthenticatedPeer = Pick<Connection, 'remoteAddr' | 'timeline'>;

/** Which of these connections end now. */
export function expired<T extends UnauthenticatedPeer>(strangers: readonly T[], wallMs: Ms): T[] {
  const isLate = ({ timeline }: T): boolean => wallMs - timeline.open > visitMsMax;
  const leaving = strangers.filter(isLate);
  const byHost = Map.groupBy(
    strangers.filter((one) => !isLate(one)).sort((a, b) => a.timeline.open - b.timeline.open),
    hostOf,
  );
  for (let over = strangers.length - leaving.length - unauthenticatedMax; over > 0; over--) {
    const crowds = [...byHost.values()];
    const largest = crowds.reduce((a, b) => (b.length > a.length ? b : a));
    leaving.push(...largest.splice(0, 1));
  }
  return leaving;
}
