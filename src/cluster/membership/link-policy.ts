/**
 * Chooses the peers to which the mesh keeps links. Voters link to all voters, other nodes to a few.
 *
 * A node's view of the voters may be stale. A former voter that returns would wait for voters that
 * it no longer reaches, while the leader keeps no link to a standby. So while few members are
 * eligible to vote, all of them count as voters here. When there are many, a node that knows no
 * leader for longer than an election takes widens its search step by step. If it dialled all at
 * once, the death of a leader would make every node dial every other.
 *
 * Links stay open, so those of a leecher are bounded only if few nodes pick it. In a large cluster
 * the leechers therefore form a chain and a binary tree, in the order in which they joined. Each is
 * picked by at most three others, and gossip has short paths however few nodes store content.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Mesh, MeshLink, MeshPeer } from '../mesh/api.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { Directory } from '../replica/peer-directory.ts';

/** Up to this many eligible members form a full mesh. */
const fullMeshMax = 16;
/** Each such interval without a leader widens the search. */
const widenEveryMs: Ms = 5000;
/** Voters that a node reaches are probably only slow, so it waits this many times as long. */
const intervalsBesideVoters = 12;
/** The extra members after the first interval. The number doubles with each further one. */
const furtherFirst = 4;
/** A newcomer that has found no leader in this many intervals links to any members. */
const newcomerPausesMax = 6;

/** The peers that follow this node by id, so that not all nodes pick the same few. */
function nextAfter(self: PeerId, peers: readonly PeerId[], count: number): PeerId[] {
  const sorted = [...peers].sort();
  const after = sorted.filter((peer) => peer > self);
  return [...after, ...sorted.filter((peer) => peer < self)].slice(0, count);
}

/** Returns the rule for `MeshPeer.pick`. */
function picksOf(
  directory: Directory,
  known: number,
  pauses: number,
): (peer: PeerId) => MeshPeer['pick'] {
  const { members } = directory.configuration();
  // Until a newcomer has read the log up to its own record, it does not know the roles.
  if (!directory.isMember(directory.self)) {
    const waits = (members.length > 0 || known > fullMeshMax) && pauses < newcomerPausesMax;
    return () => (waits ? 'never' : undefined);
  }
  if (known <= fullMeshMax) return () => undefined;
  const leechers = members.flatMap(({ peerId, role }) => (role === 'leecher' ? peerId : []));
  const before = leechers.indexOf(directory.self) - 1;
  const parents = before < 0 ? [] : [leechers[before], leechers[Math.floor(before / 2)]];
  return (peer) => {
    if (directory.certificateOf(peer)?.role !== 'leecher') return undefined;
    return parents.includes(peer) ? 'first' : 'never';
  };
}

/** `pauses`: how often this node has widened its search since it last knew a leader. */
export function linkTargets(
  directory: Directory,
  leader: PeerId | null,
  pauses: number,
): MeshPeer[] {
  const known = directory.meshPeers();
  const mayVote = (peer: PeerId): boolean => directory.certificateOf(peer)?.votes === true;
  const eligible = known.map(({ peerId }) => peerId).filter(mayVote);
  const asVoters = new Set(eligible.length <= fullMeshMax ? eligible : []);
  if (leader !== null && mayVote(leader)) asVoters.add(leader);
  else if (pauses > 0 && mayVote(directory.self)) {
    // The mesh links to all voters only if this node counts as a voter itself.
    asVoters.add(directory.self);
    const count = furtherFirst * 2 ** (pauses - 1);
    for (const peer of nextAfter(directory.self, eligible, count)) asVoters.add(peer);
  }
  const pickOf = picksOf(directory, known.length, pauses);
  return known.map((peer) => {
    const pick = pickOf(peer.peerId);
    return { ...peer, votes: peer.votes || asVoters.has(peer.peerId), ...(pick && { pick }) };
  });
}

/** Whether a member of a large cluster has a link to a voter, or as a voter to a majority. */
function reachesVoters(directory: Directory, links: readonly MeshLink[]): boolean {
  const { members, voters } = directory.configuration();
  if (members.length <= fullMeshMax || !directory.isMember(directory.self)) return false;
  const linked = links.filter(({ peerId, connected }) => connected && voters.includes(peerId));
  return voters.includes(directory.self)
    ? linked.length + 1 > voters.length / 2
    : linked.length > 0;
}

/**
 * Updates the mesh at most once per event-loop tick, and only on a change. Returns the function
 * that stops the search timer.
 */
export function keepLinks(parts: {
  readonly mesh: Pick<Mesh, 'setPeers' | 'links'>;
  readonly directory: Directory;
  readonly leadership: Pick<Leadership, 'view' | 'onChange'>;
}): () => void {
  const { mesh, directory, leadership } = parts;
  let due = false;
  let lastTargets = '';
  let pauses = 0;
  let intervals = 0;
  let timer: NodeJS.Timeout | null = null;
  const update = (): void => {
    due = false;
    const targets = linkTargets(directory, leadership.view().leader, pauses);
    const text = JSON.stringify(targets);
    if (text === lastTargets) return;
    lastTargets = text;
    mesh.setPeers(targets);
  };
  const soon = (): void => {
    if (due) return;
    due = true;
    setImmediate(update);
  };
  const end = (): void => {
    if (timer !== null) clearInterval(timer);
    timer = null;
    pauses = 0;
    intervals = 0;
  };
  const watchLeader = (): void => {
    if (leadership.view().leader !== null) end();
    else
      timer ??= setInterval(() => {
        intervals += 1;
        if (intervals % intervalsBesideVoters > 0 && reachesVoters(directory, mesh.links())) return;
        pauses += 1;
        soon();
      }, widenEveryMs).unref();
  };
  directory.onChange(soon);
  leadership.onChange(() => {
    watchLeader();
    soon();
  });
  watchLeader();
  return end;
}
