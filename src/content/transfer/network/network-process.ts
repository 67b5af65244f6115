/** The child process that talks to the IPFS network. See network-service.ts. */
import { LRUCache } from 'lru-cache';
import type { Ms } from '../../../base/brand.ts';
import { sweepAfter } from '../../../system/buffer-sweeper.ts';
import type { CallContext } from '../../../system/call-server.ts';
import { parentInput, serveParent } from '../../../system/child-server.ts';
import { parseCid } from '../../formats/cid-text.ts';
import { createAddressPolicy } from './addresses.ts';
import { createDht } from './dht.ts';
import { checkGateway } from './gateway-check.ts';
import { startNetworkHost } from './network-host.ts';
import type { Attempt, NetworkFunctions, NetworkSettings } from './network-service.ts';
import { createProviderSession, type ProviderSession } from './provider-session.ts';
import { createProviders, type Providers } from './providers.ts';

/** The socket, the cipher, the decoder and the channel to the agent each make one. */
const copiesOfBlock = 4;
const sessionsMax = 1000;
const sessionIdleMs: Ms = 300_000;

const settings = parentInput<NetworkSettings>();
const policy = createAddressPolicy(settings.allowPrivateAddresses);
const host = await startNetworkHost(settings, policy);
const { providers: providersOf, ...records } = createDht(host);
const sessions = new LRUCache<number, ProviderSession>({
  max: sessionsMax,
  ttl: sessionIdleMs,
  updateAgeOnGet: true,
});
/** A process that only announces does not speak Bitswap. */
let starting: Promise<Providers> | undefined;

function sessionOf({ id, root, origins }: Attempt, providers: Providers): ProviderSession {
  const session =
    sessions.get(id) ??
    createProviderSession({
      root: parseCid(root, 'root'),
      origins: providers.ofOrigins(origins),
      async *find(cid, signal) {
        for await (const peer of providersOf(cid, signal))
          yield* providers.ofPeer(`${peer.id}`, peer.multiaddrs.map(String));
      },
    });
  sessions.set(id, session);
  return session;
}

const functions: NetworkFunctions & ThisType<CallContext> = {
  ...records,
  checkGateway,
  async block(attempt, cid) {
    starting ??= createProviders(host.libp2p, policy);
    const delivery = await sessionOf(attempt, await starting)(parseCid(cid, 'cid'), this.signal);
    sweepAfter(copiesOfBlock * delivery.bytes.length);
    return delivery;
  },
};
serveParent<NetworkFunctions>(functions);
