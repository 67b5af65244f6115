/** The real leader with a real catalog, and scripted nodes that report every second. */
import { present } from '#base/assert.ts';
import { AgentError, type ErrorCode } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { CopySize, CopyStatus, LastState, Report } from '#base/wire/cluster/node-message.ts';
import type { PinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { LeaderCalls } from '#replication/leader/api.ts';
import { createLeader } from '#replication/leader/leader.ts';
import { type Limits, limits } from '#replication/machine/limits.ts';
import { certificateOf } from '../../../scenario/cluster.ts';
import { createPinCatalog, pinRecord } from '../pin-catalog.ts';
import { type Handlers, runMachine } from '../test-machine.ts';

export const graceMs = 20_000;
export const cidAt = (i: number): string => `pin${String(i).padStart(5, '0')}`;

/** Pins that need two copies, on `a` and `b`. */
export const pairs = (count: number): PinRecord[] =>
  Array.from({ length: count }, (_, i) => pinRecord(cidAt(i), ['a', 'b'], { min: 2, max: 2 }));

const pinOf = ({ cid, name, min, max, on, bytes }: PinPut): PinRecord =>
  pinRecord(cid, [], { name, min, max, bytes, ...(on && { on }) });

export class ScriptedNode {
  /** What it says about its unlisted copies. */
  says: 'vouching' | 'starting' | 'rehashing' | 'store-down' | 'overflow' | 'unstated' = 'vouching';
  /** Whether the work that ends its re-hash keeps advancing. */
  advances = false;
  /** It stops vouching for newer entries at this index. */
  through: number | null = null;
  listed: CopyStatus[] = [];
  /** Its answer to the leader's question for its own states; null: it does not answer. */
  holdings: CopyStatus[] | null = null;
  lastStates: LastState[] | undefined;
  lags: Report['lags'];
  lagsThrough: Report['lagsThrough'];
  isSilent = false;
  isDraining = false;
  bytesStored = 0;
  bytesFree = 1e12;
  garbageForMs: number | undefined;
  /** Its answer to `measure`. */
  sizeOf: (cid: string) => CopySize | null = () => null;
  /** How its orders fail. */
  fails: ErrorCode | null = null;
  /** Copies that a full re-hash finds damaged, although the challenged block is whole. */
  readonly damaged = new Set<string>();
  /** All its blocks differ from those of the others. */
  isRotten = false;
  readonly rehashed: string[] = [];
  released: readonly string[] = [];
}

interface Setting {
  readonly roles?: Readonly<Record<string, Role>>;
  readonly zones?: Readonly<Record<string, string>>;
  readonly limits?: Partial<Limits>;
}

export function startLeader(pins: readonly PinRecord[], setting: Setting = {}) {
  const { roles = { a: 'master', b: 'master', c: 'master' } } = setting;
  const catalog = createPinCatalog(pins);
  const members = Object.entries(roles).map(([peer, role]) => {
    return { ...certificateOf(peer, role), zone: setting.zones?.[peer] ?? '' };
  });
  const nodes = new Map(members.map(({ peerId }) => [peerId, new ScriptedNode()]));
  const node = (peer: string) => present(nodes.get(peer), peer);
  const own = { mayAct: true, paused: false, disconnected: [] as string[] };
  const settings = { rebalance: true, isUpdating: false, bytesPerSecond: 1e9 };
  /** Rows of the shared index, by key. */
  const rows = new Map<string, { value: object; version: number }>();
  const seen = { examined: 0, entries: [] as Command[] };
  const prng = createPrng(1);
  const clock = { monoMs: 0, skippedMs: 0 };
  let seq = 0;

  const handlers: Handlers<LeaderCalls> = {
    query: ({ name, args }) => {
      if (name === 'pins.getMany') seen.examined += (args as { cids: [] }).cids.length;
      if (name === 'index.get') {
        const { key } = args as { key: string };
        return rows.has(key) ? { key, ...rows.get(key) } : null;
      }
      return catalog.ask(name, args);
    },
    propose: (command) => {
      seen.entries.push(command);
      for (const one of command.type === 'batch' ? command.commands : [command]) {
        if (one.type === 'pin.put') catalog.put(pinOf(one));
        if (one.type === 'index.put') catalog.setRow(one.key, one.value);
        if (one.type === 'index.rm') catalog.setRow(one.key, null);
        if (one.type === 'pin.rm') catalog.remove(one.cid);
        if (one.type !== 'allocation.set') continue;
        catalog.allocate(one.cid, { peers: one.peers, reliesOn: one.reliesOn, reason: one.reason });
      }
      return { ok: true, index: catalog.appliedIndex(), version: 1, value: null };
    },
    order: ({ to, order }) => {
      const { fails, damaged, isRotten, rehashed } = node(to);
      if (fails !== null) throw new AgentError(fails, 'scripted');
      const proof = isRotten ? 'rotten' : 'whole';
      if (order.type === 'challenges') return { proof: null, blocks: null, proofs: [{ proof }] };
      if (order.type === 'measure')
        return { proof: null, blocks: null, sizes: order.cids.map(node(to).sizeOf) };
      if (order.type !== 'verify') return { proof, blocks: null };
      rehashed.push(order.cid);
      if (isRotten || damaged.has(order.cid)) throw new AgentError('damaged', 'a block is missing');
      return { proof: null, blocks: 1 };
    },
    holdings: ({ to }) => {
      const { holdings } = node(to);
      if (holdings === null) throw new AgentError('timeout', 'no answer');
      return holdings;
    },
  };
  const machine = createLeader(
    {
      term: 3,
      mayAct: () => own.mayAct,
      paused: () => own.paused,
      appliedIndex: catalog.appliedIndex,
      members: () => members,
      nameOf: (peer) => peer,
      healthOf: () => ({ health: 'healthy', flapsForMs: 0, state: 'alive', lastSeenMs: 0 }),
      isDraining: (peer) => node(peer).isDraining,
      disconnected: () => own.disconnected,
      graceMs: () => graceMs,
      repairBytesPerSecond: () => settings.bytesPerSecond,
      rebalances: () => settings.rebalance,
      isUpdating: () => settings.isUpdating,
      wallMs: () => clock.monoMs,
    },
    { limits: { ...limits, ...setting.limits }, prng, nonce: () => prng.hex(16) },
  );
  const run = runMachine(machine, handlers, clock);
  const reported = new Map<string, { seq: number; listed: CopyStatus[] }>();

  function claimOf(scripted: ScriptedNode): Pick<Report, 'state' | 'through'> {
    const { says, through: stuck, advances } = scripted;
    const through = stuck ?? catalog.appliedIndex();
    if (says === 'unstated') return { through: null };
    const progress = advances && { advancedAgoMs: 0 };
    if (says !== 'vouching') return { through: null, state: { type: says, forMs: 0, ...progress } };
    return { through, state: { type: says, through, appliedIndex: through } };
  }

  function report(from: string, change: Partial<Report> = {}) {
    const scripted = node(from);
    const last = reported.get(from);
    const { listed } = scripted;
    const kept = new Set(listed.map(({ cid }) => cid));
    reported.set(from, { seq: last ? last.seq + 1 : ++seq, listed });
    const sent: Report = {
      epoch: '0'.repeat(32),
      incarnation: 1,
      seq: present(reported.get(from), from).seq,
      full: last === undefined,
      more: false,
      pins: listed === last?.listed ? [] : listed,
      gone: last?.listed.flatMap(({ cid }) => (kept.has(cid) ? [] : cid)) ?? [],
      usage: { bytesStored: scripted.bytesStored, bytesFree: scripted.bytesFree, blocks: 0 },
      garbageForMs: scripted.garbageForMs,
      lastStates: scripted.lastStates,
      lags: scripted.lags,
      lagsThrough: scripted.lagsThrough,
      holdsContent: true,
      ...claimOf(scripted),
      ...change,
    };
    const answer = run.ask('report', { from, report: sent })();
    scripted.released = answer?.released ?? [];
    return answer;
  }

  /** Lets whole seconds pass, and returns the counts. */
  function settle(forMs = 6000) {
    for (let passedMs = 0; passedMs < forMs; passedMs += 1000) {
      for (const [peer, { isSilent }] of nodes) if (!isSilent) report(peer);
      run.post({ type: 'applied' });
      run.pass(1000);
    }
    const { underReplicated, checking } = machine.summary() ?? {};
    return { short: underReplicated, checking };
  }

  return { ...run, machine, catalog, handlers, node, own, rows, settings, seen, report, settle };
}
