/**
 * Runs the protection of users' kubo pins (user-pins.ts) on a node of the federation: periodically,
 * before its ipfs-cluster daemon starts, and when the leader announces a change of the pinset.
 */

import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { pagesOf } from '#base/system/pages.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { pinsetAnswerSchema } from '#base/wire/fleet/federation-message.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Node } from '#cluster/node/node.ts';
import { kuboChangesIn } from '#daemons/cluster/kubo-changes.ts';
import { isBrokenOff } from '#daemons/cluster/peer-pins.ts';
import { ownQueue, ownState } from '#daemons/cluster/rest.ts';
import type { Endpoint } from '#daemons/daemon-client.ts';
import { createDaemonClient, type DaemonClient, withClient } from '#daemons/daemon-client.ts';
import { isAgentsPin } from '#daemons/kubo/agent-pins.ts';
import {
  addPin,
  findKuboPin,
  listKuboPins,
  removePin,
  shield,
  unshield,
} from '#daemons/kubo/kubo-pins.ts';
import { createPinActivity } from '#daemons/kubo/pin-activity.ts';
import { openUserPinFile } from '#daemons/kubo/user-pin-file.ts';
import { restAfterListing } from '#daemons/listing-pace.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { everywhere } from '#replication/adoption/their-pins.ts';
import { wantedOf } from './mirrored-pin.ts';
import { createUserPins, type PinSources, type UserPins } from './user-pins.ts';

const roundMs: Ms = 3000;
/** While pins change, a round lists them all. Each so many add a period, up to `periodsMax`. */
const pinsPerPeriod = 2000;
const periodsMax = 10;
/** How long ipfs-cluster may take to carry a change out in kubo. */
const afterChangeMs: Ms = 45_000;
const askMsMax: Ms = 10_000;
const silentMsMax: Ms = 45_000;
const pageLimit = 500;
const request = 'pins-changing';

export interface PinGuardDeps {
  readonly dataFolder: string;
  readonly node: () => Pick<Node, 'self' | 'stores' | 'peers' | 'mesh' | 'directory'> | null;
  readonly daemons: () => Daemons;
  readonly record: () => FederationRecord | null;
  readonly nowMs: () => Ms;
  readonly wallMs: () => Ms;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

function catalogOf(
  { self, stores, directory }: Pick<Node, 'self' | 'stores' | 'directory'>,
  { wallMs, record }: PinGuardDeps,
): PinSources['catalog'] {
  const { catalog } = stores;
  return {
    all: async () => {
      const cids = new Set<string>();
      const read = async (after: string | null) =>
        (await catalog.query('pins.list', { after, limit: pageLimit })).value;
      for await (const { pins } of pagesOf(read)) for (const { cid } of pins) cids.add(cid);
      return cids;
    },
    ageMs: async (cid) => {
      const { value } = await catalog.query('pins.get', { cid });
      return value && wallMs() - value.createdAtMs;
    },
    isForThisPeer: async (cid) => {
      const { value } = await catalog.query('pins.get', { cid });
      const federation = record();
      const wanted = value && federation && wantedOf(value, federation, directory.isMember);
      const own = federation?.peers.find(({ node }) => node === self);
      return wanted?.max === everywhere || wanted?.peers.includes(own?.peerId ?? '') === true;
    },
    removals: async function* (above) {
      const read = async (after: string | null) =>
        (await catalog.query('tombstones.list', { above, after, limit: pageLimit })).value;
      for await (const { tombstones } of pagesOf(read))
        for (const { cid, removedIndex, removedAtMs } of tombstones)
          yield { cid, index: removedIndex, agoMs: wallMs() - removedAtMs };
    },
    isRemovedHere: async (cid) => {
      const [shared] = (await catalog.query('clusterPins.get', { cids: [cid] })).value;
      const { value } = await catalog.query('tombstones.get', { cid });
      // The leader commits a followed unpin together with the pin's row.
      return value !== null && value.removedIndex !== shared?.rowVersion;
    },
    tombstone: async (cid) => {
      const { value } = await catalog.query('tombstones.get', { cid });
      return value === null ? null : JSON.stringify(value);
    },
  };
}

export function createPinGuard(deps: PinGuardDeps) {
  const aborter = new AbortController();
  const stop = aborter.signal;
  let pins: UserPins | null = null;
  let listed = 0;
  /** The operator's own service has not answered since the last comparison. */
  let wasSilent = true;
  /** Until then a listing is needed only if something shows a change. */
  let restUntilMs: Ms = 0;
  let changedIndex = 0;
  let changedAtMs: Ms = 0;
  const activity = createPinActivity();
  /** The rounds in a row without a change of the catalog. */
  let quietRounds = 0;
  let hasRested = false;

  const ask = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    withDeadline(askMsMax, "checking users' kubo pins", work, stop);

  const kuboOf = (client: DaemonClient): PinSources['kubo'] => ({
    list: async () => {
      const what = "listing kubo's pins";
      const pins = await withDeadline(
        silentMsMax,
        what,
        (...how) => listKuboPins(client, ...how),
        stop,
      );
      listed = pins.size;
      for (const [cid, pin] of pins) if (isAgentsPin(cid, pin.name)) pins.delete(cid);
      return pins;
    },
    find: async (cid) => {
      const pin = await ask((signal) => findKuboPin(client, cid, signal));
      return pin === null || isAgentsPin(cid, pin.name) ? null : pin;
    },
    // No deadline, because kubo reads the whole DAG.
    add: (cid, pin) => addPin(client, cid, pin, stop),
    remove: (cid) => ask((signal) => removePin(client, cid, signal)),
    shield: (cid) => ask((signal) => shield(client, cid, signal)),
    unshield: (cid) => ask((signal) => unshield(client, cid, signal)),
  });

  function answering(type: string): Endpoint | null {
    const daemon = deps.daemons().one(type);
    const { state, checkError } = daemon.view();
    return state === 'running' && checkError === null ? daemon.endpoint() : null;
  }

  /** The API of this node's peer of the federation, if it runs. */
  function ownPeer(): Endpoint | null {
    const own = ownEntry();
    if (own === undefined || deps.daemons().one(own.kind).view().mode === 'off') return null;
    return answering(own.kind);
  }

  const ownEntry = () => deps.record()?.peers.find(({ node }) => node === deps.node()?.self);

  /** Whether a peer that does not answer may go on without `beforeStart`. */
  function isPeerSilent(): boolean {
    const kind = ownEntry()?.kind;
    const view = kind && deps.daemons().one(kind).view();
    return view !== undefined && (view.mode === 'external' || view.pid !== null);
  }

  function hasFailedWork(): boolean {
    const kind = ownEntry()?.kind;
    const problems = kind && deps.daemons().one(kind).view().finding?.problems;
    return problems?.some(isBrokenOff) ?? false;
  }

  async function failedUnpins(peer: DaemonClient): Promise<string[]> {
    const id = ownEntry()?.peerId ?? '';
    const queue = await withDeadline(
      silentMsMax,
      'ipfs-cluster',
      (...how) => ownQueue(peer, id, ...how),
      stop,
    );
    return [...queue].flatMap(([cid, state]) => (state === 'unpin_error' ? cid : []));
  }

  async function withSources(
    kubo: Endpoint | null,
    peer: Endpoint | null,
    work: (pins: UserPins, from: PinSources) => Promise<void>,
  ): Promise<void> {
    const node = deps.node();
    if (node === null || kubo === null) return;
    pins ??= createUserPins({
      file: openUserPinFile(deps.dataFolder),
      nowMs: deps.nowMs,
      onRestored: (cid) => deps.event('kubo-pin-restored', { cid }),
      onUnpinned: (cid) => deps.event('cluster-unpin', { cid }),
      onFailure: deps.onFailure,
    });
    const kuboClient = createDaemonClient(kubo);
    const peerClient = peer && createDaemonClient(peer);
    const stateOf = (cid: string): Promise<string> => {
      if (peerClient === null) throw new AgentError('unavailable', 'ipfs-cluster is not running');
      return ask((signal) => ownState(peerClient, cid, signal));
    };
    const kind = ownEntry()?.kind;
    let changes: ReturnType<typeof kuboChangesIn> | undefined;
    const lastChangeOf: PinSources['lastChangeOf'] = async (cid) => {
      changes ??= kuboChangesIn(kind === undefined ? null : deps.daemons().one(kind).output);
      return (await changes).get(cid) ?? null;
    };
    try {
      await work(pins, {
        lastChangeOf,
        failedUnpins: async () => (peerClient && hasFailedWork() ? failedUnpins(peerClient) : []),
        kubo: kuboOf(kuboClient),
        stateOf,
        catalog: catalogOf(node, deps),
      });
    } finally {
      await Promise.all([kuboClient.close(), peerClient?.close()]);
    }
  }

  /** A peer that is down removes nothing, and `beforeStart` covers the time. */
  async function whileRunning(work: Parameters<typeof withSources>[2]): Promise<void> {
    const peer = ownPeer();
    if (peer !== null) await withSources(answering('ipfs'), peer, work);
  }

  async function note(cid: string): Promise<void> {
    changedAtMs = deps.nowMs();
    const node = deps.node();
    const kubo = answering('ipfs');
    if (node === null) return;
    if (ownPeer() === null) {
      if (isPeerSilent())
        await withSources(kubo, null, (all, from) => all.beforeChangeWithoutPeer(from, cid));
    } else if (kubo === null)
      await pins?.beforeChangeWithoutKubo({ catalog: catalogOf(node, deps) }, cid);
    else await whileRunning((all, from) => all.beforeChange(from, cid));
  }

  function isQuiet(): boolean {
    const index = deps.node()?.stores.catalog.changedIndex() ?? 0;
    if (index !== changedIndex) changedAtMs = deps.nowMs();
    changedIndex = index;
    return !wasSilent && !hasFailedWork() && deps.nowMs() >= changedAtMs + afterChangeMs;
  }

  const periodsOfListing = (): number =>
    Math.min(periodsMax, 1 + Math.floor(listed / pinsPerPeriod));

  /** A user's new pin is unprotected until it is noted, so kubo's own commands end the rest. */
  async function rests(all: UserPins, from: PinSources): Promise<boolean> {
    const kubo = answering('ipfs');
    if (kubo === null) return false;
    const withKubo = <T>(work: (client: DaemonClient, signal: AbortSignal) => Promise<T>) =>
      withClient(kubo, (client) => ask((signal) => work(client, signal)));
    if (!isQuiet() || restAfterListing(listed) <= roundMs) {
      quietRounds = 0;
      await withKubo(activity.pause);
      return false;
    }
    quietRounds += 1;
    if ((await withKubo(activity.mayHavePinned)) || deps.nowMs() >= restUntilMs) return false;
    return quietRounds % periodsOfListing() !== 0 || all.seemsSettled(from);
  }

  async function compare(all: UserPins, from: PinSources): Promise<void> {
    const begunMs = deps.nowMs();
    hasRested = await rests(all, from);
    if (hasRested) return;
    if (wasSilent && deps.daemons().one('ipfs_cluster_service').view().mode === 'external')
      await all.afterSilence(from);
    wasSilent = false;
    await all.reconcile(from);
    restUntilMs = begunMs + restAfterListing(listed);
  }

  const rounds = createReconcileLoop({
    name: 'guard-user-pins',
    periodMs: roundMs,
    apartMs: roundMs,
    stretch: () => (hasRested ? 1 : periodsOfListing()),
    run: async () => {
      const begunMs = deps.nowMs();
      wasSilent ||= ownPeer() === null;
      await whileRunning(compare);
      return deps.nowMs() - begunMs;
    },
    onFailure: (error) => {
      if (!stop.aborted) deps.onFailure("users' kubo pins were not checked", error);
    },
  });

  return {
    beforeStart: (ranBefore: boolean): Promise<void> =>
      withSources(deps.daemons().one('ipfs').endpoint(), null, (all, from) =>
        all.beforeStart(from, ranBefore),
      ),
    /**
     * On the leader: resolves when every linked node of the federation has noted its users' pin of
     * this CID. The other nodes rely on their last round.
     */
    announceChange: async (cid: string): Promise<void> => {
      const node = deps.node();
      if (node === null) return;
      const links = node.mesh.links().filter(({ connected }) => connected);
      const linked = new Set(links.map(({ peerId }) => peerId));
      const body = encodeNodeMessage({ cids: [cid] });
      const others = (deps.record()?.peers ?? []).filter((peer) => linked.has(peer.node));
      const asked = others.map((peer) =>
        node.mesh.request(peer.node, request, body, { timeoutMs: askMsMax }).catch((thrown) => {
          // An agent that is starting has nothing to note yet.
          if (asAgentError(thrown).code !== 'not-built') throw thrown;
        }),
      );
      await Promise.all([note(cid), ...asked]);
    },
    start: (): void => {
      deps.node()?.peers.serve(request, 'member', async (_from, body) => {
        const { cids } = decodeNodeMessage(request, pinsetAnswerSchema.pick({ cids: true }), body);
        for (const cid of cids) await note(cid);
        return body;
      });
      rounds.start();
    },
    stop: (): Promise<void> => {
      aborter.abort();
      return rounds.stop();
    },
  };
}
