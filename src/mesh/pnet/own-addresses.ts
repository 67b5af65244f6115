/**
 * A host's dialable addresses: those that it announces, or else all that it listens on. libp2p's
 * own list omits public addresses until AutoNAT confirms them, which never happens in a private
 * network.
 */
import type { ServiceFactoryMap } from 'libp2p';

export interface OwnAddresses {
  /** The current addresses. The machine's addresses may change while the host runs. */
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
        // Listing interfaces needs a file descriptor; with none free, keep the last list.
      }
      return last;
    },
  };
};
