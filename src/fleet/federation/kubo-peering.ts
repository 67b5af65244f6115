/**
 * Connects the members' kubos that store copies, and the private and local ones. Those have no
 * bootstrap peers, so they would meet neither at first nor after a restart. Each round asks a few
 * members for their kubo's addresses. A kubo that reaches none of them is reported as cut off,
 * unless it is private and they are public, or the other way round.
 */
import { randomInt } from 'node:crypto';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { clusterDaemonSchema } from '#base/wire/fleet/federation-message.ts';
import type { Node } from '#cluster/node/node.ts';
import { peerIdOf } from '#daemons/cluster/foreign.ts';
import { type DaemonClient, withClient } from '#daemons/daemon-client.ts';
import { isOnThisMachine } from '#daemons/kubo/kubo-network.ts';
import {
  connectedPeers,
  connectTo,
  isSilent,
  kuboAddresses,
  ownId,
} from '#daemons/kubo/kubo-rpc.ts';
import { createSilenceWatch } from '#daemons/kubo/kubo-silence.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { createPeerWatch, type PeerWatchDeps } from './peer-watch.ts';

const roundMs: Ms = 3000;
const askMsMax: Ms = 3000;
const listedMsMax: Ms = 15_000;
const askedMax = 8;
const addressesMax = 16;
/** The answer is a list of multiaddrs with kubo's peer id, separated by spaces. */
const request = 'kubo-addresses';
/** The answer is kubo's peer id. A kubo that runs offline has no address that would name it. */
const idRequest = 'kubo-id';
const addressesSchema = clusterDaemonSchema.shape.addresses;

export interface KuboPeeringDeps extends Pick<PeerWatchDeps, 'health'> {
  readonly options: DaemonOptions;
  /** Whether this node's copies are stored in kubo. */
  readonly kuboIsStore?: boolean;
  readonly node: () => Pick<Node, 'self' | 'mesh' | 'peers' | 'directory'> | null;
  readonly daemons: () => Daemons;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface KuboPeers {
  /** This kubo's peers at the last round. */
  readonly connected: ReadonlySet<string>;
  /** The last known kubo of each member, also of one that is down. */
  readonly idsOfMembers: ReadonlyMap<PeerId, string>;
}

export function createKuboPeering(deps: KuboPeeringDeps) {
  const { mode, network, privateNetwork } = deps.options;
  const isConfined = mode === 'managed' && (network === 'local' || privateNetwork === true);
  const isWanted = isConfined || deps.kuboIsStore === true;
  /** The peer id of each linked member's kubo. */
  const kubos = new Map<PeerId, string>();
  const idsOfMembers = new Map<PeerId, string>();
  let lastPeers: ReadonlySet<string> = new Set();
  /** The members whose kubos listen beyond their own machine. */
  const dialable = new Set<PeerId>();
  /** kubo's last list of peers, if all members were on it. */
  let listed: { readonly peers: ReadonlySet<string>; readonly atMs: Ms } | null = null;
  const peerWatch = createPeerWatch({ ...deps, nowMs: () => performance.now() });
  const hearsAny = createSilenceWatch(() => performance.now());

  /** Whether exactly one of this node's managed kubo and the member's kubo has the network key. */
  function isInOtherNetwork(member: PeerId): boolean {
    const setup = deps.health?.()?.of(member).record?.setup;
    if (mode !== 'managed' || (setup?.modes.ipfs ?? 'off') === 'off') return false;
    return setup?.isPrivate !== (privateNetwork === true);
  }

  async function withKubo<T>(work: (client: DaemonClient) => Promise<T>): Promise<T | null> {
    const daemon = deps.daemons().one('ipfs');
    const { state, checkError } = daemon.view();
    const endpoint = state === 'running' && checkError === null ? daemon.endpoint() : null;
    if (endpoint === null) return null;
    return withClient(endpoint, work);
  }

  async function addressesOf({ mesh }: Pick<Node, 'mesh'>, member: PeerId): Promise<string[]> {
    const answer = await mesh.request(member, request, Uint8Array.of(0), { timeoutMs: askMsMax });
    return addressesSchema.parse(Buffer.from(answer).toString().split(' '));
  }

  async function idHere(): Promise<string> {
    const id = await withKubo((client) => ownId(client, AbortSignal.timeout(askMsMax)));
    if (id === null) throw new AgentError('unavailable', 'kubo is not running');
    return id;
  }

  const idOf = (node: Pick<Node, 'mesh'>, member: PeerId): Promise<string | null> =>
    node.mesh.request(member, idRequest, Uint8Array.of(0), { timeoutMs: askMsMax }).then(
      (answer) => Buffer.from(answer).toString(),
      () => null,
    );

  async function meet(node: Pick<Node, 'mesh'>, member: PeerId, client: DaemonClient) {
    const addresses = await addressesOf(node, member);
    const id = peerIdOf(addresses[0] ?? '');
    kubos.set(member, id ?? '');
    if (id !== null) idsOfMembers.set(member, id);
    if (addresses.every(isOnThisMachine) || id === null) dialable.delete(member);
    else dialable.add(member);
    await connectTo(client, addresses, AbortSignal.timeout(askMsMax));
  }

  async function report(client: DaemonClient, connected: ReadonlySet<string>): Promise<void> {
    const view = deps.daemons().one('ipfs').view();
    const { network, bandwidth_in: bytesIn } = view.finding?.facts ?? {};
    const peers = [...kubos.values()].filter((id) => connected.has(id));
    // A public kubo finds the members' content through any peer.
    const hasOthers = connected.size > peers.length;
    const needsMembers = network === 'private' || (network !== 'local' && !hasOthers);
    const ping = (id: string): Promise<boolean> =>
      isSilent(client, id, AbortSignal.timeout(askMsMax));
    const isApart = needsMembers && !(await hearsAny({ peers, bytesIn, isSilent: ping }));
    const missing = isApart ? [...dialable].filter((member) => !isInOtherNetwork(member)) : [];
    deps.daemons().remark('ipfs', { problems: peerWatch.ofKubo(view, missing) });
  }

  /** While the probes count as many peers, the last list is used for a while. */
  async function peersOf(client: DaemonClient): Promise<ReadonlySet<string>> {
    const count = deps.daemons().one('ipfs').view().finding?.facts.peer_count;
    const atMs = performance.now();
    if (listed === null || listed.peers.size !== count || atMs - listed.atMs > listedMsMax)
      listed = { peers: await connectedPeers(client, AbortSignal.timeout(askMsMax)), atMs };
    return listed.peers;
  }

  async function round(
    node: Pick<Node, 'mesh' | 'directory'>,
    client: DaemonClient,
  ): Promise<void> {
    const { isMember } = node.directory;
    // A removed node may keep its link, and its kubo must not be dialled.
    const links = node.mesh
      .links()
      .filter(({ connected, peerId }) => connected && isMember(peerId));
    const members = new Set(links.map(({ peerId }) => peerId));
    for (const member of idsOfMembers.keys()) if (!isMember(member)) idsOfMembers.delete(member);
    for (const member of kubos.keys()) if (!members.has(member)) kubos.delete(member);
    for (const member of dialable) if (!members.has(member)) dialable.delete(member);
    const peers = await peersOf(client);
    lastPeers = peers;
    const apart = [...members].filter((member) => !peers.has(kubos.get(member) ?? ''));
    if (apart.length > 0) listed = null;
    await report(client, peers);
    while (apart.length > askedMax) apart.splice(randomInt(apart.length), 1);
    // A member may have no such kubo, or a stopped one. The next round asks again.
    await Promise.allSettled(apart.map((member) => meet(node, member, client)));
  }

  const rounds = createReconcileLoop({
    name: 'connect-kubos',
    periodMs: roundMs,
    apartMs: roundMs,
    run: async () => {
      const node = deps.node();
      if (node !== null) await withKubo((client) => round(node, client));
    },
    onFailure: (error) => deps.onFailure("kubo was not connected to the members' kubos", error),
  });

  return {
    start: (): void => {
      if (!isWanted) return;
      deps.node()?.peers.serve(request, 'member', async () => {
        const own = await withKubo((client) =>
          kuboAddresses(client, AbortSignal.timeout(askMsMax)),
        );
        if (own === null) throw new AgentError('unavailable', 'kubo is not running');
        // A public kubo also has long relay and browser addresses, which would crowd these out.
        const plain = own.filter((address) => !/certhash|p2p-circuit/.test(address));
        return Buffer.from(plain.slice(0, addressesMax).join(' '));
      });
      deps.node()?.peers.serve(idRequest, 'member', async () => Buffer.from(await idHere()));
      rounds.start();
    },
    stop: rounds.stop,
    isInOtherNetwork,
    peers: (): KuboPeers => ({ connected: lastPeers, idsOfMembers }),
    /** The peer id of the kubo in which a member stores its copies; null if it does not say. */
    kuboIdOf: async (member: PeerId): Promise<string | null> => {
      const node = deps.node();
      if (node === null || (member === node.self && deps.kuboIsStore !== true)) return null;
      return (member === node.self ? idHere() : idOf(node, member)).catch(() => null);
    },
  };
}
