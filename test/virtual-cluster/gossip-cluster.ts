/**
 * A calm cluster that has run for long, on a virtual clock: health and member records, the failure
 * detector, what is pushed and the exchange of records are the agents' own code; libp2p, signatures
 * and the network are not there. Bytes are counted as in `npm run bench -- scale`: gossipsub's
 * frames, and the questions and answers of the exchange.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { Ms, PeerId } from '#base/brand.ts';
import { createPrng, type Prng } from '#base/prng.ts';
import { decodeGossip, encodeGossip } from '#base/wire/cluster/gossip.ts';
import { votersFor } from '#cluster/consensus/voters.ts';
import type { HealthMessage } from '#cluster/health/rules/failure-detector.ts';
import { republishMs } from '#cluster/health/rules/publish-schedule.ts';
import { linkTargets } from '#cluster/membership/link-policy.ts';
import { createGossiper, exchangePauseMs, type Gossiper } from '#cluster/mesh/gossip.ts';
import { chooseNeighbours } from '#cluster/mesh/neighbours.ts';
import { announceAgainMs } from '#cluster/node/announce.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import { claimsFor, signCertificate } from '#cluster/trust/credentials.ts';
import { generateAuthority } from '#cluster/trust/signatures.ts';
import { createSharedRecords, type SharedRecords } from './shared-records.ts';
import { createVirtualClock, type VirtualClock } from './virtual-clock.ts';
import { createVirtualCluster, firstWord, incarnation } from './virtual-cluster.ts';
import { createVirtualPubsub } from './virtual-pubsub.ts';

const clusterId = '0123456789abcdef0123456789abcdef';

/** What an agent on an idle machine says of itself. */
const healthBody = (word: HealthMessage): Uint8Array =>
  encodeGossip('health', {
    type: 'health',
    score: 100,
    grade: 'healthy',
    reasons: [],
    components: [
      { name: 'agent', score: 100, weight: 3 },
      { name: 'machine', score: 100, weight: 2 },
      { name: 'mesh', score: 100, weight: 2 },
    ],
    resources: {
      cpuPercent: 12.3,
      memoryPercent: 34.5,
      diskPercent: 56.7,
      gpu: null,
      diskFreeBytes: 123_456_789_012,
      load: [0.12, 0.34, 0.56],
    },
    daemons: [],
    dialable: true,
    notDialledBy: [],
    networkKeys: { accepts: ['01234567'], sends: '01234567', file: null },
    ...word,
    accused: word.accused.map((one) => ({ ...one })),
  });

/** Says for each node, by its id, where it is, with a certificate as a master signs it. */
async function createMemberBodies(): Promise<
  (peerId: PeerId, name: string) => Promise<Uint8Array>
> {
  const pair = await generateAuthority();
  return async (peerId, name) => {
    const member = { name, role: 'worker', zone: 'default' } as const;
    const subject = { ...member, peerId, rank: 0, workersMayLead: true };
    const address = (port: number): string => `/ip4/10.11.12.13/tcp/${port}/p2p/${peerId}`;
    return encodeGossip('members', {
      ...member,
      type: 'member',
      addresses: [address(4001)],
      statusUrl: 'http://127.0.0.1:9099',
      content: { peerId, addresses: [address(4002)] },
      version: '0.1.0',
      incarnation,
      certificate: await signCertificate(pair, claimsFor(clusterId, subject, incarnation)),
    });
  };
}

/** The links that agents keep; the first one leads, and two fifths and two more may vote. */
function linksOf(ids: readonly PeerId[], prng: Prng): Map<PeerId, Set<PeerId>> {
  const mayVote = new Set(ids.slice(0, 2 + Math.floor((ids.length * 2) / 5)));
  const voters = [...mayVote].slice(0, votersFor(mayVote.size));
  const roleOf = (peer: PeerId) => (mayVote.has(peer) ? 'worker' : 'leecher');
  const members = ids.map((peerId) => ({ peerId, role: roleOf(peerId) }));
  const shared = {
    configuration: () => ({ members }),
    isMember: () => true,
    meshPeers: () =>
      ids.map((peerId) => ({ peerId, votes: voters.includes(peerId), addresses: [] })),
    certificateOf: (peer: PeerId) => ({ votes: mayVote.has(peer), role: roleOf(peer) }),
  };
  const links = new Map(ids.map((id) => [id, new Set<PeerId>()]));
  for (const self of ids) {
    const peers = linkTargets({ ...shared, self } as unknown as Directory, ids[0] ?? null, 0);
    for (const peer of chooseNeighbours({ self, peers, last: [], refresh: false, prng })) {
      links.get(self)?.add(peer);
      links.get(peer)?.add(self);
    }
  }
  return links;
}

async function createIds(count: number, prng: Prng): Promise<PeerId[]> {
  const ids: PeerId[] = [];
  for (let i = 0; i < count; i++) {
    const key = await generateKeyPairFromSeed('Ed25519', Buffer.from(prng.hex(32), 'hex'));
    ids.push(peerIdFromPrivateKey(key).toString());
  }
  return ids;
}

interface Member {
  readonly id: PeerId;
  readonly records: ReturnType<SharedRecords['of']>;
  readonly gossiper: Gossiper;
  readonly where: Uint8Array;
  /** With whom it exchanges records now. */
  partner: PeerId | null;
}

/** All hold the last records of all. */
function acquaint(members: readonly Member[], shared: SharedRecords): void {
  for (const { id: from, where } of members)
    for (const signed of [
      shared.sign({ topic: 'health', from, seq: 1, body: healthBody(firstWord) }),
      shared.sign({ topic: 'members', from, seq: 1, body: where }),
    ])
      for (const { records } of members) records.know(signed);
}

/** Says where it is and exchanges records with one of its links after the other, as agents do. */
function keepTalking(
  member: Member,
  parts: { clock: VirtualClock; prng: Prng; count: number; others: readonly PeerId[] },
): void {
  const { prng, others } = parts;
  const { nowMs, at } = parts.clock;
  const againMs = announceAgainMs(parts.count);
  const sayWhere = async (): Promise<void> => {
    at(nowMs() + againMs, sayWhere);
    await member.gossiper.publish('members', member.where);
  };
  const exchange = async (): Promise<void> => {
    at(nowMs() + exchangePauseMs(prng), exchange);
    member.partner = prng.pick(others);
    await member.gossiper.catchUp();
  };
  at(prng.range(0, againMs), sayWhere);
  at(exchangePauseMs(prng), exchange);
}

export interface GossipCluster {
  passUntil(ms: Ms): Promise<void>;
  /** Sent by all together so far. */
  bytes(): number;
  exchangesFailed(): number;
  /** Members that one of them does not call alive. */
  blamed(): number;
}

export async function createGossipCluster(options: {
  readonly seed: number;
  readonly count: number;
}): Promise<GossipCluster> {
  const { seed, count } = options;
  const prng = createPrng(seed);
  const clock = createVirtualClock();
  const { nowMs, passUntil } = clock;
  const ids = await createIds(count, prng);
  const links = linksOf(ids, prng);
  const pubsub = createVirtualPubsub({ clock, prng, links });
  const shared = createSharedRecords({ monoMs: nowMs, incarnation });
  const memberBody = await createMemberBodies();
  const members = new Map<PeerId, Member>();
  let exchanged = 0;

  const need = (id: PeerId): Member => {
    const member = members.get(id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  };

  const cluster = createVirtualCluster({
    seed,
    count,
    repeatMs: republishMs(count),
    linked: (a, b) => links.get(ids[a] ?? '')?.has(ids[b] ?? '') === true,
    gossip: {
      clock,
      names: ids,
      say: (from, word, again) => need(from).gossiper.publish('health', healthBody(word), again),
    },
  });

  for (const [i, id] of ids.entries()) {
    const records = shared.of(id);
    const gossiper = createGossiper({
      self: id,
      host: pubsub.hostOf(id),
      records,
      prng: prng.fork(),
      monoMs: nowMs,
      wallMs: () => incarnation + nowMs(),
      peers: () => [need(id).partner].filter((partner) => partner !== null),
      members: () => count,
      request: async (to, name, body) => {
        const answer = await need(to).gossiper.answer(id, name, body);
        exchanged += body.length + answer.length;
        return answer;
      },
      deliver: ({ topic, from, body }) => {
        const said = decodeGossip(topic, body);
        if (said.type === 'health') cluster.hear(id, from, said);
      },
    });
    // It takes pushes from now on; its own timer would count real time.
    gossiper.start();
    gossiper.stop();
    const where = await memberBody(id, `worker-${i + 1}`);
    members.set(id, { id, records, gossiper, where, partner: null });
  }

  const all = [...members.values()];
  acquaint(all, shared);
  for (const member of all)
    keepTalking(member, { clock, prng, count, others: [...(links.get(member.id) ?? [])] });
  return {
    passUntil,
    bytes: () => exchanged + pubsub.bytes(),
    exchangesFailed: () =>
      all.reduce((sum, { gossiper }) => sum + (gossiper.stats().exchanges_failed_total ?? 0), 0),
    blamed: () =>
      ids.filter((peer) => ids.some((by) => by !== peer && cluster.stateOf(by, peer) !== 'alive'))
        .length,
  };
}
