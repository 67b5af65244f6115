/**
 * Manages connections to the providers that the agent supplies, and dials no other peer. It dials
 * when there is something to fetch, and to stay reachable for providers that cannot dial this host.
 * Other links that it has dialled close when they are idle.
 *
 * A host that fails to dial a running provider lists it among its `callers` in its member record.
 * That provider then dials, and keeps the link for as long as it is listed.
 *
 * Dials have limited concurrency and jittered backoff per provider, so dead addresses never cause a
 * dial storm.
 */

import { isIP } from 'node:net';
import { isPrivateIp } from '@libp2p/utils';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { callerIdOf, callersMax } from '#base/wire/cluster/gossip.ts';
import type { Provider } from '#base/wire/provider.ts';
import { plural } from '#base/words.ts';
import type { MemberFacts } from '../api.ts';
import type { ContentHost } from './content-host.ts';
import { requestMsMax } from './transport.ts';

const providersMax = 1000;
const dialsMax = 16;
const dialTimeoutMs: Ms = 5000;
const dialBackoff: Backoff = { firstMs: 250, maxMs: 30_000 };
/** No provider dials an on-demand host when it returns, so the host's reads depend on this. */
const onDemandBackoff: Backoff = { firstMs: 250, maxMs: 5000 };
/** Up to this many sources keep a full mesh. Its links grow quadratically. */
const allLinkedMax = 32;
/** Among more, all keep links to the first few, through which they can make circuits. */
const hubsKept = 3;
export const keepLinkedMs: Ms = 10_000;
/** A request may be silent for this long. */
const idleMsMin: Ms = requestMsMax;
/** Fetches wait this long for a new caller, which may dial only at its next round. */
const callMsMax: Ms = keepLinkedMs + 2000;
/**
 * Unless a fetch waits, a provider is asked to call only after this many dials. One that has just
 * died still counts as running, and every host would publish a record for it.
 */
const upkeepDialsMax = 4;
/** A host that has looked nothing up for this long needs its callers no more. */
const restMs: Ms = 3_600_000;

/** How widely a host is reachable, judging by its addresses. */
const reaches = { nowhere: 0, privateNetwork: 1, everywhere: 2 } as const;

/** What a provider's record says. */
interface Listed {
  readonly addresses: readonly string[];
  readonly reach: number;
  /** Whether it may have blocks. An on-demand host has none. */
  readonly isSource: boolean;
  /** Whether it lists this host as a caller. */
  readonly wantsCall: boolean;
}

interface Link extends Listed {
  dialing: boolean;
  failures: number;
  notBeforeMs: Ms;
  /** The last dial failed while a link through another member worked. */
  failedBesideLink?: boolean;
  /** How many sources were connected when the last dial failed. */
  connectedAtFailure?: number;
  lastError: string | null;
  /** Since when this host lists it as a caller. */
  calledMs: Ms | null;
  /** A fetch waits for the dial that is under way. */
  isAwaited?: boolean;
  /** Failed dials in a row while it counted as running. */
  failuresWhileRunning?: number;
}

export interface ProviderLinks {
  /** Replaces the list; returns true when it has a source or an address that is new. */
  set(providers: readonly Provider[]): boolean;
  /** The providers that may have blocks, the highest rank first. */
  sources(): readonly string[];
  /** The connected sources. */
  connected(): string[];
  /** Whether a link to one of these sources, by default of all, may be about to open. */
  isDialing(among?: readonly string[]): boolean;
  /** Dials these sources, by default all, unless they are connected or in backoff. */
  connect(among?: readonly string[]): void;
  /** Dials the providers that may be unable to dial this host, and closes idle links to others. */
  keepLinked(): void;
  /** See `Provider.callers`. */
  callers(): string[];
  /** Why providers are out of reach, for the text of an error. */
  describe(): string;
}

export interface ProviderLinksDeps {
  readonly host: Pick<
    ContentHost,
    'peerId' | 'addresses' | 'connected' | 'isIndirect' | 'dial' | 'closeIdle'
  >;
  readonly members: Pick<MemberFacts, 'isRunning'>;
  readonly isOnDemand: () => boolean;
  readonly monoMs: () => Ms;
  readonly random: () => number;
  /** Called when a dial succeeds or fails. */
  readonly onSettled: () => void;
  /** Called when the list of callers has changed. */
  readonly onCallers: () => void;
}

function reachOf(addresses: readonly string[]): number {
  if (addresses.length === 0) return reaches.nowhere;
  const hosts = addresses.map((address) => address.split('/')[2] ?? '');
  // isPrivateIp may throw for text that is not a valid IP address.
  const isPublic = hosts.some((host) => isIP(host) === 0 || !isPrivateIp(host));
  return isPublic ? reaches.everywhere : reaches.privateNetwork;
}

export function createProviderLinks(deps: ProviderLinksDeps): ProviderLinks {
  const { host, monoMs } = deps;
  const links = new Map<string, Link>();
  const lanes = createSemaphore(dialsMax);
  let sources: readonly string[] = [];
  let wantedMs = monoMs();

  const isFullMesh = (): boolean => !deps.isOnDemand() && sources.length <= allLinkedMax;
  const connected = (): string[] => sources.filter((peerId) => host.connected(peerId));

  /** Returns whether the provider or its addresses are new. */
  function note({ peerId, addresses, onDemand, callers }: Provider): boolean {
    const known = links.get(peerId);
    const wantsCall = callers?.includes(callerIdOf(host.peerId)) ?? false;
    const isMoved = known?.addresses.join() !== addresses.join();
    const isNewCall = wantsCall && !known?.wantsCall;
    const reach = known === undefined || isMoved ? reachOf(addresses) : known.reach;
    const listed: Listed = { addresses, reach, isSource: onDemand !== true, wantsCall };
    const fresh = { failures: 0, notBeforeMs: 0 };
    if (known === undefined)
      links.set(peerId, { ...listed, ...fresh, dialing: false, lastError: null, calledMs: null });
    else Object.assign(known, listed, isMoved || isNewCall ? fresh : {});
    if (isNewCall) open(peerId);
    return isMoved && listed.isSource;
  }

  function set(providers: readonly Provider[]): boolean {
    if (providers.length > providersMax)
      throw new AgentError('bad-request', `providers: ${providers.length}, max ${providersMax}`);
    const others = providers.filter(({ peerId }) => peerId !== host.peerId);
    const named = new Set(others.map(({ peerId }) => peerId));
    for (const peerId of links.keys()) if (!named.has(peerId)) links.delete(peerId);
    sources = others.flatMap(({ peerId, onDemand }) => (onDemand === true ? [] : peerId));
    return others.map(note).includes(true);
  }

  const callers = (): string[] =>
    [...links].flatMap(([peerId, link]) => (link.calledMs === null ? [] : callerIdOf(peerId)));

  function setCalled(link: Link, calledMs: Ms | null): void {
    if (link.calledMs === calledMs) return;
    link.calledMs = calledMs;
    deps.onCallers();
  }

  /** In a full mesh the provider dials anyway. */
  async function askToCall(peerId: string, link: Link): Promise<void> {
    if (isFullMesh() || !link.isSource || link.calledMs !== null || host.connected(peerId)) return;
    const isRunning = await deps.members.isRunning(peerId).catch(() => false);
    link.failuresWhileRunning = isRunning ? (link.failuresWhileRunning ?? 0) + 1 : 0;
    if (!isRunning || callers().length >= callersMax) return;
    if (link.isAwaited || link.failuresWhileRunning >= upkeepDialsMax) setCalled(link, monoMs());
    // The next fetch must dial, to ask for the call.
    else link.notBeforeMs = 0;
  }

  async function dial(peerId: string, link: Link): Promise<void> {
    try {
      await lanes.run(() => host.dial(peerId, link.addresses, dialTimeoutMs));
      link.failures = 0;
      link.failuresWhileRunning = 0;
      link.lastError = null;
      setCalled(link, null);
    } catch (thrown) {
      const backoff = deps.isOnDemand() ? onDemandBackoff : dialBackoff;
      link.failures += 1;
      link.failedBesideLink = host.connected(peerId);
      link.connectedAtFailure = connected().length;
      link.notBeforeMs = monoMs() + backoffMs(backoff, link.failures) * (0.5 + deps.random());
      link.lastError = errorText(thrown);
      await askToCall(peerId, link);
    } finally {
      link.dialing = false;
      link.isAwaited = false;
      deps.onSettled();
    }
  }

  /** Since the last dial, its circuit has closed or a member that may carry one has connected. */
  const haveHubsChanged = ({ failedBesideLink, connectedAtFailure = Infinity }: Link): boolean =>
    failedBesideLink === true || connected().length > connectedAtFailure;

  /** A provider without addresses may still be reached through a hub, or be asked to call. */
  function open(peerId: string): void {
    const link = links.get(peerId);
    if (link === undefined || link.dialing) return;
    if (link.reach === reaches.nowhere && link.isSource && isFullMesh()) return;
    if (link.failures > 0 && !host.connected(peerId) && haveHubsChanged(link))
      Object.assign(link, { failures: 0, notBeforeMs: 0, failedBesideLink: false });
    // A direct link replaces one through another member.
    const isLinked = host.connected(peerId) && !host.isIndirect(peerId);
    if (isLinked || link.notBeforeMs > monoMs()) return;
    link.dialing = true;
    void dial(peerId, link);
  }

  function connect(among: readonly string[] = sources): void {
    wantedMs = monoMs();
    for (const peerId of among) {
      const link = links.get(peerId);
      if (!link?.isSource) continue;
      open(peerId);
      link.isAwaited = link.dialing;
    }
  }

  /** The providers that this host stays linked with while it fetches nothing. */
  function kept(): Set<string> {
    if (deps.isOnDemand()) return new Set();
    const ownReach = reachOf(host.addresses());
    const isKept = (peerId: string, at: number): boolean =>
      isFullMesh() || at < hubsKept || (links.get(peerId)?.reach ?? 0) > ownReach;
    const asking = [...links].flatMap(([peerId, { wantsCall }]) => (wantsCall ? peerId : []));
    return new Set([...sources.filter(isKept), ...asking]);
  }

  function keepLinked(): void {
    if (monoMs() - wantedMs > restMs) for (const link of links.values()) setCalled(link, null);
    const needed = kept();
    for (const peerId of needed) open(peerId);
    host.closeIdle(idleMsMin, (peerId) => {
      const link = links.get(peerId);
      if (link === undefined) return true;
      return !needed.has(peerId) && link.calledMs === null;
    });
  }

  function isDialing(among: readonly string[] = sources): boolean {
    return among.some((peerId) => {
      const { dialing = false, calledMs = null } = links.get(peerId) ?? {};
      const isCalled = calledMs !== null && monoMs() - calledMs < callMsMax;
      return (dialing || isCalled) && !host.connected(peerId);
    });
  }

  function describe(): string {
    const away = sources.filter((peerId) => !host.connected(peerId));
    const why = away.map((peerId) => links.get(peerId)?.lastError).find(Boolean);
    const known = plural(sources.length, 'other member');
    const head = `${known} known, ${sources.length - away.length} connected`;
    const hint =
      away.length === sources.length
        ? '; check that content.port is set and reachable on the providers, also through their NAT'
        : '';
    return why ? `${head}; last dial: ${why}${hint}` : head;
  }

  return {
    set,
    sources: () => sources,
    connected,
    isDialing,
    connect,
    keepLinked,
    callers,
    describe,
  };
}
