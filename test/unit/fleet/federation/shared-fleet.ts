/** Agents with the engine ipfs-cluster on model services. The catalog and the rounds are real. */
import { createHash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { pagesAfter } from '#base/system/pages.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import { type PinRequest, pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { queries } from '#cluster/catalog/queries.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createMirrorChanges, type MirrorTarget } from '#fleet/federation/mirror-changes.ts';
import { peerAnswersOf } from '#fleet/federation/peer-pinsets.ts';
import { readServicePinset } from '#fleet/federation/service-pinset.ts';
import { createSharedPinset, type SharedPinsetDeps } from '#fleet/federation/shared-pinset.ts';
import { createSightings } from '#fleet/federation/sightings.ts';
import { createWitness, type OwnService, type WitnessDeps } from '#fleet/federation/witness.ts';
import type { ListedMark } from '#replication/adoption/removal-rules.ts';
import { firstAllocation } from '#replication/plan/first-allocation.ts';
import { createBench } from '../../cluster/catalog/log-writer.ts';
import { createService, type Service } from './crdt-services.ts';

const hashOf = (n: number) => create(0x12, createHash('sha256').update(`${n}`).digest());
export const cidOf = (n: number): string => CID.createV1(0x70, hashOf(n)).toString();
export const version0Of = (n: number): string => CID.createV0(hashOf(n)).toString();

export interface FleetOptions {
  readonly isExternal?: boolean;
  readonly isForeign?: boolean;
  readonly tombstonesMax?: number;
  /** Replaces parts of what a round depends on, to plant a bug. */
  readonly plant?: (deps: SharedPinsetDeps) => Partial<SharedPinsetDeps>;
  readonly plantInWitness?: (deps: WitnessDeps) => Partial<WitnessDeps>;
  /** Falsifies what a round reads about each pin. */
  readonly plantInRows?: (known: SharedPin) => SharedPin;
}

interface Agent {
  readonly service: Service;
  readonly change: ReturnType<typeof createMirrorChanges>;
  readonly sightings: ReturnType<typeof createSightings>;
  readonly witness: ReturnType<typeof createWitness>;
  readonly shared: ReturnType<typeof createSharedPinset>;
  readonly deps: SharedPinsetDeps;
}

export function createSharedFleet(options: FleetOptions = {}) {
  const { isExternal = false, isForeign = isExternal, tombstonesMax } = options;
  const bench = createBench(tombstonesMax === undefined ? {} : { tombstonesMax });
  const nodes = ['a', 'b', 'c'];
  const peerIds = nodes.map((node) => `peer-${node}`);
  const world = {
    wallMs: 1_000_000,
    /** How far the clock moves with each write. */
    tickMs: 1000,
    leader: 0,
    epoch: 'first',
    /** Why removals fail. `needs-confirmation` is the guard on many removals. */
    refusal: null as 'needs-confirmation' | 'unavailable' | null,
    /** Whether the agents can tell their services' processes apart. */
    knowsProcesses: true,
    /** Whether a round lasts long enough to commit the rows of the entries that it has added. */
    recordsAdded: true,
    /** Whether the leader dies before it can commit the rows of what it has written there. */
    losesRows: false,
    /** The services whose agents do not answer the leader. */
    silent: new Set<Service>(),
    /** The services whose agents have no link to the leader. */
    away: new Set<Service>(),
    /** Runs while the leader waits for the other services' answers. */
    whileAsking: (_cids: readonly string[]): unknown => null,
    /** Runs while the leader waits for the members to note a change that it is about to make. */
    whileAnnouncing: (_cid: string): unknown => null,
  };
  function tick(): number {
    world.wallMs += world.tickMs;
    return world.wallMs;
  }
  const services = peerIds.map((peerId) => createService(peerId, peerIds, tick));
  const kind = 'ipfs_cluster_service' as const;
  const peers = nodes.map((node) => ({ node, kind, peerId: `peer-${node}`, addresses: [] }));
  const record = { secret: 's', peers };
  const events: string[] = [];
  const removed: string[] = [];

  const run = (command: Command) => bench.run(command, { atMs: world.wallMs });
  async function propose(command: Command) {
    if (world.refusal !== null && JSON.stringify(command).includes('ofPins'))
      throw new AgentError(world.refusal, 'the removal was refused');
    return world.losesRows ? { ok: false } : run(command);
  }
  async function query(name: 'stats' | 'clusterPins.get', args: never) {
    const { plantInRows = (known) => known } = options;
    if (name === 'clusterPins.get')
      return { value: queries[name](bench.db, args).map(plantInRows) };
    return { value: queries[name](bench.db, args) };
  }
  const node = {
    self: 'a',
    stores: { catalog: { query, appliedIndex: () => bench.log.index() } },
    directory: { isMember: () => true },
    replica: { mayAct: () => ({ term: 1 }), proposer: { propose } },
  };

  /** What each agent has on its disk. */
  const marks = new Map<Service, ListedMark>();
  const requests = { find: 0, each: 0 };
  const asked = (service: Service): OwnService => ({
    find: async (cid) => {
      requests.find += 1;
      return service.get(cid);
    },
    each: async (visit) => {
      requests.each += 1;
      for (const entry of service.list()) visit(entry);
    },
  });

  function startAgent(service: Service): Agent {
    const wallMs = (): number => world.wallMs;
    const event = (type: string): void => void events.push(type);
    const serviceProcess = async () => (world.knowsProcesses ? service.process() : null);
    const sightings = createSightings(serviceProcess, wallMs);
    const witnessDeps: WitnessDeps = {
      sightings,
      file: {
        read: () => marks.get(service) ?? null,
        write: async (mark) => void marks.set(service, mark),
      },
      epoch: () => world.epoch,
      appliedIndex: () => bench.log.index(),
      query: (async (name: 'stats', args: never) => (await query(name, args)).value) as never,
    };
    const witness = createWitness({ ...witnessDeps, ...options.plantInWitness?.(witnessDeps) });
    const change = createMirrorChanges(
      {
        daemons: () => ({ one: () => ({ endpoint: () => null }) }) as unknown as Daemons,
        record: () => record,
        car: async function* () {},
        announceChange: async (cid) => void world.whileAnnouncing(cid),
        capacity: { lacking: () => null },
        proofs: { prove: async () => true },
        sightings,
        wallMs,
        event,
      },
      AbortSignal.any([]),
    );
    const deps: SharedPinsetDeps = {
      change,
      witness,
      isExternal,
      isForeign,
      proofs: { isDue: () => true },
      copiesDefault: { min: 2, max: 3 },
      wallMs,
      event,
      askPeers: async (pins) => {
        const cids = pins.flatMap(({ spellings }) => spellings);
        world.whileAsking(cids);
        const linked = agents.filter(
          (one) => one.service !== service && !world.away.has(one.service),
        );
        const answers = linked
          .filter((one) => !world.silent.has(one.service))
          .map((one) => one.witness.answer(asked(one.service), cids, pins));
        const counts = { others: services.length - 1, linked: linked.length };
        return peerAnswersOf(pins, await Promise.all(answers), counts);
      },
      onWork: () => undefined,
      onRemoved: ({ cid }) => void removed.push(cid),
      onFailure: (_text, error) => {
        throw error;
      },
    };
    const shared = createSharedPinset({ ...deps, ...options.plant?.(deps) });
    return { service, change, sightings, witness, shared, deps };
  }
  const agents: Agent[] = services.map(startAgent);
  const leader = () => present(agents[world.leader], 'the leader');
  const pins = () =>
    [
      ...pagesAfter<PinRecord>(
        (last) => queries['pins.list'](bench.db, { after: last?.cid ?? null, limit: 1000 }).pins,
      ),
    ].flat();

  /** `meanwhile` runs after the pinset was listed. */
  async function round(meanwhile = (): unknown => null) {
    const { service, sightings, shared } = leader();
    await sightings.checkProcess();
    const signal = AbortSignal.any([]);
    const there = await readServicePinset(service.client, signal, () => {}, sightings.recorder());
    meanwhile();
    const to = { client: service.client, node } as unknown as MirrorTarget;
    await shared.takeIn({ to, record, there }, false);
    const ours = pins().map(({ cid }) => cid);
    const cids = [...new Set([...ours, ...there.ourCids(null, 10_000)])];
    const sizes = { total: ours.length, absent: Math.max(0, ours.length - there.size()) };
    const how = { to, record, there, cids, ...sizes, mayChange: () => true, mayAdd: () => true };
    const compared = await shared.compare(how);
    for (const { cid } of compared.unknown) await shared.add(to, cid);
    if (world.recordsAdded) await shared.recordAdded(how);
    there.close();
    return compared;
  }

  /** An agent compares the catalog's rows with its service. `meanwhile` follows each lookup. */
  function witnessPass(at: number, meanwhile = (): unknown => null) {
    const { witness, service } = present(agents[at], 'the agent');
    const own = asked(service);
    return witness.pass({ ...own, find: (cid) => own.find(cid).finally(meanwhile) });
  }

  /** Every service hears of every write. */
  function spread(): void {
    for (const service of [...services, ...services])
      for (const other of services) service.hear(other);
  }

  return {
    bench,
    node,
    record,
    leader,
    world,
    services: services as [Service, Service, Service],
    peers,
    events,
    /** The CIDs whose removal was followed. */
    removed,
    marks,
    /** How often the witnesses have asked their services. */
    requests,
    round,
    witnessPass,
    spread,
    ours: (): string[] => pins().map(({ cid }) => cid),
    rowOf: (cid: string) => queries['clusterPins.get'](bench.db, { cids: [cid] })[0]?.row ?? null,
    held: (): number => leader().shared.held(),
    /** Pins it here, as `add` does, or changes the pin. */
    add: (cid: string, request: PinRequest = {}): void => {
      const isNew = queries['pins.get'](bench.db, { cid }) === null;
      run(pinPut(cid, { min: 1, max: 1, ...request }));
      if (isNew) run(firstAllocation(cid, ['a'], 1));
    },
    remove: (cid: string): void => void run({ type: 'pin.rm', cid, expectedVersion: null }),
    /** Enough rounds for any change to reach the other side. */
    settle: async (): Promise<void> => {
      for (let i = 0; i < 4; i++) {
        spread();
        await round();
      }
    },
    restartAgent: (at: number): void => {
      agents[at]?.sightings.close();
      agents[at] = startAgent(present(services[at], 'its service'));
    },
    close: (): void => {
      for (const { sightings } of agents) sightings.close();
    },
  };
}
