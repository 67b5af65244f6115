/**
 * Selects the addresses at which other machines may reach this one. It leaves out loopback,
 * link-local addresses, and container or VM bridges, whose addresses are the same on most machines.
 */
interface CardAddress {
  readonly address: string;
  readonly internal: boolean;
}

const bridge = /^(docker\d|br-[\da-f]{12}$|veth|cni\d|podman\d|virbr\d|lxcbr\d|lxdbr\d)/;
const linkLocal = /^(169\.254\.|fe[89ab].:)/i;
const loopback = /^(127\.|::1$|localhost$)/i;

/** As `os.networkInterfaces()` returns them. */
type Cards<Address> = Readonly<Record<string, readonly Address[] | undefined>>;

/** The cards that other machines may be reached by, by name, with their addresses. */
export function networkedCards<Address extends CardAddress>(
  cards: Cards<Address>,
): (readonly [string, readonly Address[]])[] {
  return Object.entries(cards)
    .filter(([name]) => !bridge.test(name))
    .map(([name, all = []]) => {
      const networked = all.filter(
        ({ address, internal }) => !internal && !linkLocal.test(address),
      );
      return [name, networked] as const;
    })
    .filter(([, addresses]) => addresses.length > 0);
}

export const networkedAddresses = <Address extends CardAddress>(cards: Cards<Address>): Address[] =>
  networkedCards(cards).flatMap(([, addresses]) => addresses);

/**
 * Filters a node's multiaddrs to those that may work from another machine. Announced addresses that
 * no interface has, as behind a NAT, are kept.
 */
export function addressesForOthers(
  addresses: readonly string[],
  cards: Cards<CardAddress>,
): string[] {
  const networked = new Set(networkedAddresses(cards).map(({ address }) => address));
  const own = new Set(Object.values(cards).flatMap((all = []) => all.map((one) => one.address)));
  return addresses.filter((text) => {
    const [, , host = ''] = text.split('/');
    return !loopback.test(host) && (networked.has(host) || !own.has(host));
  });
}

/**
 * Orders multiaddrs by their use to other machines, so that a list can be cut. Those of bridges
 * follow the others, and loopback comes last.
 */
export function byUseToOthers(addresses: readonly string[], cards: Cards<CardAddress>): string[] {
  const useful = new Set(addressesForOthers(addresses, cards));
  const rankOf = (text: string): number => {
    if (useful.has(text)) return 0;
    return loopback.test(text.split('/')[2] ?? '') ? 2 : 1;
  };
  return addresses.toSorted((a, b) => rankOf(a) - rankOf(b));
}
