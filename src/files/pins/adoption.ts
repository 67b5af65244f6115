/**
 * Takes over the pins of an ipfs-cluster. The caller reads that cluster and sends its pins in
 * pages, so the agent never holds the whole pinset. Each page is committed with the rows that
 * record it, which makes every request safe to repeat.
 */

import { present } from '#base/assert.ts';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import {
  type AdoptionState,
  adoptionProgress,
  adoptionState,
  type Leftovers,
  type Progress,
  type TheirPeer,
  takeOver,
} from '#base/wire/replication/adoption-rows.ts';
import { type SharedPin, writeRow } from '#cluster/catalog/fleet/cluster-pins.ts';
import { commit, type Plan, type Propose } from '#cluster/replica/commit.ts';
import { removalsAllowed } from '#cluster/replica/unpin-guard.ts';
import { batchCommandsOf, intakeOf } from '#replication/adoption/intake.ts';
import {
  followsRemoval,
  removalRowOf,
  sharedPinRemoval,
  wasShared,
} from '#replication/adoption/removal-rules.ts';
import { listeningAt } from '#replication/adoption/state.ts';
import { ourCidOf } from '#replication/adoption/their-pins.ts';
import { latestRead, localRead, type PinDeps, plainWrite } from './api.ts';
import { pinCountOf, proposerOf } from './changes.ts';
import { type AdoptedRequest, planAdoptedRequests } from './requests/adopted.ts';

const timeoutMs = 30_000;
const fresh = latestRead(timeoutMs);

export interface TheirPins {
  /** Our node for each of their peers. */
  readonly nodes: Readonly<Record<PeerId, PeerId>>;
  readonly pins: readonly Parameters<typeof ourCidOf>[0][];
  readonly dryRun: boolean;
}

export interface TheirRemovals {
  readonly cids: readonly CidText[];
  /** Forgets that the pins were adopted, and leaves them. */
  readonly keep: boolean;
  readonly confirmMany: boolean;
  readonly dryRun: boolean;
}

export interface ShownAdoption {
  readonly peers: readonly {
    readonly id: string;
    readonly name: string;
    readonly node: { readonly peerId: PeerId; readonly name: string } | null;
    /** null until the node has acted on the present state. */
    readonly progress: Omit<Progress, 'stateVersion'> | null;
  }[];
  readonly isFinishing: boolean;
}

async function stateOf(
  deps: PinDeps,
  how = fresh,
): Promise<(AdoptionState & { version: number }) | null> {
  const row = adoptionState.read((await deps.query('index.get', adoptionState.at(), how)).value);
  return row && { ...row.value, version: row.version };
}

const sharesPinset = async (deps: PinDeps): Promise<boolean> =>
  (await deps.status()).content.engine === 'ipfs-cluster';

const proposerFor = (deps: PinDeps): Propose => proposerOf(deps, { ...plainWrite, timeoutMs });

async function progressOf(deps: PinDeps, node: PeerId, version: number) {
  const { value } = await deps.query('index.get', adoptionProgress.at(node), fresh);
  const row = adoptionProgress.read(value);
  if (row?.value.stateVersion !== version) return null;
  const { stateVersion: _, ...progress } = row.value;
  return progress;
}

async function shown(deps: PinDeps, state: AdoptionState, version: number): Promise<ShownAdoption> {
  const { members } = await deps.status();
  const peers = state.peers.map(async ({ id, name, node }) => {
    const member = members.find((each) => each.peerId === node);
    if (member === undefined) return { id, name, node: null, progress: null };
    const progress = await progressOf(deps, member.peerId, version);
    return { id, name, node: { peerId: member.peerId, name: member.name }, progress };
  });
  return { peers: await Promise.all(peers), isFinishing: state.isFinishing };
}

/** Finds the member on each peer's kubo. A peer that is down stays as it was last seen. */
async function matched(
  deps: PinDeps,
  peers: readonly TheirPeer[],
  old: AdoptionState | null,
): Promise<AdoptionState> {
  const earlier = old === null || old.isFinishing ? [] : old.peers;
  if (earlier.length > 0 && !earlier.some(({ id }) => peers.some((peer) => peer.id === id)))
    throw new AgentError(
      'conflict',
      'another ipfs-cluster is being adopted, with none of these peers; finish that one first',
    );
  const { members } = await deps.status();
  const storing = members.filter(({ role }) => role === 'master' || role === 'worker');
  const ids = await Promise.all(storing.map((member) => deps.daemons.kuboIdOf(member.peerId)));
  const byId = new Map<string, TheirPeer & { node?: string | null }>(
    earlier.map((peer) => [peer.id, peer]),
  );
  for (const peer of peers)
    if (peer.kubo !== '' || !byId.has(peer.id))
      byId.set(peer.id, { ...byId.get(peer.id), ...peer });
  const withNodes = [...byId.values()].map((peer) => {
    const known = storing.find((member) => member.peerId === peer.node);
    return { ...peer, node: (storing[ids.indexOf(peer.kubo)] ?? known)?.peerId ?? null };
  });
  return { peers: withNodes, isFinishing: false };
}

const otherPinset =
  'with the engine ipfs-cluster, adopt takes only a peer of the cluster that the agents use, and ' +
  'this peer knows none of theirs. To copy its pins, run: ipfs-cluster-ctl --enc=json pin ls | ' +
  'bellwether pin import -';

export async function matchPeers(deps: PinDeps, peers: readonly TheirPeer[], isDryRun: boolean) {
  const isShared = await sharesPinset(deps);
  const ids = new Set(peers.map(({ id }) => id));
  const federation = (await deps.query('federation.get', {}, fresh)).value;
  const isFederation = federation.peers.some(({ peerId }) => ids.has(peerId));
  // A pin has one row, and with this engine the rows record the pinset of the agents' peers.
  if (isShared && !isFederation) throw new AgentError('conflict', otherPinset);
  return commit(proposerFor(deps), async () => {
    const old = await stateOf(deps);
    const isNewSource = !isFederation && !old?.peers.some(({ id }) => ids.has(id));
    const state = await matched(deps, peers, old);
    // With one pinset no hand-over follows, so rebalancing must not wait for one.
    const recorded = isShared ? [] : [adoptionState.put('', state, old?.version ?? 0)];
    return {
      commands: isDryRun ? [] : [...recorded, takeOver.put('', {})],
      result: async (index) => ({ ...(await shown(deps, state, index ?? -1)), isNewSource }),
    };
  });
}

/** Reads the pins, and commits what `decide` makes of them in as many entries as that takes. */
async function decideAll<T extends { readonly commands: readonly SimpleCommand[] }>(
  deps: PinDeps,
  cids: readonly string[],
  isDryRun: boolean,
  decide: (known: readonly SharedPin[]) => T[] | Promise<T[]>,
): Promise<T[]> {
  const decided: T[] = [];
  async function planNext(): Promise<Plan<T[]>> {
    const { value } = await deps.query(
      'clusterPins.get',
      { cids: cids.slice(decided.length) },
      fresh,
    );
    const all = await decide(value);
    const [first] = isDryRun ? [] : batchCommandsOf(all.map(({ commands }) => commands));
    const commands = first?.type === 'batch' ? first.commands : [];
    const fitting = new Set(commands);
    const firstLeft = all.findIndex((one) => one.commands.some((each) => !fitting.has(each)));
    return { commands, result: () => (isDryRun || firstLeft < 0 ? all : all.slice(0, firstLeft)) };
  }
  while (decided.length < cids.length) decided.push(...(await commit(proposerFor(deps), planNext)));
  return decided;
}

export async function takePins(deps: PinDeps, body: TheirPins) {
  const listed = Map.groupBy(body.pins, ourCidOf);
  const context = {
    nodes: new Map(Object.entries(body.nodes)),
    usual: deps.copiesDefault,
    term: deps.leader().term,
    nowMs: deps.clusterWallMs(),
  };
  const decided = await decideAll(deps, [...listed.keys()], body.dryRun, (page) =>
    page.map((known) => ({
      cid: known.cid,
      ...intakeOf(present(listed.get(known.cid), 'the entries'), known, context),
    })),
  );
  return { results: decided.map(({ commands: _, ...result }) => result) };
}

/** The request that a pin becomes when its row is forgotten at the end of the adoption. */
function requestOf(known: SharedPin, nowMs: Ms): AdoptedRequest[] {
  const { pin, row } = known;
  if (pin === null || row?.requestId === undefined) return [];
  const ownsPin = wasShared(known, nowMs) && !known.isNeeded && !row.isOwn;
  return [{ id: row.requestId, pin, ownsPin }];
}

const removalOf = ({ cid, pin, row }: SharedPin) => ({
  cid,
  name: pin?.name ?? '',
  wasUnpinned: row?.held === 'unpinned',
});

export async function followRemovals(deps: PinDeps, body: TheirRemovals) {
  const total = await pinCountOf(deps, fresh);
  const nowMs = deps.clusterWallMs();
  // With one pinset, a pin that was made here is theirs to remove too.
  const isShared = await sharesPinset(deps);
  const isEnding = body.keep && !isShared && (await stateOf(deps))?.isFinishing === true;
  const decided = await decideAll(deps, [...new Set(body.cids)], body.dryRun, async (page) => {
    const wanted = isEnding ? page.flatMap((known) => requestOf(known, nowMs)) : [];
    const requests = await planAdoptedRequests(deps, wanted);
    return page.map((known) => {
      // With one pinset, the leader decides about each pin whose removal it does not hold.
      if (isShared && known.row?.held === undefined)
        return { result: known.pin === null ? 'none' : 'kept', commands: [] };
      if (!body.keep && followsRemoval(known, nowMs) && (isShared || !known.row?.isOwn))
        return {
          result: 'removed',
          removal: removalOf(known),
          commands: sharedPinRemoval(
            known,
            body.confirmMany ? null : total,
            isShared ? removalRowOf(known) : null,
          ),
        };
      const request = requests.get(known.cid) ?? [];
      const commands = known.row === null ? [] : [...request, writeRow(known, null)];
      const result = known.pin !== null && known.row?.digests ? 'kept' : 'none';
      return { result, commands, isRequest: request.length > 0 };
    });
  });
  const count = (wanted: string): number =>
    decided.filter(({ result }) => result === wanted).length;
  return {
    removed: count('removed'),
    kept: count('kept'),
    requests: decided.filter(({ isRequest }) => isRequest).length,
    allowed: removalsAllowed(total),
    pins: decided.flatMap(({ removal }) => removal ?? []),
  };
}

async function existingState(deps: PinDeps) {
  const state = await stateOf(deps);
  if (state !== null) return state;
  const restart = (await sharesPinset(deps)) ? 'restart the agents with the engine kubo, and ' : '';
  const text = `nothing is adopted yet; ${restart}run adopt ipfs-cluster URL first`;
  throw new AgentError('not-found', text);
}

export async function current(deps: PinDeps): Promise<ShownAdoption> {
  const state = await existingState(deps);
  return shown(deps, state, state.version);
}

/** A page of the CIDs that ipfs-cluster listed when it was last read. */
export const listedCids = async (deps: PinDeps, after: string | null, limit: number) =>
  (await deps.query('clusterPins.list', { after, limit }, fresh)).value;

/** Our node for each of their peers that has one, by their id. */
export async function adoptedNodes(deps: PinDeps): Promise<Map<string, PeerId>> {
  const peers = (await stateOf(deps, localRead))?.peers ?? [];
  return new Map(peers.flatMap(({ id, node }) => (node === null ? [] : [[id, node]])));
}

/**
 * A peer without a node, such as somebody's follower, can't change a kubo of ours and is not asked.
 * Only its own node can reach a peer that listens on loopback or behind a firewall.
 */
async function addressOf(deps: PinDeps, peer: AdoptionState['peers'][number], self: string) {
  if (peer.node === null) return null;
  const isLocal = peer.node === self;
  const seen = (await listeningAt(peer, isLocal)) ?? null;
  return seen !== null || isLocal ? seen : deps.daemons.adoptedPeerAt(peer.node);
}

/** Throws `conflict`. */
async function mustHaveStopped(deps: PinDeps, { peers }: AdoptionState): Promise<void> {
  if (await sharesPinset(deps))
    throw new AgentError('conflict', 'restart the agents with the engine kubo first');
  const { node: self } = await deps.status();
  const running = await Promise.all(
    peers.map(async (peer) => {
      const address = await addressOf(deps, peer, self.peerId);
      return address === null ? [] : `${peer.name || peer.id} (${address})`;
    }),
  );
  const names = running.flat().join(', ');
  if (names !== '') throw new AgentError('conflict', `stop these ipfs-cluster peers: ${names}`);
}

export async function finish(deps: PinDeps): Promise<ShownAdoption> {
  return commit(proposerFor(deps), async () => {
    const { version, ...state } = await existingState(deps);
    if (!state.isFinishing) await mustHaveStopped(deps, state);
    const next = { ...state, isFinishing: true };
    return {
      commands: state.isFinishing ? [] : [adoptionState.put('', next, version)],
      result: (index) => shown(deps, next, index ?? version),
    };
  });
}

/** The pins in the kubo of the member with this name that no agent made. Throws `not-found`. */
export async function leftovers(deps: PinDeps, name: string): Promise<Leftovers> {
  const member = (await deps.status()).members.find((each) => each.name === name);
  if (member === undefined) throw new AgentError('not-found', `there is no member ${name}`);
  return deps.daemons.leftoversOf(member.peerId);
}
