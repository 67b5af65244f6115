/**
 * The real holder on the node `me`, with a real catalog, a store in memory and a scripted leader.
 */
import { AgentError } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import type { CopyStatus, Report } from '#base/wire/cluster/node-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { HolderCalls, ScrubState } from '#replication/holder/api.ts';
import { createHolderMachine } from '#replication/holder/holder.ts';
import { type Limits, limits } from '#replication/machine/limits.ts';
import { pinStatus } from '../fake-engine.ts';
import { createPinCatalog } from '../pin-catalog.ts';
import { type Handlers, runMachine } from '../test-machine.ts';

export const scrubPeriodMs = 1_000_000;

interface Setting {
  readonly pins?: readonly PinRecord[];
  /** Complete copies in the store. */
  readonly held?: readonly string[];
  /** The leases in the store, by CID. */
  readonly leases?: Readonly<Record<string, { name: string; index: number }>>;
  readonly limits?: Partial<Limits>;
  readonly scrubState?: ScrubState | null;
  readonly startMs?: number;
  readonly seed?: number;
}

export function startHolder(setting: Setting = {}) {
  const catalog = createPinCatalog(setting.pins);
  const copies = new Map(setting.held?.map((cid) => [cid, pinStatus(cid)]));
  const clock = { monoMs: setting.startMs ?? 0, skippedMs: 0 };
  const node = { leader: 'leader' as string | null, paused: false, members: 3 };
  const leader = { released: [] as string[], listed: new Map<string, string>() };
  const seen = {
    reports: [] as Report[],
    fences: [] as number[],
    verified: [] as string[],
    spared: [] as (readonly string[])[],
    scrubState: null as ScrubState | null,
  };
  const leases = new Map(Object.entries(setting.leases ?? {}));
  const loose = new Set<string>();
  const handlers: Handlers<HolderCalls> = {
    query: ({ name, args }) => catalog.ask(name, args),
    propose: (fence) => seen.fences.push(fence.leases),
    'store.prepare': ({ cid, blocks, lease }) => {
      const copy = copies.get(cid) ?? pinStatus(cid, blocks.length > 0 ? 'pinned' : 'queued');
      leases.set(cid, lease);
      copies.set(cid, copy);
      return copy;
    },
    'store.endLeases': ({ cids }) => cids.map((cid) => leases.delete(cid)),
    'catalog.catchUp': () => {
      if (node.leader === null) throw new AgentError('no-quorum', 'no leader is known');
    },
    'store.pins': ({ after, limit }) =>
      [...copies.values()]
        .filter(({ cid }) => cid > (after ?? ''))
        .sort((a, b) => (a.cid < b.cid ? -1 : 1))
        .slice(0, limit),
    'store.pinsOf': ({ cids }) => cids.flatMap((cid) => copies.get(cid) ?? []),
    'store.pin': ({ cids }) => {
      for (const cid of cids) copies.set(cid, copies.get(cid) ?? pinStatus(cid, 'queued'));
      return [];
    },
    'store.unpin': ({ cid }) => {
      leases.delete(cid);
      copies.delete(cid);
    },
    'store.verify': ({ cid }) => ({ blocks: seen.verified.push(cid) }),
    'store.challenge': ({ cid, pick, nonce }) => `${nonce} ${cid} ${pick}`,
    'store.leases': () => [...leases].map(([cid, lease]) => ({ cid, ...lease, isOfEpoch: true })),
    'store.pinPushed': ({ asked }) => asked.flatMap((cid) => copies.get(cid) ?? []),
    'store.beginPass': () => undefined,
    'store.prove': ({ cid, blockIndex, nonce }) => `${nonce} ${cid} ${blockIndex}`,
    'store.usage': () => ({ bytesStored: 0, bytesFree: 1000, blocks: 0 }),
    'store.looseRoots': () => ({ cids: [...loose], next: null }),
    'store.abandoned': ({ cids }) => cids.filter((cid) => loose.has(cid)),
    'store.sizes': ({ cids }) => cids.map(() => null),
    'store.collect': ({ spared }) => {
      seen.spared.push(spared);
      return { blocks: 0, bytes: 0 };
    },
    'scrub.save': (state) => {
      seen.scrubState = state;
    },
    report: ({ report }) => {
      seen.reports.push(report);
      if (report.full) leader.listed.clear();
      for (const { cid, state } of report.pins) leader.listed.set(cid, state);
      for (const cid of report.gone) leader.listed.delete(cid);
      const { released } = leader;
      return { leads: true, resend: false, released, summary: null, flapsForMs: 0 };
    },
  };
  const machine = createHolderMachine(
    {
      self: 'me',
      incarnation: 1,
      epoch: () => 'e',
      appliedIndex: catalog.appliedIndex,
      leader: () => node.leader,
      members: () => node.members,
      holdsContent: () => true,
      paused: () => node.paused,
      wallMs: () => clock.monoMs,
    },
    {
      limits: { ...limits, ...setting.limits },
      prng: createPrng(setting.seed ?? 1),
      scrubPeriodMs,
      scrubState: setting.scrubState ?? null,
    },
  );
  const run = runMachine(machine, handlers, clock);
  return {
    ...run,
    machine,
    catalog,
    copies,
    node,
    leader,
    seen,
    loose,
    handlers,
    /** The store has changed a copy. */
    set: (cid: string, state: CopyStatus['state']) => {
      copies.set(cid, pinStatus(cid, state));
      run.post({ type: 'copy-changed', status: pinStatus(cid, state) });
    },
    /** Tells the holder of new entries, and lets it work. */
    applied: () => {
      run.post({ type: 'applied' });
      run.pass(1000);
    },
    state: () => seen.reports.at(-1)?.state,
    dropped: () =>
      run.events.flatMap((event) =>
        event.type === 'copy-forgotten' ? `${event.data.cid} ${event.data.reason}` : [],
      ),
  };
}
