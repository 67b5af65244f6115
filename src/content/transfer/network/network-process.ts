/** The child process that talks to the IPFS network. See network-service.ts. */
import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import { sweepAfter } from '#base/system/buffer-sweeper.ts';
import type { CallContext } from '#base/system/call-server.ts';
import { parentInput, serveParent } from '#base/system/child-server.ts';
import { parseCid } from '../../ipld/cid-text.ts';
import { createAddressPolicy, type PeerAddresses } from './addresses.ts';
import { createDht } from './dht.ts';
import { checkGateway } from './gateway-check.ts';
import { startNetworkHost } from './network-host.ts';
import type { Attempt, NetworkFunctions, NetworkSettings } from './network-service.ts';
import { createProviderSession, type Finder, type ProviderSession } from './provider-session.ts';
import { createProviders, type Providers } from './providers.ts';
import { createRouter, type FindProviders } from './routers.ts';

/** The socket, the cipher, the decoder and the channel to the agent each make one. */
const copiesOfBlock = 4;
const sessionsMax = 1000;
const sessionIdleMs: Ms = 300_000;

const settings = parentInput<NetworkSettings>();
const policy = createAddressPolicy(settings.allowPrivateAddresses);
const host = await startNetworkHost(settings.dir, policy);
const { findProviders, findAddresses, ...records } = createDht(host, policy, settings);
const routers = (settings.routers ?? []).map(createRouter);
const routersAdvice = 'content at a pinning service may need ipfsNetwork.routers';
// An empty list of bootstrap peers is a way to ask only routers.
const finders =
  settings.bootstrap.length === 0 && routers.length > 0 ? routers : [findProviders, ...routers];
const sessions = new LRUCache<number, ProviderSession>({
  max: sessionsMax,
  ttl: sessionIdleMs,
  updateAgeOnGet: true,
});
/** A process that only announces does not speak Bitswap. */
let starting: Promise<Providers> | undefined;

const finderOf =
  (find: FindProviders, providers: Providers): Finder =>
  (cid, onFound, signal) => {
    function onPeer({ id, addresses }: PeerAddresses): boolean {
      const sources = providers.forPeer(id, addresses);
      sources.forEach(onFound);
      return sources.some(({ undialableReason }) => undialableReason === undefined);
    }
    return find(cid, onPeer, signal);
  };

function sessionOf({ id, root, origins }: Attempt, providers: Providers): ProviderSession {
  const session =
    sessions.get(id) ??
    createProviderSession({
      root: parseCid(root, 'root'),
      origins: providers.forOrigins(origins),
      finders: finders.map((find) => finderOf(find, providers)),
      advice: routers.length === 0 ? routersAdvice : undefined,
    });
  sessions.set(id, session);
  return session;
}

const functions: NetworkFunctions & ThisType<CallContext> = {
  ...records,
  checkGateway,
  async block(attempt, cid, ancestors = []) {
    starting ??= createProviders(host, { findAddresses }, policy);
    const session = sessionOf(attempt, await starting);
    const parents = ancestors.map((one) => parseCid(one, 'parent'));
    const delivery = await session(parseCid(cid, 'cid'), this.signal, parents);
    sweepAfter(copiesOfBlock * delivery.bytes.length);
    return delivery;
  },
};
serveParent<NetworkFunctions>(functions);
