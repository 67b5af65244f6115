/**
 * Where a host can be dialled: what it announces, else each address that it listens on. libp2p's
 * own list leaves out public ones until somebody outside has dialled them back (AutoNAT). Nobody
 * does that in a private network, so a machine with a public address on its network card would
 * name none but loopback.
 */
import type { ServiceFactoryMap } from 'libp2p';

export interface OwnAddresses {
  /** As they are now: those of the machine may change while it runs. */
  list(): string[];
}

/** A service of a libp2p host. */
export const ownAddresses: ServiceFactoryMap<{ ownAddresses: OwnAddresses }>['ownAddresses'] = ({
  addressManager,
  peerId,
}) => {
  let last: string[] = [];
  return {
    list: () => {
      const end = `/p2p/${peerId}`;
      try {
        const found = addressManager.getAddressesWithMetadata();
        const texts = found.map(({ multiaddr }) => `${multiaddr}`);
        last = [...new Set(texts.map((text) => (text.endsWith(end) ? text : text + end)))];
      } catch {
        // Looking at the network cards takes a file descriptor, and none is free: as they were.
      }
      return last;
    },
  };
};
