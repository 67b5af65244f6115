/** A fake agent with a real catalog and a real content engine, so that CIDs and pins are real. */
import { present } from '../../../src/base/assert.ts';
import { AgentError } from '../../../src/base/error.ts';
import { queries } from '../../../src/catalog/queries.ts';
import type { PinRecord } from '../../../src/catalog/query-pins.ts';
import type { ContentEngine } from '../../../src/content/api.ts';
import { createAdding } from '../../../src/replication/add.ts';
import type { PinReport } from '../../../src/replication/pin-reports.ts';
import { createTasks } from '../../../src/replication/tasks.ts';
import { createBench } from '../catalog/log-writer.ts';
import type { FakeAgent } from './fake-agent.ts';

const reportOf = (pin: PinRecord): PinReport =>
  ({
    ...pin,
    createdAt: new Date(pin.createdAtMs).toISOString(),
    expiresAt: pin.expiresAtMs === null ? null : new Date(pin.expiresAtMs).toISOString(),
    allocations: [],
    verified: pin.min,
    copies: [],
  }) as unknown as PinReport;

export function useCatalog(agent: FakeAgent) {
  const bench = createBench();
  const pinOf = (cid: string) => queries['pins.get'](bench.db, { cid });
  agent.query = async (name, args) => ({
    value: queries[name](bench.db, args),
    appliedIndex: bench.log.index(),
    staleMs: 0,
  });
  agent.propose = async (command, { idempotency }) => bench.run(command, { idempotency });
  agent.freshness = () => ({ appliedIndex: bench.log.index(), staleMs: 0 });
  agent.pin = async (cid) => {
    if (pinOf(cid) === null) throw new AgentError('not-found', `no pin ${cid}`);
    return reportOf(present(pinOf(cid), 'the pin'));
  };
  agent.pins = async (after, limit) => {
    const { pins, next } = queries['pins.list'](bench.db, { after, limit });
    return { pins: pins.map(reportOf), next };
  };
  return { bench, pinOf };
}

export function useEngine(agent: FakeAgent, engine: ContentEngine): void {
  const { bench, pinOf } = useCatalog(agent);
  const how = { timeoutMs: 1000 };
  agent.block = (where) => engine.block(where, how);
  agent.cat = (cid, path, span) => engine.cat(cid, path, { ...how, span });
  agent.catEach = (files) => engine.catEach(files, how);
  agent.ls = (cid, path) => engine.ls(cid, path, how);
  Object.assign(agent, { waitForCopies: async () => undefined });
  const adding = createAdding({
    engine,
    tasks: createTasks(Date.now),
    appliedIndex: bench.log.index,
    node: 'master-1',
    wallMs: Date.now,
    isPinned: async (cid) => pinOf(cid) !== null,
    metadataOf: async () => null,
    propose: (command, { idempotency }) => agent.propose(command, { ...how, idempotency }),
    place: async () => ({ others: [], settle: async () => ({ peers: [], term: 0 }) }),
    hostsOf: () => [],
    onAdd: () => undefined,
  });
  agent.add = adding.add;
  agent.addCar = adding.addCar;
}
