/**
 * A working agent in memory, without a cluster: the index and pins with versions, content as maps
 * of bytes, events and one idempotency table. Tests steer it through `set`.
 */
import { createHash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import * as raw from 'multiformats/codecs/raw';
import { create as createDigest } from 'multiformats/hashes/digest';
import { AgentError } from '../../../src/base/error.ts';
import { pinPut, withKept } from '../../../src/catalog/pin-request.ts';
import { type DaemonType, daemonTypes } from '../../../src/daemons/api.ts';
import type { Agent } from '../../../src/http/agent.ts';
import type { AuditEntry } from '../../../src/node/access/api.ts';
import { type ApiTokenDeps, createApiTokens } from '../../../src/node/access/api-tokens.ts';
import type { LeaderAnswer } from '../../../src/node/replica/leadership.ts';
import type { AgentEvent } from '../../../src/node/telemetry/event-log.ts';
import type { PinReport } from '../../../src/replication/pin-reports.ts';
import type { SearchApi } from '../../../src/search/api.ts';
import type { MemberDetail, StatusPage } from '../../../src/status/status-document.ts';
import type { Command, CommandResult } from '../../../src/wire/command.ts';
import type { Role } from '../../../src/wire/member.ts';
import { createFakeDaemons } from './compat/dashboard/fake-daemons.ts';
import { createFakeOperations, type FakeOperations } from './fake-operations.ts';

export const token = 'f00d'.repeat(16);

export const leaderNode = {
  name: 'master-1',
  peerId: 'peer-1',
  role: 'master' as const,
  statusUrl: 'http://127.0.0.1:9099',
};

interface Stored {
  readonly files: Map<string, Uint8Array>;
  readonly folders: string[];
  readonly single: boolean;
}

interface Entry {
  value: unknown;
  version: number;
}

export interface FakeAgent extends Agent {
  /** What the next propose throws, once. */
  failNext: AgentError | Error | null;
  answer: LeaderAnswer;
  unmet: string[];
  emit(type: string): void;
  listeners: number;
  stored: Map<string, Stored>;
  readonly operations: FakeOperations;
  proposals: { command: Command; key: string | null; timeoutMs: number }[];
  readonly fakeDaemons: ReturnType<typeof createFakeDaemons>;
  /** What daemons score, by type. */
  scores: Partial<Record<DaemonType, number>>;
}

/** When everything happens here. */
const today = '2026-01-01T00:00:00.000Z';

const msOf = ({ expiresAt }: PinReport) => (expiresAt === null ? null : Date.parse(expiresAt));

const cidOfBytes = (bytes: Uint8Array): string =>
  CID.createV1(
    raw.code,
    createDigest(0x12, createHash('sha256').update(bytes).digest()),
  ).toString();

/** As the engine does: the only top entry is the root, and paths are told below it. */
function rootOf(paths: readonly string[]): string {
  const top = `${paths[0]?.split('/')[0]}/`;
  return paths.every((path) => `${path}/`.startsWith(top)) ? top : '';
}

/** Real API tokens on a fake agent's index. Nothing is cached. */
export const tokenDepsOf = (agent: () => Agent): ApiTokenDeps => ({
  clock: { wallMs: Date.now, now: () => ({ monoMs: performance.now(), skippedMs: 0 }) },
  appliedIndex: () => Number.POSITIVE_INFINITY,
  query: (name, args) => agent().query(name, args, { consistency: 'local', timeoutMs: 1000 }),
  catchUp: async () => undefined,
  propose: (command, timeoutMs) => agent().propose(command, { idempotency: null, timeoutMs }),
  signatures: { sign: async () => 'signed', signerOf: async () => 'current' },
  event: () => undefined,
});

export function createFakeAgent(role: Role = 'master'): FakeAgent {
  const index = new Map<string, Entry>();
  const pins = new Map<string, PinReport>();
  const idempotent = new Map<string, { hash: string; result: CommandResult }>();
  const events: AgentEvent[] = [];
  const listeners = new Set<(event: AgentEvent) => void>();
  const fakeDaemons = createFakeDaemons();
  const changes: AuditEntry[] = [];
  let applied = 0;

  const conflict = (now: number): CommandResult => ({
    ok: false,
    index: applied,
    code: 'conflict',
    detail: `the version is ${now}`,
    version: now,
  });

  function applyOne(command: Command): CommandResult {
    applied += 1;
    const ok = (version: number | null, value: unknown = null): CommandResult => ({
      ok: true,
      index: applied,
      version,
      value,
    });
    switch (command.type) {
      case 'index.put':
      case 'index.rm': {
        const at = `${command.index}/${command.key}`;
        const now = index.get(at)?.version ?? 0;
        if (command.expectedVersion !== null && command.expectedVersion !== now)
          return conflict(now);
        if (command.type === 'index.put') index.set(at, { value: command.value, version: now + 1 });
        else if (!index.delete(at))
          return { ok: false, index: applied, code: 'not-found', detail: `no entry ${at}` };
        return ok(now + 1);
      }
      case 'pin.put': {
        const now = pins.get(command.cid)?.version ?? 0;
        if (command.expectedVersion !== null && command.expectedVersion !== now)
          return conflict(now);
        const old = pins.get(command.cid);
        const { cid, name, bytes, blocks, min, max, labels, expiresAtMs } =
          old === undefined ? command : withKept(command, { ...old, expiresAtMs: msOf(old) });
        const expiresAt = expiresAtMs === null ? null : new Date(expiresAtMs).toISOString();
        const rest = { createdAt: today, allocations: [], verified: 0, checking: 0, copies: [] };
        const version = now + 1;
        pins.set(cid, { cid, name, bytes, blocks, min, max, labels, expiresAt, version, ...rest });
        return ok(version, { min, max });
      }
      case 'pin.rm':
        if (!pins.delete(command.cid))
          return { ok: false, index: applied, code: 'not-found', detail: 'not pinned' };
        return ok(null);
      case 'batch': {
        const results = command.commands.map(applyOne);
        return ok(applied, { values: results.map((each) => each.ok && each.value) });
      }
      default:
        return ok(null);
    }
  }

  const agent: FakeAgent = {
    failNext: null,
    unmet: [],
    answer: { acting: true, leader: leaderNode, term: 3, since: null, reason: null },
    stored: new Map(),
    proposals: [],
    listeners: 0,
    role,
    token,
    access: {
      owner: { id: 'node:master-1', name: null, scope: 'admin' },
      tokens: createApiTokens(tokenDepsOf(() => agent)),
      audit: {
        record: (change) => changes.push({ seq: changes.length + 1, at: today, ...change }),
        list: async (after, limit) => changes.slice(after, after + limit),
      },
      certificate: null,
    },
    emit(type) {
      const event = { seq: events.length + 1, at: today, type, data: {} } as AgentEvent;
      events.push(event);
      for (const listener of listeners) listener(event);
    },
    mayWriteNewFormats: async () => true,
    setMcp: () => undefined,
    monitoring: () => {
      throw new AgentError('unavailable', 'the agent has not joined');
    },
    stores: () => {
      throw new AgentError('unavailable', 'the agent has not joined');
    },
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
    start: async () => undefined,
    stop: async () => undefined,
    status: async () =>
      ({
        node: { name: 'master-1', peerId: 'peer-1', role },
        members: [{ name: 'master-1', peerId: 'peer-1', role }],
        departed: [],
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
    async propose(command, { idempotency, timeoutMs }) {
      agent.proposals.push({ command, key: idempotency?.key ?? null, timeoutMs });
      if (agent.failNext) {
        const error = agent.failNext;
        agent.failNext = null;
        throw error;
      }
      const before = idempotency ? idempotent.get(idempotency.key) : undefined;
      if (before && idempotency) {
        if (before.hash === idempotency.requestHash) return before.result;
        return { ok: false, index: applied, code: 'bad-request', detail: 'key of another request' };
      }
      const result = applyOne(command);
      if (idempotency) idempotent.set(idempotency.key, { hash: idempotency.requestHash, result });
      return result;
    },
    async query(name, args) {
      const wanted = args as { index: string; key: string; prefix: string | null; limit: number };
      const answer = (value: unknown) => ({
        value: value as never,
        appliedIndex: applied,
        staleMs: 12.5,
      });
      if (name === 'index.get') {
        const entry = index.get(`${wanted.index}/${wanted.key}`);
        const value = entry ? { key: wanted.key, ...entry } : null;
        return answer(value);
      }
      if (name === 'pins.get') {
        const pin = pins.get((args as { cid: string }).cid);
        return answer(pin === undefined ? null : { ...pin, expiresAtMs: msOf(pin) });
      }
      if (name === 'pins.sorted') {
        const { name: whole, contains = '' } = args as { name?: string; contains?: string };
        const found = [...pins.values()]
          .filter((pin) => pin.name === (whole ?? pin.name) && pin.name.includes(contains))
          .map(({ cid, name, bytes }) => ({ cid, given: cid, name, bytes, createdAtMs: 0 }));
        const bytes = found.reduce((sum, pin) => sum + (pin.bytes ?? 0), 0);
        return answer({ pins: found, next: null, total: found.length, bytes });
      }
      if (name === 'holds.get')
        return answer(
          (args as { cids: string[] }).cids.map((cid) => {
            const pin = pins.get(cid);
            const record = pin === undefined ? null : { ...pin, expiresAtMs: msOf(pin) };
            return { cid, pin: record, count: 0, names: [], pinVersion: 0, rowVersion: 0 };
          }),
        );
      if (name === 'names.get') return answer(null);
      if (name === 'public.has') return answer(false);
      if (name === 'public.among') return answer([]);
      if (name === 'names.withSurplus' || name === 'names.withIpns') return answer([]);
      if (name === 'stats') return answer({ counts: { pins: pins.size } });
      const start = `${wanted.index}/${wanted.prefix ?? ''}`;
      const entries = [...index]
        .filter(([at]) => at.startsWith(start))
        .map(([at, entry]) => ({ key: at.slice(wanted.index.length + 1), ...entry }))
        .slice(0, wanted.limit);
      return answer({ entries, next: null });
    },
    async add(entries, { name, min, max, idempotencyKey: key }) {
      const files = new Map<string, Uint8Array>();
      const folders: string[] = [];
      const all = createHash('sha256');
      for await (const { path, content } of entries) {
        if (content === null) {
          folders.push(path);
          continue;
        }
        const chunks: Uint8Array[] = [];
        for await (const chunk of content) chunks.push(chunk);
        const bytes = Buffer.concat(chunks);
        all.update(path).update(bytes);
        files.set(path, bytes);
      }
      const cid = cidOfBytes(all.digest());
      const bytes = [...files.values()].reduce((sum, each) => sum + each.length, 0);
      const single = files.size === 1 && files.has('file');
      const root = rootOf([...files.keys(), ...folders]).length;
      agent.stored.set(cid, {
        files: new Map([...files].map(([path, content]) => [path.slice(root), content])),
        folders: folders.map((path) => path.slice(root)).filter((path) => path !== ''),
        single,
      });
      const put = pinPut(cid, { name, min, max, expiresAtMs: null }, { bytes, blocks: files.size });
      const command: Command = { type: 'batch', commands: [put] };
      const result = await agent.propose(command, {
        idempotency: key === null ? null : { key, requestHash: JSON.stringify(command) },
        timeoutMs: 1000,
      });
      const item = { cid, bytes, blocks: files.size, files: files.size };
      return { task: 't1', item, roots: [cid], result };
    },
    replication: () => null,
    waitForCopies: () => Promise.reject(new AgentError('not-built', 'no copies here')),
    addCar: () => Promise.reject(new AgentError('not-built', 'no CARs here')),
    block: () => Promise.reject(new AgentError('not-found', 'no blocks here')),
    async *cat(cid, path, { offset, length } = { offset: 0, length: Infinity }) {
      const { files, single } = stored(cid);
      const whole = single ? [...files.values()][0] : files.get(path);
      if (!whole) throw new AgentError('not-found', `nothing at '${path}'`);
      const bytes = whole.subarray(offset, offset + length);
      for (let at = 0; at < bytes.length; at += 65_536) yield bytes.subarray(at, at + 65_536);
    },
    async *catEach(listed) {
      for (const { cid } of listed) yield* stored(cid).files.values();
    },
    async ls(cid, path) {
      const { files, folders, single } = stored(cid);
      const [first] = files.values();
      if (single && first) return [{ path: '', type: 'file', bytes: first.length }];
      const at = files.get(path);
      if (at) return [{ path: '', type: 'file', bytes: at.length }];
      return [
        ...folders.map((folder) => ({ path: folder, type: 'directory' as const, bytes: 0 })),
        ...[...files].map(([name, bytes]) => ({
          path: name,
          type: 'file' as const,
          bytes: bytes.length,
        })),
      ];
    },
    async pin(cid) {
      const pin = pins.get(cid);
      if (!pin) throw new AgentError('not-found', `${cid} is not pinned`);
      return pin;
    },
    pins: async (_after, limit) => ({ pins: [...pins.values()].slice(0, limit), next: null }),
    member: async (name) =>
      name === 'master-1' ? ({ name, peerId: 'peer-1' } as MemberDetail) : null,
    operations: createFakeOperations(() => agent.answer),
    identity: () => ({
      createToken: async ({ role, name }) => ({
        token: 'bw1_text',
        id: '0'.repeat(16),
        role,
        name,
        expiresAtMs: 0,
      }),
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
    tasks: () => [],
    fakeDaemons,
    scores: {},
    peerId: () => null,
    askDaemons: () => Promise.reject(new AgentError('unavailable', 'there is no other member')),
    daemons: fakeDaemons as unknown as Agent['daemons'],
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
    setStatusUrl: () => undefined,
    freshness: () => ({ appliedIndex: applied, staleMs: 12.5 }),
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

  function stored(cid: string): Stored {
    const found = agent.stored.get(cid);
    if (!found) throw new AgentError('not-found', `${cid} is not here`);
    return found;
  }
  return agent;
}
