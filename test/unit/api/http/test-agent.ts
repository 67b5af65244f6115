/**
 * An agent without a cluster. Its catalog, the guard against mass removals, adding, rules and pin
 * reports are the real code; the rest is fixed answers. Its members call each other through the
 * agent, so a test may replace any of them.
 */

import { createSecretKey } from 'node:crypto';
import type { Facade } from '#agent/api.ts';
import { createPinset } from '#agent/pinset.ts';
import type { Agent } from '#api/http/agent.ts';
import { AgentError } from '#base/error.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import { type Command, encodeEnvelope } from '#base/wire/cluster/command.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import type { AuditEntry } from '#cluster/access/api.ts';
import { type ApiTokenDeps, createApiTokens } from '#cluster/access/api-tokens.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { queries } from '#cluster/catalog/queries.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { LeaderAnswer } from '#cluster/replica/leadership.ts';
import { createUnpinGuard } from '#cluster/replica/unpin-guard.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { ContentEngine } from '#content/api.ts';
import type { EditPorts } from '#files/names/api.ts';
import { localRead } from '#files/pins/api.ts';
import { createMemberRelay } from '#fleet/status/member-relay.ts';
import type { MemberDetail, StatusPage } from '#fleet/status/status-document.ts';
import { createAdding, metadataFrom } from '#replication/add.ts';
import { createCopyWaits } from '#replication/copy-waits.ts';
import { createPinReports } from '#replication/pin-reports.ts';
import { firstAllocation } from '#replication/plan/first-allocation.ts';
import { createTasks, type Tasks } from '#replication/tasks.ts';
import type { SearchApi } from '#search/api.ts';
import { createBench, sessionA } from '../../cluster/catalog/log-writer.ts';
import { pinStatus } from '../../replication/fake-engine.ts';
import { createFakeDaemons } from './compat/dashboard/fake-daemons.ts';
import { createFakeOperations, type FakeOperations } from './fake-operations.ts';
import { createMemoryContent, peekWith, type Stored, type TestEngine } from './memory-content.ts';

function notJoined(): never {
  throw new AgentError('unavailable', 'the agent has not joined');
}

export const token = 'f00d'.repeat(16);

export const leaderNode = {
  name: 'master-1',
  peerId: 'peer-1',
  role: 'master' as const,
  statusUrl: 'http://127.0.0.1:9099',
};

type Bench = ReturnType<typeof createBench>;

export interface TaggedMember {
  readonly name: string;
  readonly peerId: string;
  readonly role: string;
  readonly zone: string;
  readonly tags: Readonly<Record<string, string | undefined>>;
}

export interface TestAgentOptions {
  readonly role?: Role | undefined;
  /** Agents with the same catalog are one cluster. */
  readonly bench?: Bench;
}

export interface TestAgent extends Facade {
  /** The catalog and its log. */
  readonly bench: Bench;
  pinOf(cid: string): PinRecord | null;
  /** Holds the content. At first it is a stand-in that keeps files in `stored`. */
  engine: TestEngine;
  /** The members that rules are checked against. */
  members: TaggedMember[];
  /** How many verified copies of a pin the leader knows. At first there are none. */
  verifiedCopiesOf(cid: string): number;
  /** The clock of the guard against mass removals. */
  readonly time: { monoMs: number; skippedMs: number };
  /** Each runs once, between the reads of a request and its proposal. */
  readonly meanwhile: (() => Promise<unknown>)[];
  /** What the next propose throws, once. */
  failNext: AgentError | Error | null;
  answer: LeaderAnswer;
  unmet: string[];
  emit(type: string): void;
  listeners: number;
  readonly stored: Map<string, Stored>;
  readonly operations: FakeOperations;
  pinset: Agent['pinset'];
  proposals: { command: Command; key: string | null; timeoutMs: number }[];
  readonly fakeDaemons: ReturnType<typeof createFakeDaemons>;
  /** What daemons score, by type. */
  scores: Partial<Record<DaemonType, number>>;
}

/** When everything happens here. */
const today = '2026-01-01T00:00:00.000Z';

const local = { consistency: 'local', timeoutMs: 1000 } as const;
const s3Seed = { current: async () => ({ id: 'seed', key: createSecretKey(Buffer.alloc(32, 1)) }) };
const briefly = { timeoutMs: 1000 };

function noBlocks(): never {
  throw new AgentError('unavailable', 'nothing to back up here');
}

/** Real API tokens on a test agent's index. Nothing is cached. */
export const tokenDepsOf = (agent: () => Facade): ApiTokenDeps => ({
  clock: { wallMs: Date.now, now: () => ({ monoMs: performance.now(), skippedMs: 0 }) },
  appliedIndex: () => Number.POSITIVE_INFINITY,
  tokensIndex: () => Number.POSITIVE_INFINITY,
  query: (name, args) => agent().query(name, args, local),
  catchUp: async () => undefined,
  propose: (command, timeoutMs) => agent().propose(command, { idempotency: null, timeoutMs }),
  s3Seed,
  signatures: { sign: async () => 'signed', signerOf: async () => 'current' },
  event: () => undefined,
});

const queryOf =
  (agent: () => TestAgent): CatalogQuery =>
  async (name, args) =>
    (await agent().query(name, args, local)).value;

function addingOf(agent: () => TestAgent, tasks: Tasks) {
  const engine: Pick<ContentEngine, 'add' | 'addCar' | 'unclaimAdded' | 'endLeasesOfAdds'> = {
    endLeasesOfAdds: async () => undefined,
    add: (...given) => agent().engine.add(...given),
    addCar: (...given) => agent().engine.addCar(...given),
    unclaimAdded: (roots) => agent().engine.unclaimAdded(roots),
  };
  return createAdding({
    engine: engine as ContentEngine,
    tasks,
    appliedIndex: () => agent().freshness().appliedIndex,
    node: 'master-1',
    wallMs: Date.now,
    isPinned: async (cid) => agent().pinOf(cid) !== null,
    metadataOf: metadataFrom(queryOf(agent)),
    propose: (command, options) => agent().propose(command, options),
    place: async () => ({
      others: [],
      settle: async () => ({ peers: [], term: 0 }),
      end: () => undefined,
    }),
    hostsOf: () => [],
    openRelay: async () => null,
    onAdd: () => undefined,
  });
}

/** This node is the only holder. Its engine must be a real one. */
function editPortsOf(agent: () => TestAgent): EditPorts {
  return {
    clock: createSystemClock(),
    onFailure: (_, error) => {
      throw error;
    },
    view: {
      self: leaderNode.peerId,
      incarnation: 1,
      appliedIndex: () => agent().freshness().appliedIndex,
      leader: () => leaderNode.peerId,
      members: () => agent().members as never,
      isReachable: () => true,
      isDraining: () => false,
      isSearchEnabled: () => agent().search().isEnabled,
    },
    calls: {
      'catalog.catchUp': async () => undefined,
      // No leader allocates the pin of a sync here, until an edit asks for holders.
      standIns: async ({ request: { name } }) => {
        const { bench } = agent();
        const { pin } = queries['edits.base'](bench.db, { name });
        const peers = [leaderNode.peerId];
        if (pin?.allocation.version === 0) bench.run(firstAllocation(pin.cid, peers, 0));
        return { peers };
      },
      takers: async () => ({ term: 0, takers: [] }),
      take: () => Promise.reject(new AgentError('unavailable', 'there is no other member')),
      prepare: ({ request: { cid, blocks } }) =>
        (agent().engine as ContentEngine).prepare({ cid, blocks, lease: { name: '', index: 0 } }),
      endUpload: async () => undefined,
      turn: () => Promise.reject(new AgentError('unavailable', 'there is no other member')),
    },
  };
}

/** Answers as a leader that knows `verifiedCopiesOf`. */
function leaderOf(agent: () => TestAgent) {
  const copiesOf = (cid: string) =>
    Array.from({ length: agent().verifiedCopiesOf(cid) }, (_, at) => ({
      peerId: `peer-${at + 1}`,
      status: pinStatus(cid),
      verified: true,
      unasked: false,
      ageMs: 0,
    }));
  return async (cids: readonly string[]) => ({
    leads: true,
    gathering: false,
    pins: cids.map((cid) => ({ cid, copies: copiesOf(cid) })),
  });
}

function reportsOf(agent: () => TestAgent) {
  return createPinReports({
    self: leaderNode.peerId,
    engine: { pinsOf: async () => [] },
    query: queryOf(agent),
    nameOf: (peer) => peer.replace('peer', 'master'),
    askLeader: leaderOf(agent),
  });
}

export function createTestAgent(options: TestAgentOptions = {}): TestAgent {
  const { role = 'master', bench = createBench() } = options;
  const tasks = createTasks(Date.now);
  const guard = createUnpinGuard();
  const stored = new Map<string, Stored>();
  const events: AgentEvent[] = [];
  const listeners = new Set<(event: AgentEvent) => void>();
  const fakeDaemons = createFakeDaemons();
  const changes: AuditEntry[] = [];

  const agent: TestAgent = {
    ...addingOf(() => agent, tasks),
    ...reportsOf(() => agent),
    pinset: undefined as never,
    bench,
    pinOf: (cid) => queries['pins.get'](bench.db, { cid }),
    engine: createMemoryContent(stored),
    members: [{ name: 'master-1', peerId: 'peer-1', role, zone: 'default', tags: {} }],
    verifiedCopiesOf: () => 0,
    time: { monoMs: 0, skippedMs: 0 },
    meanwhile: [],
    failNext: null,
    unmet: [],
    answer: { acting: true, leader: leaderNode, term: 3, since: null, reason: null },
    stored,
    proposals: [],
    listeners: 0,
    role,
    token,
    access: {
      owner: { id: 'node:master-1', name: null, scope: 'admin', only: null },
      tokens: createApiTokens(tokenDepsOf(() => agent)),
      audit: {
        record: (change) => changes.push({ seq: changes.length + 1, at: today, ...change }),
        list: async (after, limit) => changes.slice(after, after + limit),
      },
      certificate: null,
      s3Seed,
      s3Url: () => null,
    },
    emit(type) {
      const event = { seq: events.length + 1, at: today, type, data: {} } as AgentEvent;
      events.push(event);
      for (const listener of listeners) listener(event);
    },
    monitoring: () => {
      throw new AgentError('unavailable', 'the agent has not joined');
    },
    stores: () => ({
      taggedMembers: async () => agent.members as never,
      upkeep: () => Promise.reject(new AgentError('unavailable', 'there is no store here')),
      survivors: async () => ({ state: 'held', states: [] }),
    }),
    whatIf: () => {
      throw new AgentError('unavailable', 'the agent has not joined');
    },
    copiesDefault: { min: 2, max: 3 },
    search: () =>
      ({
        isEnabled: true,
        totals: async () => null,
        withPacked: async (page: unknown) => page,
      }) as unknown as SearchApi,
    status: async () =>
      ({
        node: { name: 'master-1', peerId: 'peer-1', role },
        members: [{ name: 'master-1', peerId: 'peer-1', role, version: '0.4.0' }],
        departed: [],
        incidents: [],
        content: { engine: 'embedded' },
        replication: {
          pins: 4,
          underReplicated: 1,
          overReplicated: 0,
          fetching: 0,
          failed: 0,
          bytesStored: 10,
          bytesFree: 1000,
        },
        index: { embeddings: 2, knowledge_graph: 3, content_metadata: 4 },
        indexing: { pending: 0, indexed: 0, failed: 0 },
        health: {
          state: 'healthy',
          score: 100,
          reasons: [],
          components: ['agent', 'machine', 'mesh'].map((name) => ({ name, score: 100, weight: 2 })),
        },
        daemons: Object.fromEntries(
          daemonTypes.map((type) => [type, { score: agent.scores[type] ?? null }]),
        ),
      }) as unknown as StatusPage,
    readiness: () => ({
      ready: agent.unmet.length === 0,
      unmet: agent.unmet,
      mode: 'normal',
      degradedReason: null,
    }),
    leader: () => agent.answer,
    clusterWallMs: () => Date.now(),
    reachedWallMs: () => Date.now(),
    async propose(command, { idempotency, timeoutMs }) {
      agent.proposals.push({ command, key: idempotency?.key ?? null, timeoutMs });
      if (agent.failNext) {
        const error = agent.failNext;
        agent.failNext = null;
        throw error;
      }
      await agent.meanwhile.shift()?.();
      const envelope = { v: 1, session: sessionA, seq: 1, atMs: 0, idempotency } as const;
      const objection = guard(encodeEnvelope({ ...envelope, command }), agent.time);
      if (objection !== null) throw new AgentError(objection.code, objection.detail);
      return bench.run(command, { idempotency });
    },
    query: async (name, args) => ({ value: queries[name](bench.db, args), ...agent.freshness() }),
    replication: () => null,
    waitForCopies: async ({ min }) => min,
    reads: {
      block: (where) => agent.engine.block(where, briefly),
      cat: (cid, path, how) => agent.engine.cat(cid, path, { ...briefly, ...how }),
      blockBatch: noBlocks,
      car: noBlocks,
      exportCar: noBlocks,
      catEach: (files) => agent.engine.catEach(files, briefly),
      // Through the agent's own reads, which a test may replace.
      peek: (cid, path) => peekWith(agent.reads, cid, path),
      ls: (cid, path) => agent.engine.ls(cid, path, briefly),
      sortedPage: (folder, order) => agent.engine.sortedPage(folder, order, briefly),
      findObject: (place) => agent.engine.findObject(place, briefly),
      listObjects: (root, query) => agent.engine.listObjects(root, query, briefly),
      distinctBytes: (cids) => agent.engine.distinctBytes(cids),
    },
    member: async (name) =>
      name === 'master-1' ? ({ name, peerId: 'peer-1' } as MemberDetail) : null,
    operations: createFakeOperations(() => agent.answer),
    identity: () => ({
      createToken: async ({ role, name }) => ({
        token: 'bw1_text',
        id: '0'.repeat(16),
        role,
        name,
        rank: null,
        uses: 1,
        expiresAtMs: 0,
      }),
      revokeToken: async (id) => {
        throw new AgentError('not-found', `no join token has the id ${id}`);
      },
      tokens: async () => [],
      signApiToken: async () => 'signed',
      vault: { seal: async () => 'sealed', open: async () => null },
      setRole: async (name, role, zone) => {
        if (name === 'nobody') throw new AgentError('not-found', 'no member is called nobody');
        const changed = role !== 'worker';
        const was = { was: 'worker', zone: zone ?? 'default', changed, handedOver: false } as const;
        return { name, peerId: `peer-of-${name}`, role, ...was };
      },
      authorities: () => ({
        authorities: [
          { fingerprint: 'a'.repeat(16), state: 'accepted' },
          { fingerprint: 'b'.repeat(16), state: 'signing' },
        ],
        members: [
          {
            name: 'master-1',
            peerId: 'peer-1',
            role: 'master',
            followed: false,
            authority: 'a'.repeat(16),
          },
        ],
        statementsIgnored: 0,
      }),
      rotateAuthority: async () => ({
        fingerprint: 'b'.repeat(16),
        was: 'a'.repeat(16),
        heldBy: ['master-1'],
        waiting: [],
        tokensEnded: 0,
      }),
      retireAuthority: async (force) => {
        if (!force) throw new AgentError('conflict', 'not certified by it yet: master-1');
        const [fingerprint, retired] = ['b'.repeat(16), ['a'.repeat(16)]];
        return { fingerprint, retired, behind: ['master-1'] };
      },
      revoke: async (name) => {
        if (name === 'nobody') throw new AgentError('not-found', 'no member is called nobody');
        return { name, peerId: `peer-of-${name}` };
      },
    }),
    events: (after, limit) => events.filter(({ seq }) => seq > after).slice(0, limit),
    askMember: createMemberRelay({
      events: {
        after: (after, limit) => agent.events(after, limit),
        since: (after, limit) => agent.eventsSince(after, limit),
        nextSeq: () => agent.nextEvent(),
      },
      status: () => agent.status(),
      pins: async (cids) => (await agent.query('pins.getMany', { cids }, localRead)).value.pins,
      audit: { list: (after, limit) => agent.access.audit.list(after, limit) },
      history: (query) => agent.monitoring().history(query),
      node: notJoined,
    }).ask,
    locks: notJoined,
    eventsSince: (after, limit) => agent.events(after, limit),
    nextEvent: () => events.length + 1,
    onEvent(listener) {
      listeners.add(listener);
      agent.listeners = listeners.size;
      return () => {
        listeners.delete(listener);
        agent.listeners = listeners.size;
      };
    },
    tasks: tasks.list,
    fakeDaemons,
    scores: {},
    peerId: () => null,
    nameOf: (peer) => peer,
    editPorts: () => editPortsOf(() => agent),
    turnOf: (name) => agent.pinset.names.turnOf(name),
    askDaemons: () => Promise.reject(new AgentError('unavailable', 'there is no other member')),
    daemons: fakeDaemons as unknown as Facade['daemons'],
    isChainCompared: () => true,
    resources: () => ({
      cpuPercent: 12.5,
      memoryPercent: 40,
      diskPercent: 55.5,
      diskFreeBytes: 1e12,
      load: [0.5, 0.25, 0.1],
      gpu: null,
    }),
    mesh: () => ({
      peerId: 'peer-1',
      port: 4101,
      addresses: ['/ip4/127.0.0.1/tcp/4101'],
      protocols: ['/bellwether/1/frames'],
      bootstrapPeers: 1,
      bytesSent: 1200,
      bytesReceived: 3400,
      lastHealAt: null,
      members: 3,
      discovered: 3,
      wanted: 3,
      connected: 3,
      links: 3,
      roundTripsMs: [1],
      gossipAgeMs: 100,
      upForMs: 100_000,
      oneSided: [],
    }),
    healMesh: async () => ({ redialled: ['a'], asked: ['b', 'c'], rejoined: [] }),
    confirm: async (_need, asked) => asked?.consistency !== 'local',
    freshness: () => ({ appliedIndex: bench.log.index(), staleMs: 12.5 }),
    recovery: {
      plan: async () => {
        throw new AgentError('unavailable', 'nothing to recover here');
      },
      forceNewEpoch: async () => {
        throw new AgentError('conflict', 'a majority answers');
      },
      backup: async () =>
        (async function* () {
          yield Buffer.from('backup');
        })(),
    },
    metrics: async () => 'bellwether_up 1\n',
  };
  agent.pinset = createPinset(agent, { gateways: [], onBug: () => undefined });
  return agent;
}

/** Gives the agent a real engine, so that CIDs are real. */
export function useEngine(agent: TestAgent, engine: ContentEngine): void {
  agent.engine = engine;
}

/** Waits then go by `verifiedCopiesOf`. Otherwise the copies come at once. */
export function useCopyWaits(agent: TestAgent): void {
  const askLeader = leaderOf(() => agent);
  const stores = { ...agent.stores(), upkeep: async () => ({ blocks: 1 }) };
  Object.assign(agent, {
    waitForCopies: createCopyWaits(askLeader, () => false),
    stores: () => stores,
  });
}
