/**
 * Whom this node keeps links to, told to the mesh: voters link to all voters, everybody else to a
 * handful. What a node believes of the voters may be old: a former voter that comes back would wait
 * for word from voters it no longer reaches, while the leader keeps no link to a standby. So every
 * member that could vote counts as a voter here while they are few. Where they are many, a node
 * that knows no leader for longer than an election takes looks at a few more of them, and then at
 * ever more: all at once, at the death of a leader everybody would dial everybody.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { Mesh, MeshPeer } from '../../mesh/api.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { Directory } from '../replica/peer-directory.ts';

/** Members that could vote, up to which all of them are linked to each other. */
const fullMeshMax = 16;
/** Without a leader for each such pause, a node looks further. */
const lookFurtherMs: Ms = 5000;
/** So many members more after the first pause, twice as many after each that follows. */
const furtherFirst = 4;

/** Those that follow this node by id, so that not everybody asks the same few. */
function nextAfter(self: PeerId, peers: readonly PeerId[], count: number): PeerId[] {
  const sorted = [...peers].sort();
  const after = sorted.filter((peer) => peer > self);
  return [...after, ...sorted.filter((peer) => peer < self)].slice(0, count);
}

/** `pauses`: how often this node has looked further since it knows no leader. */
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
    // Only who counts as a voter itself keeps links to all of them.
    asVoters.add(directory.self);
    const count = furtherFirst * 2 ** (pauses - 1);
    for (const peer of nextAfter(directory.self, eligible, count)) asVoters.add(peer);
  }
  return known.map((peer) => ({ ...peer, votes: peer.votes || asVoters.has(peer.peerId) }));
}

/**
 * Changes of one turn are told together, and only what differs from the last time. Answers what
 * ends it.
 */
export function keepLinks(parts: {
  readonly mesh: Pick<Mesh, 'setPeers'>;
  readonly directory: Directory;
  readonly leadership: Pick<Leadership, 'view' | 'onChange'>;
}): () => void {
  const { mesh, directory, leadership } = parts;
  let due = false;
  let told = '';
  let pauses = 0;
  let timer: NodeJS.Timeout | null = null;
  const tell = (): void => {
    due = false;
    const targets = linkTargets(directory, leadership.view().leader, pauses);
    const text = JSON.stringify(targets);
    if (text === told) return;
    told = text;
    mesh.setPeers(targets);
  };
  const soon = (): void => {
    if (due) return;
    due = true;
    setImmediate(tell);
  };
  const end = (): void => {
    if (timer !== null) clearInterval(timer);
    timer = null;
    pauses = 0;
  };
  const look = (): void => {
    if (leadership.view().leader !== null) end();
    else
      timer ??= setInterval(() => {
        pauses += 1;
        soon();
      }, lookFurtherMs).unref();
  };
  directory.onChange(soon);
  leadership.onChange(() => {
    look();
    soon();
  });
  look();
  return end;
}
