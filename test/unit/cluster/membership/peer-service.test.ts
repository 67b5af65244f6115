/** What comes in from a peer is judged by its certificate: refused, counted and told. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { encodeMessage, type Message } from '#base/wire/cluster/consensus-message.ts';
import { encodeGossip } from '#base/wire/cluster/gossip.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { Event } from '#cluster/consensus/api.ts';
import type { Membership } from '#cluster/membership/membership.ts';
import { createPeerService } from '#cluster/membership/peer-service.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import { snapshotStream } from '#cluster/replica/snapshot-sender.ts';
import type { Snapshots } from '#cluster/replica/snapshot-transfer.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import type { IdentityClashMonitor } from '#cluster/trust/identity-clash.ts';
import type { ConnectionRefusal, RefusalLog } from '#cluster/trust/refusal-log.ts';
import type { LastRefusal } from '#cluster/trust/verifier.ts';
import { certify, clusterId, trustOf, type Wanted } from '../node/credentials.ts';

const startedAtMs = 1_000_000_000;

const head = { v: 1, cluster: clusterId, epoch: 'e'.repeat(32), term: 3 };
const preVote: Message = {
  ...head,
  type: 'pre-vote',
  round: 1,
  rank: 3000,
  consent: null,
  lastIndex: 9,
  lastTerm: 2,
};
const vote: Message = {
  ...head,
  type: 'vote-reply',
  asked: 3,
  granted: true,
  code: 'granted',
  rank: 0,
  promiseMs: 0,
  lastIndex: 9,
  lastTerm: 2,
};
const fetchLog: Message = {
  ...head,
  type: 'fetch',
  id: 1,
  purpose: 'learn',
  commit: 0,
  lastIndex: 0,
  lastTerm: 0,
};

async function setUp(roles: Readonly<Record<string, Role>>, hello?: () => Promise<unknown>) {
  const counts = new Map<string, number>();
  const events: Event[] = [];
  const refusals: LastRefusal[] = [];
  const greeted: string[] = [];
  const received: string[] = [];
  const refusalLog: ConnectionRefusal[] = [];
  const clashing = new Set<string>();
  const clashWords: unknown[] = [];
  const wallTimes: number[][] = [];
  let monoMs = 0;
  const trust = await trustOf('self', { refusals });
  for (const [peer, role] of Object.entries(roles))
    await trust.learn(peer, await certify(peer, { role }));
  const service = createPeerService({
    clock: { now: () => ({ monoMs, skippedMs: 0 }), wallMs: () => startedAtMs + monoMs },
    metrics: {
      count: (name: string) => counts.set(name, (counts.get(name) ?? 0) + 1),
    } as unknown as AgentMetrics,
    trust: () => trust,
    membership: () =>
      ({
        greet: async (peer: string) => {
          greeted.push(peer);
          await hello?.();
        },
      }) as unknown as Membership,
    directory: () =>
      ({
        heard: () => undefined,
        gossip: () => undefined,
        wallTime: (...said: number[]) => wallTimes.push(said),
        wallTimeOf: (_peer: string, nowMs: number) => {
          const [, wallMs, atMs] = wallTimes.at(-1) ?? [];
          return wallMs === undefined || atMs === undefined ? null : wallMs - atMs + nowMs;
        },
        isMember: (peer: string) => peer === 'absent',
      }) as unknown as Directory,
    leadership: () => null,
    snapshots: () =>
      ({
        receive: async (from: string) => {
          received.push(from);
        },
      }) as unknown as Snapshots,
    clashes: () =>
      ({
        clashes: (peer: string) => clashing.has(peer),
        noteReport: (...said: unknown[]) => clashWords.push(said),
      }) as unknown as IdentityClashMonitor,
    refusalLog: {
      refused: (one: ConnectionRefusal) => refusalLog.push(one),
    } as unknown as RefusalLog,
    post: (event) => events.push(event),
    event: () => undefined,
  });
  const pass = (ms: number): void => {
    monoMs += ms;
  };
  const seen = { counts, events, refusals, greeted, received, refusalLog, wallTimes };
  return { service, ...seen, clashing, clashWords, pass, trust };
}

test('a member is known by its certificate, or by the log before it shows one', async () => {
  const { service } = await setUp({ l1: 'leecher' });
  expect(['l1', 'absent', 'stranger'].map(service.handlers.knows)).toEqual([true, true, false]);
});

test('a leecher that stands for election, or votes, reaches nobody’s election', async () => {
  const { service, events, refusals, counts } = await setUp({ l1: 'leecher', w1: 'worker' });
  for (const message of [preVote, vote, fetchLog]) {
    service.handlers.onFrame('l1', encodeMessage(message));
    service.handlers.onFrame('w1', encodeMessage(message));
  }
  const taken = events.map((event) =>
    event.type === 'message' ? `${event.from} ${event.message.type}` : event.type,
  );
  expect(taken).toEqual(['w1 pre-vote', 'w1 vote-reply', 'l1 fetch', 'w1 fetch']);
  expect(refusals).toMatchObject([
    { peer: 'l1', name: 'l1', what: 'pre-vote', code: 'role-not-certified' },
    { peer: 'l1', name: 'l1', what: 'vote-reply', code: 'role-not-certified' },
  ]);
  expect(counts.get('peers_refused')).toBe(2);
});

test('consensus gets the rights of the certificate', async () => {
  const { service, events } = await setUp({ w1: 'witness' });
  service.handlers.onFrame('w1', encodeMessage(vote));
  expect(events).toMatchObject([{ certificate: { role: 'witness', votes: true, leads: false } }]);
});

test('orders come from those that may lead, reports from members, hellos from anybody', async () => {
  const { service, refusals } = await setUp({ l1: 'leecher', x1: 'witness', w1: 'worker' });
  const done = new Uint8Array([1]);
  service.serve('order', 'leads', () => done);
  service.serve('report', 'member', () => done);
  service.serve('hello', 'nothing', () => done);
  const ask = (from: string, name: string) =>
    service.handlers.onRequest(from, name, new Uint8Array(0));
  expect(await ask('w1', 'order')).toEqual(done);
  for (const from of ['l1', 'x1'])
    await expect(ask(from, 'order')).rejects.toMatchObject({ code: 'role-not-certified' });
  expect(await ask('l1', 'report')).toEqual(done);
  await expect(ask('stranger', 'report')).rejects.toMatchObject({ code: 'certificate-missing' });
  expect(await ask('stranger', 'hello')).toEqual(done);
  expect(refusals.map(({ peer, what }) => `${peer} ${what}`)).toEqual(['l1 order', 'x1 order']);
});

test('a frame before the hello is no offence, one that goes on without is', async () => {
  const { service, events, refusals, greeted, counts, pass, trust } = await setUp({});
  const say = (): void => service.handlers.onFrame('new', encodeMessage(fetchLog));
  say();
  expect([events, refusals, greeted]).toEqual([[], [], ['new']]);
  expect(counts.get('frames_unjudged')).toBe(1);
  pass(6000);
  say();
  expect(refusals).toMatchObject([{ peer: 'new', code: 'certificate-missing' }]);
  await trust.learn('new', await certify('new'));
  say();
  expect(events).toHaveLength(1);
});

test.for([
  ['worker', { status: 'fulfilled' }],
  ['leecher', { reason: { code: 'role-not-certified' } }],
] as const)(
  'a request that overtakes the hello of a %s is judged after it',
  async ([role, result]) => {
    const hello = Promise.withResolvers();
    const { service, greeted, trust } = await setUp({}, () => hello.promise);
    service.serve('order', 'leads', (_from, body) => body);
    service.handlers.onLink('new', 'opened');
    const asked = Promise.allSettled([
      service.handlers.onRequest('new', 'order', Uint8Array.of(1)),
    ]);
    await trust.learn('new', await certify('new', { role }));
    hello.resolve(null);
    expect(await asked).toMatchObject([result]);
    expect(greeted).toEqual(['new']);
  },
);

test('a request after a lost hello may be repeated, and is refused if no hello ever comes', async () => {
  const lost = () => Promise.reject(new AgentError('timeout', 'no answer'));
  const { service, refusals, pass } = await setUp({}, lost);
  service.serve('report', 'member', (_from, body) => body);
  const ask = () => service.handlers.onRequest('new', 'report', Uint8Array.of(1));
  await expect(ask()).rejects.toMatchObject({ code: 'unavailable' });
  expect(refusals).toEqual([]);
  pass(6000);
  await expect(ask()).rejects.toMatchObject({ code: 'certificate-missing' });
  expect(refusals).toMatchObject([{ peer: 'new', what: 'report' }]);
});

test('no time is spent on decoding what a stranger sends', async () => {
  const { service, counts } = await setUp({ w1: 'worker' });
  for (const from of ['x1', 'w1']) service.handlers.onFrame(from, Uint8Array.of(0xff));
  expect([counts.get('frames_unjudged'), counts.get('frames_undecodable')]).toEqual([1, 1]);
});

test('a revoked peer is refused from the next frame on', async () => {
  const { service, events, refusals, trust } = await setUp({ w1: 'worker' });
  service.handlers.onFrame('w1', encodeMessage(fetchLog));
  const row = { peer: 'w1', name: 'w1', floor: 2 ** 31, reason: '', atMs: 0, atIndex: 5 };
  await trust.follow([], [row]);
  service.handlers.onFrame('w1', encodeMessage(fetchLog));
  expect(events).toHaveLength(1);
  expect(refusals).toMatchObject([{ peer: 'w1', name: 'w1', code: 'certificate-revoked' }]);
});

test('a snapshot comes from a voter', async () => {
  const { service, received } = await setUp({ l1: 'leecher', w1: 'worker' });
  const nothing = new Uint8Array(0);
  async function* source() {
    yield nothing;
  }
  const send = (from: string, name = snapshotStream) =>
    service.handlers.onStream(from, name, nothing, source());
  await expect(send('l1')).rejects.toMatchObject({ code: 'role-not-certified' });
  await expect(send('x1')).rejects.toMatchObject({ code: 'certificate-missing' });
  await expect(send('w1', 'anything')).rejects.toMatchObject({ code: 'not-built' });
  await send('w1');
  expect(received).toEqual(['w1']);
});

test.each<[string, Wanted, string, boolean]>([
  ['as it is certified', { role: 'leecher' }, 'leecher', true],
  ['as a master, being a leecher', { role: 'leecher' }, 'master', false],
])('a node gossips of itself %s', async (_, wanted, role, counts) => {
  const { service, refusals } = await setUp({});
  const record = (certificate?: string) =>
    encodeGossip('members', {
      type: 'member',
      name: 'n1',
      role: role as Role,
      addresses: [],
      statusUrl: null,
      content: null,
      ...(certificate === undefined ? {} : { certificate }),
    });
  // Without a certificate nobody knows whose word it is.
  expect(await service.handlers.mayGossip('p', 'members', record())).toBe(false);
  expect(refusals).toEqual([]);
  const shown = record(await certify('p', { name: 'n1', ...wanted }));
  expect(await service.handlers.mayGossip('p', 'members', shown)).toBe(counts);
  expect(refusals).toHaveLength(counts ? 0 : 1);
  const health = encodeGossip('health', { type: 'health', score: 1, reasons: [] });
  expect(await service.handlers.mayGossip('q', 'health', health)).toBe(false);
});

test('a health record tells what its speaker’s clock shows', async () => {
  const { service, wallTimes, pass } = await setUp({});
  pass(7);
  const health = encodeGossip('health', { type: 'health', score: 1, reasons: [] });
  service.handlers.onGossip('w1', 'health', health, 1000);
  expect(wallTimes).toEqual([['w1', 1000, 7]]);
});

test('what was relayed is as old as it is, even where its speaker’s clock is wrong', async () => {
  const { service, pass } = await setUp({});
  const minuteMs = 60_000;
  const saidMs: number[] = [];
  service.watch({
    onMessage: () => undefined,
    onLink: () => undefined,
    onGossip: (_peer, _record, ms) => saidMs.push(ms),
  });
  const health = encodeGossip('health', { type: 'health', score: 1, reasons: [] });
  const hear = (atMs: number) => service.handlers.onGossip('w1', 'health', health, atMs);
  // The first word of a machine that died 20 minutes ago, heard after a restart of this node.
  pass(10_000);
  hear(startedAtMs - 20 * minuteMs);
  // It is back, and its clock runs an hour ahead; it falls silent, and its last word comes late.
  const aheadMs = startedAtMs + 60 * minuteMs;
  hear(aheadMs + 10_000);
  pass(30 * minuteMs);
  hear(aheadMs + 20_000);
  expect(saidMs).toEqual([-20 * minuteMs, 10_000, 20_000]);
});

test('a health record that came before the watcher is given to it later, with its age', async () => {
  const { service, pass } = await setUp({});
  const health = encodeGossip('health', { type: 'health', score: 77, reasons: [] });
  pass(5);
  service.handlers.onGossip('w1', 'health', health, startedAtMs + 5);
  pass(1000);
  const given: unknown[] = [];
  service.watch({
    onMessage: () => undefined,
    onLink: () => undefined,
    onGossip: (...said) => given.push(said),
  });
  service.replayHealth('w1');
  service.replayHealth('w2');
  expect(given).toMatchObject([['w1', { score: 77 }, 5]]);
});

test("a peer's report of an identity clash is noted, and its other reasons are not", async () => {
  const { service, clashWords, pass } = await setUp({});
  pass(7);
  for (const code of ['store-not-writable', 'identity-clash']) {
    const reasons = [{ component: 'agent', code, deduction: 60, detail: '' }];
    const word = encodeGossip('health', { type: 'health', score: 40, reasons });
    service.handlers.onGossip(code, 'health', word, startedAtMs + 7);
  }
  expect(clashWords).toEqual([['identity-clash', 7]]);
});

test('the messages of a voter whose key runs on two machines reach no election', async () => {
  const { service, events, clashing } = await setUp({ l1: 'leecher', w1: 'worker' });
  clashing.add('w1');
  clashing.add('l1');
  for (const from of ['w1', 'l1']) service.handlers.onFrame(from, encodeMessage(fetchLog));
  expect(events.map((event) => event.type === 'message' && event.from)).toEqual(['l1']);
  clashing.clear();
  service.handlers.onFrame('w1', encodeMessage(vote));
  expect(events).toHaveLength(2);
});
