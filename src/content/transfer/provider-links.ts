/**
 * Manages connections to the providers that the agent supplies, and dials no other peer. It dials
 * when there is something to fetch, and to stay reachable for providers that cannot dial this host.
 * Dials have limited concurrency and jittered backoff per provider, so dead addresses never cause a
 * dial storm.
 */

import { isIP } from 'node:net';
import { isPrivateIp } from '@libp2p/utils';
import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import { plural } from '../../base/words.ts';
import { createSemaphore } from '../../system/semaphore.ts';
import type { Provider } from '../api.ts';

const providersMax = 1000;
const dialsMax = 16;
const dialTimeoutMs: Ms = 5000;
const dialBackoff: Backoff = { firstMs: 250, maxMs: 30_000 };
/** Up to this many providers keep a full mesh. Its links grow quadratically. */
const allLinkedMax = 32;

/** How widely a host is reachable, judging by its addresses. */
const reaches = { nowhere: 0, privateNetwork: 1, everywhere: 2 } as const;

interface Link {
  addresses: readonly string[];
  reach: number;
  dialing: boolean;
  failures: number;
  notBeforeMs: Ms;
  /** The last dial failed while a link through another member worked. */
  failedBesideLink?: boolean;
  lastError: string | null;
}

export interface ProviderLinks {
  /** Replaces the list; returns true when it has a provider or an address that is new. */
  set(providers: readonly Provider[]): boolean;
  connected(): string[];
  isDialing(): boolean;
  /** Dials the provider, unless it is connected or in backoff. */
  connect(peerId: string): void;
  /** Dials every provider that is neither connected nor in backoff. */
  connectAll(): void;
  /** Dials providers that may be unable to dial this host, so that they can fetch from it. */
  keepLinked(): void;
  /** Why providers are out of reach, for the text of an error. */
  describe(): string;
}

export interface LinkDeps {
  readonly host: {
    readonly peerId: string;
    addresses(): readonly string[];
    connected(peerId: string): boolean;
    isIndirect(peerId: string): boolean;
    dial(peerId: string, addresses: readonly string[], timeoutMs: Ms): Promise<void>;
  };
  readonly monoMs: () => Ms;
  readonly random: () => number;
  /** Called when a dial succeeds or fails. */
  readonly onSettled: () => void;
}

function reachOf(addresses: readonly string[]): number {
  if (addresses.length === 0) return reaches.nowhere;
  const hosts = addresses.map((address) => address.split('/')[2] ?? '');
  // isPrivateIp may throw for text that is not a valid IP address.
  const isPublic = hosts.some((host) => isIP(host) === 0 || !isPrivateIp(host));
  return isPublic ? reaches.everywhere : reaches.privateNetwork;
}

export function createProviderLinks(deps: LinkDeps): ProviderLinks {
  const links = new Map<string, Link>();
  const lanes = createSemaphore(dialsMax);

  function set(providers: readonly Provider[]): boolean {
    if (providers.length > providersMax)
      throw new AgentError('bad-request', `providers: ${providers.length}, max ${providersMax}`);
    let news = false;
    const named = new Set(providers.map((provider) => provider.peerId));
    for (const peerId of links.keys()) if (!named.has(peerId)) links.delete(peerId);
    for (const { peerId, addresses } of providers) {
      if (peerId === deps.host.peerId) continue;
      const known = links.get(peerId);
      const same = known?.addresses.join() === addresses.join();
      if (known !== undefined && same) continue;
      news = true;
      const location = { addresses: [...addresses], reach: reachOf(addresses) };
      const fresh = { failures: 0, notBeforeMs: 0 };
      if (known !== undefined) Object.assign(known, location, fresh);
      else links.set(peerId, { ...location, ...fresh, dialing: false, lastError: null });
    }
    return news;
  }

  async function dial(peerId: string, link: Link): Promise<void> {
    try {
      await lanes.run(() => deps.host.dial(peerId, link.addresses, dialTimeoutMs));
      link.failures = 0;
      link.lastError = null;
    } catch (thrown) {
      link.failures += 1;
      link.failedBesideLink = deps.host.connected(peerId);
      link.notBeforeMs =
        deps.monoMs() + backoffMs(dialBackoff, link.failures) * (0.5 + deps.random());
      link.lastError = errorText(thrown);
    } finally {
      link.dialing = false;
      deps.onSettled();
    }
  }

  function connect(peerId: string, reachMin: number = reaches.privateNetwork): void {
    const link = links.get(peerId);
    if (link === undefined || link.dialing || link.reach < reachMin) return;
    if (link.failedBesideLink && !deps.host.connected(peerId))
      Object.assign(link, { failures: 0, notBeforeMs: 0, failedBesideLink: false });
    // A direct link replaces one through another member.
    const isLinked = deps.host.connected(peerId) && !deps.host.isIndirect(peerId);
    if (isLinked || link.notBeforeMs > deps.monoMs()) return;
    link.dialing = true;
    void dial(peerId, link);
  }

  function connectAll(reachMin?: number): void {
    for (const peerId of links.keys()) connect(peerId, reachMin);
  }

  function keepLinked(): void {
    if (links.size <= allLinkedMax) connectAll();
    else connectAll(reachOf(deps.host.addresses()) + 1);
  }

  function describe(): string {
    const away = [...links].filter(([peerId]) => !deps.host.connected(peerId));
    const why = away.find(([, link]) => link.lastError !== null)?.[1].lastError ?? null;
    const head = `${plural(links.size, 'provider')} known, ${links.size - away.length} connected`;
    const hint =
      away.length === links.size
        ? '; check that content.port is set and reachable on the providers, also through their NAT'
        : '';
    return why === null ? head : `${head}; last dial: ${why}${hint}`;
  }

  return {
    set,
    connected: () => [...links.keys()].filter((peerId) => deps.host.connected(peerId)),
    isDialing: () =>
      [...links].some(([peerId, link]) => link.dialing && !deps.host.connected(peerId)),
    connect: (peerId) => connect(peerId),
    connectAll: () => connectAll(),
    keepLinked,
    describe,
  };
}
