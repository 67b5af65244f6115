/**
 * Reserves a node name during a join. Machines made from one image share a host name and may join
 * at the same time, so a name is held for a minute for the first key that asked for it.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { whyGone } from '../../consensus/departures.ts';
import type { Directory } from '../../replica/peer-directory.ts';

const promisedMs: Ms = 60_000;

export interface NameReservations {
  /** Throws `conflict` if another key has or reserved the name. With a null `peer`, any key. */
  refuseTaken(name: string, peer: PeerId | null): void;
  promise(name: string, peer: PeerId): void;
}

export function createNameReservations({
  directory,
  clock,
}: {
  readonly directory: Pick<Directory, 'byName' | 'configuration'>;
  readonly clock: Clock;
}): NameReservations {
  const promised = new Map<string, { readonly peer: PeerId; readonly atMs: Ms }>();
  return {
    refuseTaken: (name, peer) => {
      const nowMs = clock.now().monoMs;
      for (const [one, { atMs }] of promised) if (nowMs - atMs > promisedMs) promised.delete(one);
      const joining = promised.get(name);
      const isOther = joining !== undefined && joining.peer !== peer;
      if (isOther && whyGone(directory.configuration(), joining.peer) === null)
        throw new AgentError(
          'conflict',
          `the name ${name} was given to another machine that is joining now (key ` +
            `${joining.peer}); choose another name (--name), or wait a minute if that one gave ` +
            'up',
        );
      const namesake = directory.byName(name);
      if (namesake === null || namesake.peerId === peer) return;
      throw new AgentError(
        'conflict',
        `the name ${name} belongs to the key ${namesake.peerId}; choose another name, or forget ` +
          'that member first',
      );
    },
    promise: (name, peer) => void promised.set(name, { peer, atMs: clock.now().monoMs }),
  };
}
