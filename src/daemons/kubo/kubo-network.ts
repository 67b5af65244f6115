/**
 * The settings behind `network: local` and `privateNetwork`, how they are undone, and which network
 * a kubo's configuration puts it in.
 */
import { isDeepStrictEqual } from 'node:util';
import { addressList } from '../listen-address.ts';
import { type JsonObject, valueAt } from './json-paths.ts';

/** Explicit values where kubo says `auto`: it refuses those in a private network and offline. */
const nothingAutomatic: JsonObject = {
  Bootstrap: [],
  'Routing.DelegatedRouters': [],
  'Ipns.DelegatedPublishers': [],
  'DNS.Resolvers': {},
  'AutoConf.Enabled': false,
  'AutoTLS.Enabled': false,
  'Swarm.AddrFilters': [],
  'Swarm.Transports.Network.QUIC': false,
  'Addresses.NoAnnounce': [],
};

export const isOverTcp = (address: string): boolean => !address.includes('/udp/');

/** Only TCP-based transports support the pre-shared key. */
export const privateSettings: JsonObject = {
  ...nothingAutomatic,
  'Routing.Type': 'dht',
  'Swarm.Transports.Network.WebTransport': false,
  'Swarm.Transports.Network.WebRTCDirect': false,
};

/**
 * Every address but 127.0.0.0/8; a local kubo does not listen on IPv6. Even without routing, kubo
 * dials the peers in `Peering`, and up to 0.43.0 those that it saved while it was public.
 */
const outsideFilters: readonly string[] = [
  '/ip4/0.0.0.0/ipcidr/2',
  '/ip4/64.0.0.0/ipcidr/3',
  '/ip4/96.0.0.0/ipcidr/4',
  '/ip4/112.0.0.0/ipcidr/5',
  '/ip4/120.0.0.0/ipcidr/6',
  '/ip4/124.0.0.0/ipcidr/7',
  '/ip4/126.0.0.0/ipcidr/8',
  '/ip4/128.0.0.0/ipcidr/1',
  '/ip6/::/ipcidr/0',
];

const filtersOf = (config: JsonObject): string[] =>
  addressList(valueAt(config, 'Swarm.AddrFilters'));

const withFilters = (config: JsonObject, more: readonly string[]): JsonObject => ({
  'Swarm.AddrFilters': [...new Set([...filtersOf(config), ...more])],
});

/** The setting that adds the filters of a local kubo to those of this configuration. */
export const localFilters = (config: JsonObject): JsonObject => withFilters(config, outsideFilters);

/** The filters that a user has added to those of a local kubo; null if it lacks those. */
export function addedFilters(config: JsonObject): string[] | null {
  const filters = filtersOf(config);
  const present = outsideFilters.filter((one) => filters.includes(one));
  // A user may have removed one of them, or have an equal one in a kubo that is not local.
  if (present.length < outsideFilters.length / 2) return null;
  return filters.filter((one) => !outsideFilters.includes(one));
}

/** A peer behind a relay may be anywhere. */
export const isOnThisMachine = (address: string): boolean =>
  /^\/(ip4\/127\.|ip6\/::1\/)/.test(address) && !address.includes('/p2p-circuit');

export const localSettings: JsonObject = {
  ...nothingAutomatic,
  'Routing.Type': 'none',
  'Discovery.MDNS.Enabled': false,
  'Swarm.DisableNatPortMap': true,
  'Swarm.RelayClient.Enabled': false,
};

/** Whether a setting at this path takes part in confining a kubo. */
export function isOfNetwork(path: readonly string[]): boolean {
  const own = `${path.join('.')}.`.toLowerCase();
  return ['Addresses.Swarm', ...Object.keys({ ...privateSettings, ...localSettings })]
    .map((name) => `${name}.`.toLowerCase())
    .some((name) => name.startsWith(own) || own.startsWith(name));
}

/** Whether either group of settings has been applied to this configuration. */
export const isConfined = (config: JsonObject): boolean =>
  ['Bootstrap', 'AutoConf.Enabled', 'Swarm.Transports.Network.QUIC'].every((path) =>
    isDeepStrictEqual(valueAt(config, path), nothingAutomatic[path]),
  );

/** Returns the settings that undo both groups. A value that a user has changed since stays. */
export function undoSettings(current: JsonObject, original: JsonObject): JsonObject {
  const applied = [privateSettings, localSettings]
    .flatMap((settings) => Object.entries(settings))
    .filter(([path, value]) => isDeepStrictEqual(valueAt(current, path), value))
    .map(([path]) => path);
  const added = addedFilters(current);
  if (added !== null) applied.push('Swarm.AddrFilters');
  const swarm = (config: JsonObject): string[] =>
    addressList(valueAt(config, 'Addresses.Swarm')).map((one) => one.replace(/\/tcp\/\d+/, '/tcp'));
  const narrowed = [['/ip4/127.0.0.1/tcp'], swarm(original).filter(isOverTcp)];
  const isNarrowed = narrowed.some((one) => isDeepStrictEqual(one, swarm(current)));
  const paths = isNarrowed ? [...applied, 'Addresses.Swarm'] : applied;
  // kubo reads null as its default.
  const undone = Object.fromEntries(paths.map((path) => [path, valueAt(original, path) ?? null]));
  return added?.length ? { ...undone, ...withFilters(original, added) } : undone;
}

export type KuboNetwork = 'public' | 'private' | 'local';

/** `hasSwarmKey` is null for an external kubo, whose API does not show its key. */
export function networkOf(config: JsonObject, hasSwarmKey: boolean | null): KuboNetwork | null {
  const list = (path: string): string[] => addressList(valueAt(config, path));
  const isLocal =
    valueAt(config, 'Routing.Type') === 'none' &&
    list('Bootstrap').length === 0 &&
    list('Addresses.Swarm').every(isOnThisMachine);
  if (isLocal) return 'local';
  if (hasSwarmKey !== null) return hasSwarmKey ? 'private' : 'public';
  return list('Bootstrap').some((peer) => /^auto$|bootstrap\.libp2p\.io/.test(peer))
    ? 'public'
    : null;
}
