/**
 * Plans changes to the `peer_lists` index. A row holds only what rarely changes about a node, so a
 * healthy, idle cluster writes nothing. Ages, latencies, usage and scores travel by gossip instead.
 */
import type { LogIndex, PeerId } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { Role } from '#base/wire/cluster/member.ts';

export interface PeerDetails {
  readonly peer: PeerId;
  readonly name: string;
  readonly role: Role;
  readonly zone: string;
  /** Multiaddrs of the mesh, in any order. */
  readonly addresses: readonly string[];
  readonly contentPeer: string | null;
  readonly contentAddresses: readonly string[];
  readonly statusUrl: string | null;
  readonly version: string;
  /** The peer's last health record, or null. */
  readonly health: Pick<HealthGossip, 'resources' | 'daemons'> | null;
}

export interface PeerRow {
  readonly key: PeerId;
  readonly value: Readonly<Record<string, unknown>>;
  readonly version: LogIndex;
}

/** Most addresses of one kind that a row keeps. */
const addressesMax = 32;

const tidy = (addresses: readonly string[]): string[] =>
  [...new Set(addresses)].sort().slice(0, addressesMax);

/** The row of a peer; equal details give equal rows. */
export function peerValue(facts: PeerDetails): Record<string, unknown> {
  const { resources = null, daemons = [] } = facts.health ?? {};
  return {
    name: facts.name,
    role: facts.role,
    zone: facts.zone,
    addresses: tidy(facts.addresses),
    contentPeer: facts.contentPeer,
    contentAddresses: tidy(facts.contentAddresses),
    statusUrl: facts.statusUrl,
    version: facts.version,
    capabilities: facts.contentPeer === null ? [] : ['content'],
    resources: resources && {
      ...resources.capacity,
      gpus: resources.gpu?.gpu_devices.map(({ name }) => name) ?? [],
    },
    daemons: daemons
      .filter(({ mode }) => mode !== 'off')
      .map(({ type, mode, state, version }) => ({ type, mode, state, version })),
  };
}

/** A peer ID of an Ed25519 key, which every node has. */
const peerIdText = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/;
/** The fields that `peerValue` writes, in order, without those that release 0.1.0 left out. */
const fieldsWritten = 'addresses,contentAddresses,contentPeer,name,role,statusUrl,version,zone';

/**
 * Whether a non-member's row has the shape that a leader writes. Other rows belong to users and
 * their programs, and the leader does not remove them.
 */
export function isWrittenByLeader({ key, value }: PeerRow): boolean {
  const { capabilities: _c, resources: _r, daemons: _d, ...older } = value;
  return peerIdText.test(key) && Object.keys(older).sort().join() === fieldsWritten;
}

/** Equal as JSON, whatever the order of keys; unknown keys of a stored row count as a change. */
function sameValue(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, at) => sameValue(item, b[at]));
  if (a === null || b === null || typeof a !== 'object' || typeof b !== 'object') return a === b;
  const [left, right] = [Object.entries(a).sort(byKey), Object.entries(b).sort(byKey)];
  return (
    left.length === right.length &&
    left.every(([key, value], at) => key === right[at]?.[0] && sameValue(value, right[at]?.[1]))
  );
}

const lastHealthIn = ({ value: { resources = null, daemons = [] } }: PeerRow): object => ({
  resources,
  daemons,
});

const byKey = ([a]: [string, unknown], [b]: [string, unknown]): number => (a < b ? -1 : 1);

/**
 * The commands that bring the rows up to date: new and changed peers are put, and rows of
 * non-members are removed. A member without current details keeps its last row.
 */
export function planPeerLists(input: {
  readonly rows: readonly PeerRow[];
  readonly facts: readonly PeerDetails[];
  readonly members: ReadonlySet<PeerId>;
}): SimpleCommand[] {
  const rows = new Map(input.rows.map((row) => [row.key, row]));
  const commands: SimpleCommand[] = [];
  for (const facts of input.facts) {
    if (!input.members.has(facts.peer)) continue;
    const row = rows.get(facts.peer);
    const value = peerValue(facts);
    // A new leader may not have heard the member's health yet.
    const kept = facts.health === null && row !== undefined ? lastHealthIn(row) : {};
    if (row !== undefined && sameValue(row.value, { ...value, ...kept })) continue;
    commands.push({
      type: 'index.put',
      index: 'peer_lists',
      key: facts.peer,
      value,
      expectedVersion: row?.version ?? 0,
    });
  }
  for (const { key, version } of input.rows) {
    if (input.members.has(key)) continue;
    commands.push({ type: 'index.rm', index: 'peer_lists', key, expectedVersion: version });
  }
  return commands;
}
