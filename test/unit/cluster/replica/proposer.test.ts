import { Counter } from '@prometheus-io/client';
import { describe, expect, test } from 'vitest';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import {
  type Command,
  type CommandResult,
  decodeEnvelope,
  type Envelope,
  encodeResult,
  type SimpleCommand,
} from '#base/wire/cluster/command.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { Event } from '#cluster/consensus/api.ts';
import { withCallerCheck } from '#cluster/replica/caller-check.ts';
import { createProposer } from '#cluster/replica/proposer.ts';
import { createMetrics } from '#cluster/telemetry/metrics.ts';
import { pin, put } from '../catalog/log-writer.ts';

const clock: Clock = { now: () => ({ monoMs: performance.now(), skippedMs: 0 }), wallMs: () => 1 };
const command: SimpleCommand = {
  type: 'index.put',
  index: 'knowledge_graph',
  key: 'k',
  value: {},
  expectedVersion: null,
};
const applied = (index: number): CommandResult => ({
  ok: true,
  index,
  version: index,
  value: null,
});

/** A proposer over a queue that the test answers by hand. */
function setUp(windowMax = 4) {
  const sent: { ref: number; envelope: Envelope }[] = [];
  const metrics = createMetrics();
  const appliedIndex = { now: 0 };
  const proposer = createProposer({
    self: 'peer',
    firstSession: 'a'.repeat(32),
    windowMax,
    idleEntriesMax: 1000,
    appliedIndex: () => appliedIndex.now,
    clock,
    pinWallMs: () => 77,
    metrics,
    post: (event: Event) => {
      if (event.type === 'propose')
        sent.push({ ref: event.ref, envelope: decodeEnvelope(event.data) });
    },
  });
  const answer = (at: number, result: CommandResult): void => {
    const { ref } = sent[at] ?? { ref: 0 };
    proposer.outcome(ref, { type: 'applied', index: 1, term: 1, result: encodeResult(result) });
  };
  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const propose = (timeoutMs = 5000, asked: Command = command) =>
    proposer.propose(asked, { idempotency: null, timeoutMs }).catch((error: AgentError) => error);
  return { proposer, sent, answer, turn, propose, metrics, appliedIndex };
}

describe('proposer', () => {
  test("sends nothing for a refused caller, but the work that outlives the caller's request", async () => {
    const { sent, turn, propose } = setUp();
    const check = () => Promise.reject(new AgentError('unauthorized', 'revoked'));
    const refused = await withCallerCheck(check, () => {
      setImmediate(propose);
      return propose();
    });
    expect([refused, sent]).toMatchObject([{ code: 'unauthorized' }, []]);
    await turn();
    expect(sent).toHaveLength(1);
  });

  test('opens one session for many commands and numbers them from 1', async () => {
    const { sent, answer, turn, propose } = setUp();
    const both = [propose(), propose()];
    await turn();
    expect(sent.map(({ envelope }) => envelope.command.type)).toEqual(['session.open']);
    answer(0, applied(1));
    await turn();
    expect(sent.slice(1).map(({ envelope }) => envelope.seq)).toEqual([1, 2]);
    expect(new Set(sent.map(({ envelope }) => envelope.session)).size).toBe(1);
    answer(1, applied(2));
    answer(2, applied(3));
    expect(await Promise.all(both)).toEqual([applied(2), applied(3)]);
  });

  test('a prepared session saves the first command a commit, and a refused one is forgotten', async () => {
    const { proposer, sent, answer, turn, propose } = setUp();
    proposer.prepare();
    proposer.outcome(sent[0]?.ref ?? 0, { type: 'refused', code: 'no-quorum', detail: '' });
    await turn();
    proposer.prepare();
    answer(1, applied(1));
    const first = propose();
    await turn();
    answer(2, applied(2));
    expect(await first).toEqual(applied(2));
  });

  test('never has a number further from the oldest unfinished than the window', async () => {
    const { sent, answer, turn, propose } = setUp(4);
    const all = Array.from({ length: 6 }, () => propose());
    await turn();
    answer(0, applied(1));
    await turn();
    expect(sent).toHaveLength(5);
    // The second to fourth are done, but the first is not: 5 would push it out of the window.
    for (const at of [2, 3, 4]) answer(at, applied(at));
    await turn();
    expect(sent).toHaveLength(5);
    answer(1, applied(1));
    await turn();
    expect(sent.slice(5).map(({ envelope }) => envelope.seq)).toEqual([5, 6]);
    answer(5, applied(5));
    answer(6, applied(6));
    await Promise.all(all);
  });

  test('a command that expires behind a full window names the lost quorum', async () => {
    const { proposer, sent, answer, turn, propose } = setUp(1);
    proposer.prepare();
    answer(0, applied(1));
    await turn();
    const both = [propose(), propose(0)];
    await turn();
    proposer.outcome(sent[1]?.ref ?? 0, { type: 'unknown' });
    expect(await Promise.all(both)).toMatchObject([
      { code: 'outcome-unknown' },
      { code: 'no-quorum' },
    ]);
    expect(sent).toHaveLength(2);
  });

  test('a change of a pin carries the wall time by which pins expire', async () => {
    const { sent, answer, turn, propose } = setUp();
    const pin = pinPut('bafkreitest', {});
    const all = [command, pin, { type: 'batch' as const, commands: [pin, command] }];
    const proposed = all.map((one) => propose(5000, one));
    await turn();
    answer(0, applied(1));
    await turn();
    expect(sent.map(({ envelope }) => envelope.atMs)).toEqual([1, 1, 77, 77]);
    for (const at of [1, 2, 3]) answer(at, applied(at + 1));
    await Promise.all(proposed);
  });

  test('a refusal with a code that only a newer leader knows is still reported', async () => {
    const { answer, turn, propose } = setUp();
    const first = propose();
    await turn();
    answer(0, applied(1));
    await turn();
    const newer = {
      ok: false,
      index: 2,
      code: 'too-late' as 'conflict',
      detail: 'it was 5',
    } as const;
    answer(1, newer);
    expect(await first).toEqual({ ...newer, code: 'internal' });
  });

  test('an expired session fails its command and serves no later one', async () => {
    const { sent, answer, turn, propose } = setUp();
    const first = propose();
    await turn();
    answer(0, applied(1));
    await turn();
    answer(1, { ok: false, index: 2, code: 'session-expired', detail: 'evicted' });
    expect(await first).toMatchObject({ code: 'session-expired' });
    const second = propose();
    await turn();
    expect(sent[2]?.envelope.command.type).toBe('session.open');
    expect(sent[2]?.envelope.session).not.toBe(sent[0]?.envelope.session);
    answer(2, applied(3));
    await turn();
    answer(3, applied(4));
    expect(await second).toEqual(applied(4));
  });

  test('a session that was idle for very long is not relied on', async () => {
    const { sent, answer, turn, propose, appliedIndex } = setUp();
    const first = propose();
    await turn();
    answer(0, applied(1));
    await turn();
    answer(1, applied(2));
    await first;
    appliedIndex.now = 600;
    const second = propose();
    await turn();
    expect(sent[2]?.envelope.command.type).toBe('session.open');
    answer(2, applied(601));
    await turn();
    answer(3, applied(602));
    expect(await second).toEqual(applied(602));
  });

  test('refusals and unknown outcomes keep their own codes', async () => {
    const { proposer, sent, answer, turn, propose } = setUp();
    const first = propose();
    await turn();
    answer(0, applied(1));
    await turn();
    const ref = sent[1]?.ref ?? 0;
    proposer.outcome(ref, { type: 'refused', code: 'no-quorum', detail: 'alone' });
    expect(await first).toMatchObject({ code: 'no-quorum' });
    const second = propose();
    await turn();
    proposer.outcome(sent[2]?.ref ?? 0, { type: 'unknown' });
    expect(await second).toMatchObject({ code: 'outcome-unknown' });
  });

  test('without anybody to open a session, the deadline ends the wait and nothing was sent', async () => {
    const { sent, propose } = setUp();
    expect(await propose(20)).toMatchObject({ code: 'no-quorum' });
    expect(sent.map(({ envelope }) => envelope.command.type)).toEqual(['session.open']);
  });

  test('a stop fails all commands, and only those that were sent have an unknown outcome', async () => {
    const { proposer, answer, turn, propose, metrics } = setUp(4);
    const first = propose();
    await turn();
    answer(0, applied(1));
    await turn();
    const more = Array.from({ length: 6 }, () => propose());
    await turn();
    proposer.stop(new AgentError('stopped', 'stopping'));
    const ends = await Promise.all([first, ...more, propose()]);
    const [sent, waited] = [{ code: 'outcome-unknown' }, { code: 'stopped' }];
    expect(ends).toMatchObject([sent, sent, sent, sent, waited, waited, waited, waited]);
    const failed = metrics.registry.getSingleMetric('bellwether_proposals_failed_total');
    expect(failed).toBeInstanceOf(Counter);
    metrics.stop();
  });

  test('a command that waits for a session at the stop is not sent, and no session is opened', async () => {
    const { proposer, sent, turn, propose } = setUp();
    const waiting = [propose(), propose()];
    await turn();
    proposer.stop(new AgentError('stopped', 'stopping'));
    expect(await Promise.all(waiting)).toMatchObject([{ code: 'stopped' }, { code: 'stopped' }]);
    expect(sent).toHaveLength(1);
  });
});

describe('adds', () => {
  async function opened() {
    const made = setUp(100);
    const first = made.propose();
    await expect.poll(() => made.sent.length).toBe(1);
    made.answer(0, applied(1));
    await expect.poll(() => made.sent.length).toBe(2);
    made.answer(1, applied(2));
    await first;
    made.sent.length = 0;
    const add = (cid: string, key: string | null = null, text = '', timeoutMs = 5000) => {
      const idempotency = key === null ? null : { key, requestHash: '0'.repeat(64) };
      const batch: Command = { type: 'batch', commands: [pin(cid), put(cid, { text })] };
      return made.proposer.propose(batch, { idempotency, timeoutMs, isAdd: true });
    };
    const commands = () => made.sent.map(({ envelope }) => envelope.command);
    return { ...made, add, commands };
  }
  const cids = ['bafkreione', 'bafkreitwo', 'bafkreithree'] as const;

  test('that wait share an entry, and each gets its own result', async () => {
    const { add, commands, answer } = await opened();
    const results = Promise.all([add(cids[0], 'key'), add(cids[1])]);
    await expect
      .poll(commands)
      .toMatchObject([
        { type: 'adds', adds: [{ idempotency: { key: 'key' } }, { idempotency: null }] },
      ]);
    const refusal = { ok: false, index: 7, code: 'conflict', detail: 'no' } as const;
    answer(0, { ok: true, index: 7, version: 7, value: { results: [refusal, null] } });
    expect(await results).toMatchObject([refusal, { ok: true, index: 7, version: 7 }]);
  });

  test.for([
    ['no-quorum', { type: 'unknown' }],
    ['no-quorum', { type: 'refused', code: 'no-quorum', detail: 'no leader is known' }],
    ['overloaded', { type: 'applied', index: 7, term: 1, result: encodeResult(applied(7)) }],
  ] as const)('that expire in the queue fail with %s after the outcome %j', async ([code, end]) => {
    const { add, proposer, sent } = await opened();
    add(cids[0]).catch(() => undefined);
    await expect.poll(() => sent.length).toBe(1);
    const queued = add(cids[1], null, '', 0);
    proposer.outcome(sent[0]?.ref ?? 0, end);
    await expect(queued).rejects.toMatchObject({ code });
    expect(sent).toHaveLength(1);
  });

  test('of one pin take separate entries', async () => {
    const { add, commands, answer } = await opened();
    const results = Promise.all([add(cids[0]), add(cids[0]), add(cids[1])]);
    await expect.poll(commands).toMatchObject([{ type: 'adds', adds: [{}, {}] }]);
    answer(0, { ok: true, index: 7, version: 7, value: { results: [null, null] } });
    await expect.poll(() => commands()[1]).toMatchObject({ type: 'batch' });
    answer(1, applied(8));
    expect((await results).map(({ index }) => index)).toEqual([7, 8, 7]);
  });

  test('that exceed an entry together are split', async () => {
    const { add, commands } = await opened();
    for (const cid of cids) void add(cid, null, 'x'.repeat(400_000));
    await expect.poll(() => commands().map(({ type }) => type)).toEqual(['adds', 'batch']);
  });

  test('go on without one whose caller is refused', async () => {
    const { add, commands } = await opened();
    const check = () => Promise.reject(new AgentError('unauthorized', 'revoked'));
    const refused = withCallerCheck(check, () => add(cids[0]));
    for (const cid of cids.slice(1)) void add(cid);
    await expect(refused).rejects.toMatchObject({ code: 'unauthorized' });
    await expect.poll(commands).toMatchObject([{ type: 'adds', adds: [{}, {}] }]);
  });
});
