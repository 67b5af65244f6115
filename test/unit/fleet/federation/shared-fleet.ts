/** Agents with the engine ipfs-cluster on model services. The catalog and the rounds are real. */
import { createHash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { present } from '../../../../src/base/assert.ts';
import { AgentError } from '../../../../src/base/error.ts';
import { type PinRequest, pinPut } from '../../../../src/catalog/pin-request.ts';
import { queries } from '../../../../src/catalog/queries.ts';
import type { Daemons } from '../../../../src/daemons/local-daemons.ts';
import {
  createMirrorChanges,
  type Target,
} from '../../../../src/fleet/federation/mirror-changes.ts';
import { readServicePinset } from '../../../../src/fleet/federation/service-pinset.ts';
import {
  createSharedPinset,
  type SharedPinsetDeps,
} from '../../../../src/fleet/federation/shared-pinset.ts';
import { createSightings } from '../../../../src/fleet/federation/sightings.ts';
import { firstAllocation } from '../../../../src/replication/plan/first-allocation.ts';
import type { Command } from '../../../../src/wire/command.ts';
import { createBench } from '../../catalog/log-writer.ts';
import { createService, type Service } from './crdt-services.ts';

const hashOf = (n: number) => create(0x12, createHash('sha256').update(`${n}`).digest());
export const cidOf = (n: number): string => CID.createV1(0x70, hashOf(n)).toString();
export const version0Of = (n: number): string => CID.createV0(hashOf(n)).toString();

export interface FleetOptions {
  readonly isExternal?: boolean;
  readonly isForeign?: boolean;
  /** Replaces parts of what a round depends on, to plant a bug. */
  readonly plant?: (deps: SharedPinsetDeps) => Partial<SharedPinsetDeps>;
}

export function createSharedFleet(options: FleetOptions = {}) {
  const { isExternal = false, isForeign = isExternal } = options;
  const bench = createBench();
  const nodes = ['a', 'b', 'c'];
  const peerIds = nodes.map((node) => `peer-${node}`);
  const world = {
    wallMs: 1_000_000,
    leader: 0,
    /** Why removals fail. `needs-confirmation` is the guard on many removals. */
    refusal: null as 'needs-confirmation' | 'unavailable' | null,
    /** Whether the agents can tell their services' processes apart. */
    knowsProcesses: true,
    /** The services whose agents do not answer the leader. */
    silent: new Set<Service>(),
    /** Runs while the leader waits for the other services' answers. */
    whileAsking: (_cids: readonly string[]): unknown => null,
  };
  function tick(): number {
    world.wallMs += 1000;
    return world.wallMs;
  }
  const services = peerIds.map((peerId) => createService(peerId, peerIds, tick));
  const kind = 'ipfs_cluster_service' as const;
  const peers = nodes.map((node) => ({ node, kind, peerId: `peer-${node}`, addresses: [] }));
  const record = { secret: 's', peers };
  const events: string[] = [];
  const removed: string[] = [];

  async function propose(command: Command) {
    if (world.refusal !== null && JSON.stringify(command).includes('ofPins'))
      throw new AgentError(world.refusal, 'the removal was refused');
    return bench.run(command);
  }
  const query = async (name: 'stats', args: never) => ({ value: queries[name](bench.db, args) });
  const node = {
    stores: { catalog: { query } },
    directory: { isMember: () => true },
    replica: { mayAct: () => ({ term: 1 }), proposer: { propose } },
  };

  function startAgent(service: Service) {
    const wallMs = (): number => world.wallMs;
    const event = (type: string): void => void events.push(type);
    const serviceProcess = async () => (world.knowsProcesses ? service.process() : null);
    const sightings = createSightings(serviceProcess, wallMs);
    const change = createMirrorChanges(
      {
        daemons: () => ({ one: () => ({ endpoint: () => null }) }) as unknown as Daemons,
        record: () => record,
        car: async function* () {},
        announceChange: async () => undefined,
        capacity: { lacking: () => null },
        proofs: { prove: async () => true },
        onEntry: sightings.note,
        wallMs,
        event,
      },
      AbortSignal.any([]),
    );
    const deps: SharedPinsetDeps = {
      change,
      sightings,
      isExternal,
      isForeign,
      proofs: { isDue: () => true },
      copiesDefault: { min: 2, max: 3 },
      wallMs,
      event,
      goneElsewhere: async (cids) => {
        world.whileAsking(cids);
        const others = services.filter((one) => one !== service && !world.silent.has(one));
        const isGone = (cid: string) => others.length > 0 && !others.some((one) => one.get(cid));
        return new Set(cids.filter(isGone));
      },
      onRemoved: ({ cid }) => void removed.push(cid),
      onFailure: (_text, error) => {
        throw error;
      },
    };
    const shared = createSharedPinset({ ...deps, ...options.plant?.(deps) });
    return { service, change, sightings, shared };
  }
  const agents = services.map(startAgent);
  const leader = () => present(agents[world.leader], 'the leader');
  const pins = () => queries['pins.list'](bench.db, { after: null, limit: 1000 }).pins;

  /** `meanwhile` runs after the pinset was listed. */
  async function round(meanwhile = (): unknown => null) {
    const { service, change, sightings, shared } = leader();
    await sightings.beginList();
    const signal = AbortSignal.any([]);
    const there = await readServicePinset(service.client, signal, () => {}, sightings.note);
    meanwhile();
    const to = { client: service.client, node } as unknown as Target;
    const ours = pins().map(({ cid }) => cid);
    const cids = [...new Set([...ours, ...there.ourCids(null, 1000)])];
    const sizes = { total: ours.length, absent: Math.max(0, ours.length - there.size()) };
    const how = { to, record, there, cids, ...sizes, mayChange: () => true };
    const compared = await shared.compare(how);
    for (const { cid } of compared.unknown) await change.add(to, cid);
    there.close();
    return compared;
  }

  /** Every service hears of every write. */
  function spread(): void {
    for (const service of [...services, ...services])
      for (const other of services) service.hear(other);
  }

  return {
    bench,
    world,
    services: services as [Service, Service, Service],
    peers,
    events,
    /** The CIDs whose removal was followed. */
    removed,
    round,
    spread,
    ours: (): string[] => pins().map(({ cid }) => cid),
    held: (): number => leader().shared.held(),
    /** Pins it here, as `add` does, or changes the pin. */
    add: (cid: string, request: PinRequest = {}): void => {
      const isNew = queries['pins.get'](bench.db, { cid }) === null;
      bench.run(pinPut(cid, { min: 1, max: 1, ...request }));
      if (isNew) bench.run(firstAllocation(cid, ['a'], 1));
    },
    remove: (cid: string): void => void bench.run({ type: 'pin.rm', cid, expectedVersion: null }),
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
