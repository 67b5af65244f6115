/**
 * Takes over the pins of an ipfs-cluster. The caller reads that cluster and sends its pins in
 * pages, so the agent never holds the whole pinset. Each page is committed with the rows that
 * record it, which makes every request safe to repeat.
 */

import { present } from '../base/assert.ts';
import type { CidText, PeerId } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { type SharedPin, writeRow } from '../catalog/cluster-pins.ts';
import { appliedOf, commit, type Plan } from '../node/replica/commit.ts';
import { removalsAllowed } from '../node/replica/unpin-guard.ts';
import { batchesOf, followsRemoval, intakeOf, removalOf } from '../replication/adoption/intake.ts';
import { listeningAt } from '../replication/adoption/state.ts';
import { ourCidOf } from '../replication/adoption/their-pins.ts';
import {
  type AdoptionState,
  adoptionProgress,
  adoptionState,
  type Progress,
  type TheirPeer,
} from '../wire/adoption-rows.ts';
import type { SimpleCommand } from '../wire/command.ts';
import { latestRead, localRead, type PinsetDeps, plainWrite } from './api.ts';
import { pinCountOf, proposerOf } from './pins/changes.ts';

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
  deps: PinsetDeps,
  how = fresh,
): Promise<(AdoptionState & { version: number }) | null> {
  const row = adoptionState.read((await deps.query('index.get', adoptionState.at(), how)).value);
  return row && { ...row.value, version: row.version };
}

async function putState(deps: PinsetDeps, state: AdoptionState, expectedVersion: number) {
  const put = adoptionState.put('', state, expectedVersion);
  return appliedOf(await deps.propose(put, { idempotency: null, timeoutMs })).index;
}

async function progressOf(deps: PinsetDeps, node: PeerId, version: number) {
  const { value } = await deps.query('index.get', adoptionProgress.at(node), fresh);
  const row = adoptionProgress.read(value);
  if (row?.value.stateVersion !== version) return null;
  const { stateVersion: _, ...progress } = row.value;
  return progress;
}

async function shown(
  deps: PinsetDeps,
  state: AdoptionState,
  version: number,
): Promise<ShownAdoption> {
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
export async function matchPeers(deps: PinsetDeps, peers: readonly TheirPeer[], isDryRun: boolean) {
  const old = await stateOf(deps);
  const earlier = old === null || old.isFinishing ? [] : old.peers;
  if (earlier.length > 0 && !earlier.some(({ id }) => peers.some((peer) => peer.id === id)))
    throw new AgentError(
      'conflict',
      'another ipfs-cluster is being adopted, with none of these peers; finish that one first',
    );
  const { members, content } = await deps.status();
  const storing = members.filter(({ role }) => role === 'master' || role === 'worker');
  const ids = await Promise.all(storing.map((member) => deps.daemons.kuboIdOf(member.peerId)));
  const byId = new Map<string, TheirPeer & { node?: string | null }>(
    earlier.map((peer) => [peer.id, peer]),
  );
  for (const peer of peers)
    if (peer.kubo !== '' || !byId.has(peer.id))
      byId.set(peer.id, { ...byId.get(peer.id), ...peer });
  const matched = [...byId.values()].map((peer) => {
    const known = storing.find((member) => member.peerId === peer.node);
    return { ...peer, node: (storing[ids.indexOf(peer.kubo)] ?? known)?.peerId ?? null };
  });
  const state = { peers: matched, isFinishing: false };
  // With one pinset no hand-over follows, and a recorded adoption would stop rebalancing for good.
  const isRecorded = !isDryRun && content.engine !== 'ipfs-cluster';
  return shown(deps, state, isRecorded ? await putState(deps, state, old?.version ?? 0) : -1);
}

/** Reads the pins, and commits what `decide` makes of them in as many entries as that takes. */
async function decideAll<T extends { readonly commands: readonly SimpleCommand[] }>(
  deps: PinsetDeps,
  cids: readonly string[],
  isDryRun: boolean,
  decide: (known: SharedPin) => T,
): Promise<T[]> {
  const decided: T[] = [];
  async function planNext(): Promise<Plan<T[]>> {
    const { value } = await deps.query(
      'clusterPins.get',
      { cids: cids.slice(decided.length) },
      fresh,
    );
    const all = value.map(decide);
    const [first] = isDryRun ? [] : batchesOf(all.map(({ commands }) => commands));
    const commands = first?.type === 'batch' ? first.commands : [];
    const fitting = new Set(commands);
    const firstLeft = all.findIndex((one) => one.commands.some((each) => !fitting.has(each)));
    return { commands, result: () => (isDryRun || firstLeft < 0 ? all : all.slice(0, firstLeft)) };
  }
  const propose = proposerOf(deps, { ...plainWrite, timeoutMs });
  while (decided.length < cids.length) decided.push(...(await commit(propose, planNext)));
  return decided;
}

export async function takePins(deps: PinsetDeps, body: TheirPins) {
  const listed = Map.groupBy(body.pins, ourCidOf);
  const context = {
    nodes: new Map(Object.entries(body.nodes)),
    usual: deps.copiesDefault,
    term: deps.leader().term,
    nowMs: deps.clusterWallMs(),
  };
  const decided = await decideAll(deps, [...listed.keys()], body.dryRun, (known) => ({
    cid: known.cid,
    ...intakeOf(present(listed.get(known.cid), 'the entries'), known, context),
  }));
  return { results: decided.map(({ commands: _, ...result }) => result) };
}

export async function followRemovals(deps: PinsetDeps, body: TheirRemovals) {
  const total = await pinCountOf(deps, fresh);
  const nowMs = deps.clusterWallMs();
  // With one pinset, a pin that was made here is theirs to remove too.
  const isShared = (await deps.status()).content.engine === 'ipfs-cluster';
  const decided = await decideAll(deps, [...new Set(body.cids)], body.dryRun, (known) => {
    if (!body.keep && followsRemoval(known, nowMs) && (isShared || !known.row?.isOwn))
      return { result: 'removed', commands: removalOf(known, body.confirmMany ? null : total) };
    const commands = known.row === null ? [] : [writeRow(known, null)];
    return { result: known.pin !== null && known.row?.digests ? 'kept' : 'none', commands };
  });
  const count = (wanted: string): number =>
    decided.filter(({ result }) => result === wanted).length;
  return { removed: count('removed'), kept: count('kept'), allowed: removalsAllowed(total) };
}

async function existingState(deps: PinsetDeps) {
  const state = await stateOf(deps);
  if (state !== null) return state;
  const isShared = (await deps.status()).content.engine === 'ipfs-cluster';
  const restart = isShared ? 'restart the agents with the engine kubo, and ' : '';
  const text = `nothing is adopted yet; ${restart}run adopt ipfs-cluster URL first`;
  throw new AgentError('not-found', text);
}

export async function current(deps: PinsetDeps): Promise<ShownAdoption> {
  const state = await existingState(deps);
  return shown(deps, state, state.version);
}

/** A page of the CIDs that ipfs-cluster listed when it was last read. */
export const listedCids = async (deps: PinsetDeps, after: string | null, limit: number) =>
  (await deps.query('clusterPins.list', { after, limit }, fresh)).value;

/** Our node for each of their peers that has one, by their id. */
export async function adoptedNodes(deps: PinsetDeps): Promise<Map<string, PeerId>> {
  const peers = (await stateOf(deps, localRead))?.peers ?? [];
  return new Map(peers.flatMap(({ id, node }) => (node === null ? [] : [[id, node]])));
}

/** Only its own node can reach a peer that listens on loopback or behind a firewall. */
async function addressOf(deps: PinsetDeps, peer: AdoptionState['peers'][number], self: string) {
  const isLocal = peer.node === self;
  const seen = (await listeningAt(peer, isLocal)) ?? null;
  if (seen !== null || isLocal || peer.node === null) return seen;
  return deps.daemons.adoptedPeerAt(peer.node);
}

export async function finish(deps: PinsetDeps): Promise<ShownAdoption> {
  const { version, ...state } = await existingState(deps);
  if (state.isFinishing) return shown(deps, state, version);
  const { node: self, content } = await deps.status();
  if (content.engine === 'ipfs-cluster')
    throw new AgentError('conflict', 'restart the agents with the engine kubo first');
  const running = await Promise.all(
    state.peers.map(async (peer) => {
      const address = await addressOf(deps, peer, self.peerId);
      return address === null ? [] : `${peer.name || peer.id} (${address})`;
    }),
  );
  const names = running.flat().join(', ');
  if (names !== '') throw new AgentError('conflict', `stop these ipfs-cluster peers: ${names}`);
  const next = { ...state, isFinishing: true };
  return shown(deps, next, await putState(deps, next, version));
}
