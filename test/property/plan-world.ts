/**
 * A small world for the planner: a real catalog, nodes with disks that fetch and delete as
 * nodes may (deletion only by what the catalog says), leaders that come and go. Time is rounds of a
 * minute. Every deletion is checked: at least `min` other disks must hold the pin.
 */
import { DatabaseSync } from 'node:sqlite';
import { assert } from '#base/assert.ts';
import type { Prng } from '#base/prng.ts';
import {
  type CommandResult,
  decodeResult,
  encodeEnvelope,
  type SimpleCommand,
} from '#base/wire/cluster/command.ts';
import { chainStart, type EntryKind, makeEntry } from '#base/wire/cluster/entry.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { mayDrop, type PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { type Action, commandOf } from '#replication/plan/action.ts';
import type { NodeView } from '#replication/plan/observed.ts';
import { createPlanRound, type Plan } from '#replication/plan/replication.ts';
import {
  type CopyView,
  copy,
  node as plainNode,
  withCopies,
} from '../unit/replication/plan/cluster.ts';

const roundMs = 60_000;
export const graceRounds = 3;
const session = 'a'.repeat(32);

interface WorldNode {
  readonly peer: string;
  readonly zone: string;
  readonly role: 'worker' | 'leecher';
  up: boolean;
  member: boolean;
  draining: boolean;
  /** Rounds since the current leader last heard it. */
  goneRounds: number;
  readonly disk: Set<string>;
}

function createLog() {
  const db = new DatabaseSync(':memory:');
  const catalog = openCatalog(db);
  let previousHash = chainStart;
  let seq = 0;
  const append = (kind: EntryKind, data: Uint8Array): Uint8Array => {
    const index = catalog.appliedIndex() + 1;
    const entry = makeEntry({ previousHash, epoch: '', index, term: 1, kind, data });
    previousHash = entry.hash;
    return catalog.apply([entry])[0]?.result ?? new Uint8Array();
  };
  const propose = (command: SimpleCommand): CommandResult => {
    const at = command.type === 'session.open' ? 0 : ++seq;
    const head = { v: 1, session, seq: at, atMs: 0, idempotency: null } as const;
    return decodeResult(append('command', encodeEnvelope({ ...head, command })));
  };
  propose({ type: 'session.open', node: 'leader' });
  return { db, catalog, propose };
}

export function createPlanWorld(
  prng: Prng,
  options: { nodes: number; pins: number; minLeast?: number },
) {
  const { db, catalog, propose } = createLog();
  const nodes: WorldNode[] = Array.from({ length: options.nodes }, (_, i) => ({
    peer: `node-${i}`,
    zone: `zone-${i % 2}`,
    role: i === 0 ? 'leecher' : 'worker',
    up: true,
    member: true,
    draining: false,
    goneRounds: 0,
    disk: new Set<string>(),
  }));
  let term = 1;
  let round = 0;
  const members = () => nodes.filter(({ member }) => member);
  const byPeer = new Map(nodes.map((node) => [node.peer, node]));

  const pins = (): PinRecord[] => {
    const all: PinRecord[] = [];
    for (let after: string | null = null; ;) {
      const page = queries['pins.list'](db, { after, limit: 7 }) as {
        pins: PinRecord[];
        next: string | null;
      };
      all.push(...page.pins);
      after = page.next;
      if (after === null) return all;
    }
  };

  const view = (node: WorldNode): NodeView => ({
    ...plainNode(node.peer),
    role: node.role,
    zone: node.zone,
    state: node.up ? 'alive' : node.goneRounds > 0 ? 'failed' : 'suspect',
    goneForMs: node.up ? null : node.goneRounds * roundMs,
    steadyForMs: 0,
    returnedAtIndex: 0,
    draining: node.draining,
    flapping: false,
    health: 'healthy',
    bytesFree: 2 ** 33,
    bytesQueued: 0,
  });

  const copiesOf = (cid: string): CopyView[] =>
    members()
      .filter(({ up, disk }) => up && disk.has(cid))
      .map(({ peer }) => copy(peer));

  const plan = (): Plan => {
    const all = pins();
    const made = createPlanRound({
      nodes: withCopies(members().map(view), all, copiesOf),
      term,
      wallMs: round,
      repairBytes: 20_000,
      prng,
      nowMs: 0,
      graceMs: graceRounds * roundMs,
      actionsMax: 8,
    });
    for (let at = 0; at < all.length; at += 5) made.page(all.slice(at, at + 5));
    return made.finish();
  };

  const execute = (action: Action): void => {
    const command = commandOf(action, term);
    if (command === null) return;
    const result = propose(command);
    if (!result.ok) assert(result.code === 'conflict', `${action.type}: ${result.detail}`);
  };

  /** Nodes that are up fetch what is theirs where a source is up, and drop what is not. */
  const work = (): void => {
    const all = pins();
    for (const node of nodes) {
      if (!node.up || !node.member) continue;
      for (const pin of all) {
        const { cid, min, allocation } = pin;
        const mine = allocation.peers.includes(node.peer);
        const source = nodes.some((other) => other.up && other.disk.has(cid));
        if (mine && source && prng.chance(0.6)) node.disk.add(cid);
        if (!mayDrop(pin, node.peer) || !node.disk.has(cid)) continue;
        const holders = nodes.filter((other) => other !== node && other.disk.has(cid)).length;
        assert(holders >= min, `round ${round}: ${node.peer} drops ${cid}, ${holders} others`);
        node.disk.delete(cid);
      }
    }
  };

  const tick = (): void => {
    round++;
    for (const node of nodes) node.goneRounds = node.up ? 0 : node.goneRounds + 1;
  };

  for (let i = 0; i < options.pins; i++) {
    const cid = `bafkreitest${String(i).padStart(4, '0')}`;
    const min = (options.minLeast ?? 1) + prng.int(2);
    const max = min + prng.int(2);
    const rest = { name: '', bytes: 1000, blocks: 1, labels: {}, expiresAtMs: null };
    propose({ type: 'pin.put', cid, min, max, expectedVersion: 0, ...rest });
    // Whoever added it holds it, allocated or not.
    prng.pick(nodes.filter(({ role }) => role === 'worker')).disk.add(cid);
  }

  return {
    nodes,
    members,
    pins,
    plan,
    execute,
    work,
    tick,
    catalog,
    verified: (pin: PinRecord): number =>
      pin.allocation.peers.filter(
        (peer) => byPeer.get(peer)?.up && byPeer.get(peer)?.disk.has(pin.cid),
      ).length,
    /** A new leader has heard everybody who is up just now. */
    newLeader: (): void => {
      term++;
      for (const node of nodes) node.goneRounds = 0;
    },
  };
}

export type PlanWorld = ReturnType<typeof createPlanWorld>;
