/**
 * The routes behind `adopt ipfs-cluster`. The command reads the other cluster and sends its pins in
 * pages, so the agent never holds the whole pinset. Each page is committed with the rows that
 * record it, which makes every request safe to repeat.
 */
import { z } from 'zod';
import { present } from '../../base/assert.ts';
import { AgentError } from '../../base/error.ts';
import { type SharedPin, writeRow } from '../../catalog/cluster-pins.ts';
import { usersPinsIn } from '../../catalog/query-records.ts';
import { allocationSchema } from '../../daemons/cluster/rest.ts';
import { appliedOf } from '../../node/replica/commit.ts';
import { removalsAllowed } from '../../node/replica/unpin-guard.ts';
import {
  batchesOf,
  followsRemoval,
  intakeOf,
  removalOf,
} from '../../replication/adoption/intake.ts';
import { listeningAt } from '../../replication/adoption/state.ts';
import { ourCidOf } from '../../replication/adoption/their-pins.ts';
import {
  type AdoptionState,
  type Progress,
  progressRow,
  stateRow,
  type TheirPeer,
  theirPeerSchema,
} from '../../wire/adoption-rows.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { cid, peerId } from '../../wire/fields.ts';
import type { Agent } from '../agent.ts';
import { after, limit } from '../server/fields.ts';
import { type Route, route, type Sent } from '../server/route.ts';

const timeoutMs = 30_000;
const fresh = { consistency: 'linearizable', timeoutMs } as const;
const pinsMax = 300;
const peersMax = 1000;
/** How often a page is compared anew because its pins were changed meanwhile. */
const attemptsMax = 5;

const dryRun = z.boolean().default(false);
const pinsBody = z.strictObject({
  /** Our node for each of their peers. */
  nodes: z.record(peerId, peerId),
  pins: z.array(allocationSchema).max(pinsMax),
  dryRun,
});
const removalsBody = z.strictObject({
  cids: z.array(cid).max(pinsMax),
  /** Forgets that the pins were adopted, and leaves them. */
  keep: z.boolean().default(false),
  confirmMany: z.boolean().default(false),
  dryRun,
});

async function stateOf(agent: Agent): Promise<(AdoptionState & { version: number }) | null> {
  const { value: row } = await agent.query('index.get', stateRow, fresh);
  return row && { ...(row.value as unknown as AdoptionState), version: row.version };
}

async function putState(agent: Agent, state: AdoptionState, expectedVersion: number) {
  const put = { type: 'index.put', ...stateRow, value: { ...state }, expectedVersion } as const;
  return appliedOf(await agent.propose(put, { idempotency: null, timeoutMs })).index;
}

async function shown(
  agent: Agent,
  state: AdoptionState,
  version: number,
): Promise<Sent<'Adoption'>> {
  const { members } = await agent.status();
  const peers = state.peers.map(async ({ id, name, node }) => {
    const member = members.find((each) => each.peerId === node);
    const row = member && (await agent.query('index.get', progressRow(member.peerId), fresh)).value;
    const { stateVersion, ...progress } = (row?.value ?? {}) as unknown as Progress;
    return {
      id,
      name,
      node: member ? { peerId: member.peerId, name: member.name } : null,
      progress: stateVersion === version ? progress : null,
    };
  });
  return { peers: await Promise.all(peers), isFinishing: state.isFinishing };
}

/** Finds the member on each peer's kubo. A peer that is down stays as it was last seen. */
async function matchPeers(agent: Agent, peers: readonly TheirPeer[], isDryRun: boolean) {
  const old = await stateOf(agent);
  const earlier = old === null || old.isFinishing ? [] : old.peers;
  if (earlier.length > 0 && !earlier.some(({ id }) => peers.some((peer) => peer.id === id)))
    throw new AgentError(
      'conflict',
      'another ipfs-cluster is being adopted, with none of these peers; finish that one first',
    );
  const { members, content } = await agent.status();
  const storing = members.filter(({ role }) => role === 'master' || role === 'worker');
  const ids = await Promise.all(storing.map((member) => agent.daemons.kuboIdOf(member.peerId)));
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
  return shown(agent, state, isRecorded ? await putState(agent, state, old?.version ?? 0) : -1);
}

/** Reads the pins, and commits what `decide` makes of them. */
async function decideAll<T extends { readonly commands: readonly SimpleCommand[] }>(
  agent: Agent,
  cids: readonly string[],
  isDryRun: boolean,
  decide: (known: SharedPin) => T,
): Promise<T[]> {
  for (let attempt = 1; ; attempt++) {
    const { value } = await agent.query('clusterPins.get', { cids: [...cids] }, fresh);
    const decided = value.map(decide);
    try {
      for (const batch of isDryRun ? [] : batchesOf(decided.map(({ commands }) => commands)))
        appliedOf(await agent.propose(batch, { idempotency: null, timeoutMs }));
      return decided;
    } catch (thrown) {
      const isOutdated = thrown instanceof AgentError && thrown.code === 'conflict';
      if (!isOutdated || attempt === attemptsMax) throw thrown;
    }
  }
}

async function takePins(agent: Agent, body: z.infer<typeof pinsBody>) {
  const listed = Map.groupBy(body.pins, ourCidOf);
  const context = {
    nodes: new Map(Object.entries(body.nodes)),
    usual: agent.copiesDefault,
    term: agent.leader().term,
    nowMs: agent.clusterWallMs(),
  };
  const decided = await decideAll(agent, [...listed.keys()], body.dryRun, (known) => ({
    cid: known.cid,
    ...intakeOf(present(listed.get(known.cid), 'the entries'), known, context),
  }));
  return { results: decided.map(({ commands: _, ...result }) => result) };
}

async function followRemovals(agent: Agent, body: z.infer<typeof removalsBody>) {
  const total = usersPinsIn((await agent.query('stats', {}, fresh)).value);
  const nowMs = agent.clusterWallMs();
  // With one pinset, a pin that was made here is theirs to remove too.
  const isShared = (await agent.status()).content.engine === 'ipfs-cluster';
  const decided = await decideAll(agent, [...new Set(body.cids)], body.dryRun, (known) => {
    if (!body.keep && followsRemoval(known, nowMs) && (isShared || !known.row?.isOwn))
      return { result: 'removed', commands: removalOf(known, body.confirmMany ? null : total) };
    const commands = known.row === null ? [] : [writeRow(known, null)];
    return { result: known.pin !== null && known.row?.digests ? 'kept' : 'none', commands };
  });
  const count = (wanted: string): number =>
    decided.filter(({ result }) => result === wanted).length;
  return { removed: count('removed'), kept: count('kept'), allowed: removalsAllowed(total) };
}

async function existingState(agent: Agent) {
  const state = await stateOf(agent);
  if (state !== null) return state;
  const isShared = (await agent.status()).content.engine === 'ipfs-cluster';
  const restart = isShared ? 'restart the agents with the engine kubo, and ' : '';
  const text = `nothing is adopted yet; ${restart}run adopt ipfs-cluster URL first`;
  throw new AgentError('not-found', text);
}

/** Only its own node can reach a peer that listens on loopback or behind a firewall. */
async function addressOf(agent: Agent, peer: AdoptionState['peers'][number], self: string) {
  const isLocal = peer.node === self;
  const seen = (await listeningAt(peer, isLocal)) ?? null;
  if (seen !== null || isLocal || peer.node === null) return seen;
  return agent.daemons.adoptedPeerAt(peer.node);
}

async function finish(agent: Agent) {
  const { version, ...state } = await existingState(agent);
  if (state.isFinishing) return shown(agent, state, version);
  const { node: self, content } = await agent.status();
  if (content.engine === 'ipfs-cluster')
    throw new AgentError('conflict', 'restart the agents with the engine kubo first');
  const running = await Promise.all(
    state.peers.map(async (peer) => {
      const address = await addressOf(agent, peer, self.peerId);
      return address === null ? [] : `${peer.name || peer.id} (${address})`;
    }),
  );
  const names = running.flat().join(', ');
  if (names !== '') throw new AgentError('conflict', `stop these ipfs-cluster peers: ${names}`);
  const next = { ...state, isFinishing: true };
  return shown(agent, next, await putState(agent, next, version));
}

const adoption = { 200: { description: 'Their peers and our nodes', schema: 'Adoption' } } as const;

export const createAdoptionRoutes = (agent: Agent): Route[] => [
  route({
    operationId: 'getAdoption',
    method: 'GET',
    url: '/v1/adoption',
    summary: 'The ipfs-cluster that is being adopted',
    access: 'read',
    answers: { ...adoption, 404: { description: 'There is none' } },
    handle: async () => {
      const state = await existingState(agent);
      return shown(agent, state, state.version);
    },
  }),
  route({
    operationId: 'adoptPeers',
    method: 'POST',
    url: '/v1/adoption/peers',
    summary: 'Records the peers of an ipfs-cluster, each with the member that uses its kubo',
    access: 'write',
    body: z.strictObject({ peers: z.array(theirPeerSchema).min(1).max(peersMax), dryRun }),
    answers: { ...adoption, 409: { description: 'Another one is being adopted' } },
    handle: ({ body }) => matchPeers(agent, body.peers, body.dryRun),
  }),
  route({
    operationId: 'adoptPins',
    method: 'POST',
    url: '/v1/adoption/pins',
    summary: "Takes a page of ipfs-cluster's pins with their allocations, or their changes",
    access: 'write',
    body: pinsBody,
    answers: { 200: { description: 'One result for each pin here', schema: 'AdoptedPins' } },
    handle: ({ body }) => takePins(agent, body),
  }),
  route({
    operationId: 'listAdoptedPins',
    method: 'GET',
    url: '/v1/adoption/pins',
    summary: 'The CIDs that ipfs-cluster listed when it was last read',
    access: 'read',
    query: z.strictObject({ after, limit }),
    answers: { 200: { description: 'A page, in order', schema: 'AdoptedCids' } },
    handle: async ({ query }) =>
      (await agent.query('clusterPins.list', { ...query, after: query.after ?? null }, fresh))
        .value,
  }),
  route({
    operationId: 'adoptRemovals',
    method: 'POST',
    url: '/v1/adoption/removals',
    summary: 'Removes adopted pins that ipfs-cluster no longer lists',
    access: 'write',
    body: removalsBody,
    answers: {
      200: { description: 'The counts', schema: 'AdoptedRemovals' },
      409: { description: '`needs-confirmation`: too many removals' },
    },
    handle: ({ body }) => followRemovals(agent, body),
  }),
  route({
    operationId: 'finishAdoption',
    method: 'POST',
    url: '/v1/adoption/finish',
    summary: "Has each node take over its stopped peer's kubo pins",
    access: 'write',
    answers: { ...adoption, 409: { description: 'A peer still runs' } },
    handle: () => finish(agent),
  }),
];
