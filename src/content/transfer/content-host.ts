/**
 * This node's content host, with a key and connections of its own. Members exchange blocks over
 * TLS. A peer needs the network key, and must be the content host of a certified member
 * (admission.ts).
 */
import { present } from '#base/assert.ts';
import type { Provider } from '#base/wire/provider.ts';
import {
  createSilenceWatch,
  type SilenceWatch,
  silentMsMin,
} from '#cluster/mesh/pnet/silence-watch.ts';
import { createAdmission } from './admission.ts';
import { type ContentPort, openContentPort, type PortOptions } from './content-port.ts';
import { hostIdOf } from './host-key.ts';
import { createSendLimit, type SendLimit } from './send-limit.ts';
import { createTlsTransport, type TlsTransport } from './tls/tls-transport.ts';
import type { BlockRequests, TransportDeps } from './transport.ts';

export interface ContentHost
  extends Pick<
    TlsTransport,
    'dial' | 'connected' | 'isIndirect' | 'closeIdle' | 'send' | 'push' | 'stop'
  > {
  readonly peerId: string;
  readonly requests: BlockRequests;
  readonly limit: SendLimit;
  start(
    serving: Pick<TransportDeps, 'handlers' | 'onRequest' | 'onSnapshot' | 'onPush'>,
  ): Promise<void>;
  addresses(): string[];
  /** Sets the content hosts of certified members and disconnects all other peers. */
  setMembers(members: readonly (Pick<Provider, 'peerId'> & Partial<Provider>)[]): void;
}

interface SilentPeersDeps {
  readonly members: () => Iterable<string>;
  /** Called every second for each silent peer that has no connection left. */
  readonly redial: (peer: string) => void;
  readonly onChange: (silent: readonly string[]) => void;
}

/**
 * Watches the content connections, and keeps the list of silent peers. A peer is
 * silent from its unanswered probe until a connection to it advances again, so it stays listed
 * while no new connection comes about.
 */
function watchSilentPeers({ members, redial, onChange }: SilentPeersDeps): SilenceWatch {
  let silent: ReadonlySet<string> = new Set();

  function update(): void {
    const before = silent;
    const now = [...members()].filter((peer) => {
      const quietMs = watch.quietMsOf(peer);
      return quietMs === null ? before.has(peer) : quietMs >= silentMsMin;
    });
    silent = new Set(now);
    if (now.length !== before.size || now.some((peer) => !before.has(peer))) onChange(now);
    for (const peer of now) if (watch.quietMsOf(peer) === null) redial(peer);
  }

  const watch = createSilenceWatch(update);
  return watch;
}

export function createContentHost(
  deps: Pick<TransportDeps, 'store' | 'onRefused'> & {
    /** Reports the content hosts whose connections have gone silent, whenever they change. */
    readonly onSilence?: (hosts: readonly string[]) => void;
  },
  options: PortOptions & Pick<TransportDeps, 'privateKey' | 'networkKeys'>,
): ContentHost {
  const peerId = hostIdOf(options.privateKey);
  const admission = createAdmission();
  const limit = createSendLimit();
  let started: {
    readonly shared: TransportDeps;
    readonly port: ContentPort;
    readonly tls: TlsTransport;
  } | null = null;
  let addresses = new Map<string, readonly string[] | undefined>();
  /** An on-demand host does not dial again after a silence, so it would be listed for ever. */
  let watched: readonly string[] = [];
  const watch = watchSilentPeers({
    members: () => watched,
    redial: (peer) => started?.shared.handlers.onSilent(peer),
    onChange: (silent) => deps.onSilence?.(silent),
  });

  const tls = (): TlsTransport => present(started, 'a started host').tls;

  return {
    peerId,
    limit,
    requests: {
      peers: () => started?.tls.peers() ?? [],
      ask: async (...question) => tls().ask(...question),
    },
    start: async (serving) => {
      const shared = { ...deps, ...options, ...serving, admission, watch, limit };
      const transport = createTlsTransport(shared, (peer) => addresses.get(peer) ?? []);
      started = { shared, tls: transport, port: await openContentPort(options, transport.accept) };
    },
    setMembers: (members) => {
      watched = members.flatMap((one) => (one.onDemand === true ? [] : one.peerId));
      addresses = new Map(members.map((one) => [one.peerId, one.addresses]));
      admission.set(members.map((one) => one.peerId));
      started?.tls.dropStrangers();
    },
    stop: async () => {
      started?.port.close();
      admission.stop();
      await started?.tls.stop();
      watch.stop();
    },
    addresses: () => {
      const end = `/p2p/${peerId}`;
      const texts = started?.port.addresses() ?? [];
      return [...new Set(texts.map((text) => (text.endsWith(end) ? text : text + end)))];
    },
    dial: async (...how) => tls().dial(...how),
    connected: (peer) => started?.tls.connected(peer) ?? false,
    isIndirect: (peer) => started?.tls.isIndirect(peer) ?? false,
    closeIdle: (...how) => started?.tls.closeIdle(...how),
    push: (...block) => tls().push(...block),
    send: async (peer, wants) => tls().send(peer, wants),
  };
}
