/** When a DAG counts as stored, and which holders are asked for it. */
import { expect, test } from 'vitest';
import type { ErrorCode } from '#base/error.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { Prepare } from '#base/wire/files/edit-protocol.ts';
import { missingCopiesOf } from '#files/names/edit/answers.ts';
import type { EditCalls, EditView, Holders } from '#files/names/edit/api.ts';
import { type CopyRequest, createReplicator, silentMs } from '#files/names/edit/copies.ts';
import { catalogQueryOf } from '#replication/machine/catalog-calls.ts';
import { createRuntime, immediately } from '#replication/machine/runtime.ts';
import { type Handlers, runMachine } from '../../../replication/test-machine.ts';
import { callsMax, copyOf, failing, viewOf } from './test-node.ts';

/** `silent` is a whole copy whose answer is held back. */
type Answer = CopyStatus | ErrorCode | 'silent';
/** The answers of each holder in order. After them, it has a whole copy. */
type Script = Record<string, Answer[]>;

interface Services {
  replicate(args: CopyRequest): object;
  gatherAll(args: CopyRequest[]): unknown;
}

const limitMs = 5000;
const limited = { isSendLimited: () => true };

function startCopying(script: Script, view: Partial<EditView> = {}) {
  const { runtime, machineOf } = createRuntime<EditCalls>();
  const replicator = createReplicator({ ...viewOf(view), runtime, query: catalogQueryOf(runtime) });
  const machine = machineOf<Services, never>({
    start: () => undefined,
    onEvent: () => undefined,
    onSuspended: () => undefined,
    services: {
      gatherAll: (all) => runtime.all(all.map(replicator.replicate)),
      *replicate(gathering) {
        return { ...(yield* replicator.replicate(gathering)), atMs: runtime.nowMs() };
      },
    },
  });
  const requests: (Prepare & { to: string })[] = [];
  const requestsTo = (peer: string) => requests.filter(({ to }) => to === peer);
  let answer: Answer;
  const prepare: Handlers<EditCalls>['prepare'] = ({ to, request }) => {
    answer = script[to]?.[requestsTo(to).length] ?? copyOf('pinned');
    if (requests.push({ ...request, to }) > callsMax) throw new Error('the machine does not rest');
    if (answer === 'silent') return copyOf('pinned');
    return typeof answer === 'string' ? failing(answer)() : answer;
  };
  const running = runMachine(machine, { prepare } as Handlers<EditCalls>);
  running.hold('prepare', () => answer === 'silent');

  const gatheringOf = (
    cid: string,
    holders: Partial<Holders> = {},
    blocks: Prepare['blocks'] = [],
  ): CopyRequest => ({
    stream: 'home',
    request: { cid, blocks, wantedBy: { name: 'home', index: 1 } },
    holders: { needed: 2, chosen: ['a', 'b'], spares: ['c'], ...holders },
    keepWaiting: () => running.clock.monoMs < limitMs,
  });
  const replicate = (...given: Parameters<typeof gatheringOf>) =>
    running.ask('replicate', gatheringOf(...given));
  return { ...running, replicator, replicate, gatheringOf, requests, requestsTo };
}

const fetching = (bytesDone: number, lastError: string | null = null) =>
  copyOf('fetching', { bytesDone, lastError });
const full = copyOf('failed', { lastError: 'disk-full: no room' });
const missing = (attempts: number) => copyOf('unavailable', { attempts });
const all = (answer: Answer): Script => ({ a: [answer], b: [answer], c: [answer] });

test.each<[string, Script, Partial<EditView>, string, string, number]>([
  ['both holders store it', {}, {}, 'ab', '', 0],
  ['one has to fetch it', { b: [copyOf('queued'), fetching(1)] }, {}, 'ab', '', 0],
  ['one fails', { b: [copyOf('failed')] }, {}, 'ac', 'b', 0],
  ['one refuses', { b: ['stopped'] }, {}, 'ac', 'b', 0],
  ['one is silent', { b: ['silent'] }, {}, 'ac', '', silentMs],
  ['one stops fetching', { b: [fetching(1), 'silent'] }, {}, 'ac', '', silentMs],
  ['one is unreachable', { b: ['silent'] }, { isReachable: (peer) => peer !== 'b' }, 'ac', '', 0],
])('a DAG gets two whole copies if %s', (_, script, view, confirmed, failed, atMs) => {
  const { replicate, pass, clock, requestsTo } = startCopying(script, view);
  clock.monoMs = 2000;
  const result = replicate('s');
  pass(limitMs);
  expect(result()).toEqual({
    confirmed: [...confirmed],
    withHoles: [],
    failed: [...failed],
    copy: copyOf('pinned'),
    atMs: 2000 + atMs,
  });
  expect(requestsTo('c')).toHaveLength(confirmed.includes('c') ? 1 : 0);
});

test.each<[string, Script, string, boolean, number]>([
  ['two nodes fail', { b: ['stopped'], c: [copyOf('failed')] }, 'unavailable', false, 0],
  ['two are full', { b: ['disk-full'], c: [full] }, 'disk-full', true, 0],
  ['one is full and one fails', { b: [full], c: ['stopped'] }, 'unavailable', false, 0],
  ['all refuse the DAG', all('too-large'), 'unavailable', true, 0],
  ['all miss a block once', all(missing(1)), 'unavailable', false, 0],
  ['all miss a block twice', all(missing(2)), 'unavailable', true, 0],
  ['all fail twice', all(copyOf('failed', { attempts: 2 })), 'unavailable', false, 0],
  ['all are silent', all('silent'), 'unavailable', false, limitMs],
  [
    'the last one is silent',
    { ...all('too-large'), c: ['silent'] },
    'unavailable',
    false,
    silentMs,
  ],
])('it lacks copies if %s', (_, script, code, isFinal, atMs) => {
  const { replicate, pass } = startCopying(script);
  const result = replicate('s');
  pass(limitMs);
  expect(result()).toMatchObject({ refusal: { code }, isFinal, atMs });
});

test('a refusal gives the cause on each holder', () => {
  const script: Script = { b: [fetching(1), 'silent'], c: [full], d: ['silent'], e: ['stopped'] };
  const { replicate, pass } = startCopying(script);
  const result = replicate('s', { spares: [...'cde'] });
  pass(limitMs);
  const message =
    'the edit was not made: 1 of the 2 copies that it needs are stored; ' +
    'node-b is still fetching it; node-c is full (no room); d has not answered; ' +
    'e has failed (it is stopped)';
  expect(result()).toMatchObject({ refusal: { message } });
});

test.each([[[]], [['a']]])('the holders %j are too few, but more may come', (chosen) => {
  expect(startCopying({}).replicate('s', { chosen, spares: [] })()).toMatchObject({
    refusal: { code: 'unavailable', message: expect.stringContaining('no further node') },
    isFinal: false,
  });
});

test('no spare is asked while a holder answers, or waits for the send limit', () => {
  const waiting = startCopying({ b: ['silent'] }, limited);
  waiting.replicate('s');
  waiting.pass(2 * silentMs);
  expect(waiting.requestsTo('c')).toEqual([]);

  const slow = startCopying({ b: [fetching(1)] });
  slow.hold('prepare');
  const result = slow.replicate('s');
  slow.pass(silentMs - 100);
  slow.answerHeld();
  slow.pass(silentMs - 100);
  expect([result(), slow.requestsTo('c')]).toEqual([undefined, []]);
});

test('a slow holder keeps its state in use, and then gets only the newest', () => {
  const { replicate, replicator, release, requestsTo } = startCopying({ b: ['silent'] });
  for (const cid of 'stu') replicate(cid, { needed: 1 }, [{ cid, bytes: new Uint8Array(1) }]);
  expect(replicator.inUse('home')).toEqual(new Set('s'));
  release();
  expect(requestsTo('b')).toMatchObject([
    { cid: 's', blocks: [{ cid: 's' }] },
    { cid: 'u', blocks: [{ cid: 't' }, { cid: 'u' }] },
  ]);
  expect(replicator.inUse('home')).toEqual(new Set());
});

test('the answer for an earlier state does not count for the next', () => {
  const { replicate, replicator, answerHeld } = startCopying({ b: ['silent', 'silent'] });
  replicate('s', { needed: 1 });
  const result = replicate('t');
  answerHeld();
  expect(result()).toBeUndefined();
  expect(replicator.inUse('home')).toEqual(new Set('t'));
});

test('of two states that come in one step, the later one is sent and in use', () => {
  const { ask, gatheringOf, replicator, requestsTo } = startCopying({ b: ['silent'] });
  ask('gatherAll', [gatheringOf('s'), gatheringOf('t')]);
  expect(requestsTo('b')).toMatchObject([{ cid: 't' }]);
  expect(replicator.inUse('home')).toEqual(new Set('t'));
});

test('among thousands of streams, only the least recently used are forgotten', () => {
  const { ask, replicate, gatheringOf, replicator } = startCopying({});
  const idle = gatheringOf('s', { chosen: [], spares: [] });
  ask('replicate', { ...gatheringOf('s'), stream: 'old' });
  for (const round of 'xy') {
    replicate('s');
    ask(
      'gatherAll',
      Array.from({ length: 2100 }, (_, at) => ({ ...idle, stream: round + at })),
    );
  }
  expect(['old', 'home'].map((stream) => replicator.isInSync(stream, 'a'))).toEqual([false, true]);
});

test('a holder is in sync until a state fails on it', () => {
  const { replicate, replicator } = startCopying({ b: [copyOf('pinned'), 'stopped'] });
  replicate('s');
  expect(replicator.isInSync('home', 'b')).toBe(true);
  replicate('t');
  expect(replicator.isInSync('home', 'b')).toBe(false);
});

test('of a DAG in several requests, only the last answer counts', () => {
  const whole = copyOf('pinned');
  const { replicate, release, requests } = startCopying({ a: [whole, 'silent'] });
  const blocks = [...'xyz'].map((cid) => ({ cid, bytes: new Uint8Array(200_000) }));
  const result = replicate('s', { needed: 1, chosen: ['a'] }, blocks);
  expect(result()).toBeUndefined();
  release();
  expect(result()).toMatchObject({ confirmed: ['a'] });
  expect(requests.map((one) => [one.blocks.length, one.more])).toEqual([
    [2, true],
    [1, undefined],
  ]);
});

test.each<[string, Answer[], Partial<EditView>, boolean]>([
  ['has fetched more', [fetching(1), 'silent'], {}, true],
  ['has fetched nothing', [fetching(0), 'silent'], {}, false],
  ['waits for the send limit', [fetching(0), 'silent'], limited, true],
  ['has an error under the send limit', [fetching(0, 'no source'), 'silent'], limited, false],
  ['has failed since', [fetching(1), copyOf('failed')], {}, false],
  ['has refused since', [fetching(1), 'stopped'], {}, false],
])('whether a holder that %s advances', (_, answers, view, advances) => {
  const { replicate, replicator, clock } = startCopying({ b: answers }, view);
  clock.monoMs = 10;
  replicate('s');
  expect([9, 10].map((sinceMs) => replicator.hasAdvanced('home', sinceMs))).toEqual([
    advances,
    false,
  ]);
});

test('a closed stream renews no lease, and a new one may have its name', () => {
  const { replicate, replicator, hold, release, requests } = startCopying({ b: [fetching(1)] });
  hold('prepare');
  replicate('s');
  replicate('t');
  expect(replicator.close('home')).toEqual(['a', 'b']);
  release();
  expect(requests).toHaveLength(2);
  expect(replicate('u')()).toMatchObject({ confirmed: ['a', 'b'] });
});

/** The leader grants these holders. Returns the questions, each with its time. */
function withLeader(script: Script, granted: string) {
  const node = startCopying(script);
  const questions: string[] = [];
  const standIns = (lacking: readonly string[]) => {
    questions.push(`${lacking} at ${node.clock.monoMs}`);
    return immediately([...granted]);
  };
  const result = node.replicate('s', { spares: [], standIns });
  node.pass(limitMs);
  return { ...node, questions, result };
}

test.each<[string, Script, string, string[]]>([
  ['both holders store it', {}, 'ab', []],
  ['one fails', { b: ['stopped'] }, 'ac', ['b at 0']],
  ['one is silent', { b: ['silent'] }, 'ac', ['b at 3000']],
  ['one misses a block that the other has', { b: [missing(2)] }, 'ac', ['b at 0']],
  [
    'one returns before its stand-in',
    { b: ['stopped'], c: ['silent'] },
    'ab',
    ['b at 0', 'b at 1500'],
  ],
])('the leader is asked for the stand-ins that are needed if %s', (_, script, confirmed, asked) => {
  const { result, questions, requestsTo } = withLeader(script, 'abc');
  expect(result()).toMatchObject({ confirmed: [...confirmed] });
  expect(questions).toEqual(asked);
  expect(requestsTo('a')).toHaveLength(1);
});

test('a full holder without a stand-in ends the wait at once', () => {
  const { result } = withLeader({ b: [full] }, 'ab');
  expect(result()).toMatchObject({ refusal: { code: 'disk-full' }, isFinal: true, atMs: 0 });
});

test('a holder is close while it has the base, or a recent state', () => {
  const { replicate, replicator, clock, ask } = startCopying({ b: [full], c: ['stopped'] });
  const among = (is: (peer: string) => boolean) => [...'abcd'].filter(is).join('');
  function stepAt(monoMs: number) {
    clock.monoMs = monoMs;
    ask('gatherAll', []);
  }
  stepAt(1000);
  replicate('s');
  expect(among((peer) => replicator.isFailing('home', peer))).toBe('b');
  stepAt(5999);
  expect(among((peer) => replicator.isClose('home', peer, 'later'))).toBe('a');
  stepAt(6000);
  expect(among((peer) => replicator.isClose('home', peer, 'later'))).toBe('');
  expect(among((peer) => replicator.isClose('home', peer, 's'))).toBe('a');
});

test('a refusal names the holder that has the DAG but does not count', () => {
  const { replicate, pass } = startCopying({ b: [full] });
  const result = replicate('s', { spares: [], uncounted: ['c'] });
  pass(limitMs);
  expect(JSON.stringify(result())).toMatch(/b is full.*c does not count.*stop reservation/);
});

test.each([
  [['fetching', 'unavailable'], true],
  [['fetching', 'pinned'], false],
  [['failed', 'failed'], false],
] as const)('copies that are %j may lack a block: %s', (states, mayLackBlock) => {
  const answers = new Map(
    states.map((state, at) => [`${at}`, { ok: true, value: copyOf(state) } as const]),
  );
  const missing = missingCopiesOf(viewOf(), answers, [...answers.keys()], {
    needed: 2,
    chosen: [],
  });
  expect(missing.mayLackBlock).toBe(mayLackBlock);
});
