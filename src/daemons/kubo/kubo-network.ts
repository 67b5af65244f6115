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

export const localSettings: JsonObject = {
  ...nothingAutomatic,
  'Routing.Type': 'none',
  'Discovery.MDNS.Enabled': false,
  'Swarm.DisableNatPortMap': true,
  'Swarm.RelayClient.Enabled': false,
};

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
  const swarm = (config: JsonObject): string[] =>
    addressList(valueAt(config, 'Addresses.Swarm')).map((one) => one.replace(/\/tcp\/\d+/, '/tcp'));
  const narrowed = [['/ip4/127.0.0.1/tcp'], swarm(original).filter(isOverTcp)];
  const isNarrowed = narrowed.some((one) => isDeepStrictEqual(one, swarm(current)));
  const paths = isNarrowed ? [...applied, 'Addresses.Swarm'] : applied;
  // kubo reads null as its default.
  return Object.fromEntries(paths.map((path) => [path, valueAt(original, path) ?? null]));
}

export type KuboNetwork = 'public' | 'private' | 'local';

/** `hasSwarmKey` is null for an external kubo, whose API does not show its key. */
export function networkOf(config: JsonObject, hasSwarmKey: boolean | null): KuboNetwork | null {
  const list = (path: string): string[] => addressList(valueAt(config, path));
  const isLocal =
    valueAt(config, 'Routing.Type') === 'none' &&
    list('Bootstrap').length === 0 &&
    list('Addresses.Swarm').every((address) => /^\/(ip4\/127\.|ip6\/::1\/)/.test(address));
  if (isLocal) return 'local';
  if (hasSwarmKey !== null) return hasSwarmKey ? 'private' : 'public';
  return list('Bootstrap').some((peer) => /^auto$|bootstrap\.libp2p\.io/.test(peer))
    ? 'public'
    : null;
}
