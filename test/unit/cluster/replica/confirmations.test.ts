import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { type Consistency, createConfirm } from '#cluster/replica/confirmations.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A follower whose questions to the leader the test answers. */
function createFollower(setting: Consistency = 'linearizable') {
  const questions: (PromiseWithResolvers<unknown> & { timeoutMs: number })[] = [];
  const state = { leader: 'master-1' as string | null, currentMs: performance.now() };
  const replica = {
    read: (timeoutMs: number) => {
      const question = Promise.withResolvers();
      questions.push({ ...question, timeoutMs });
      return question.promise;
    },
    staleMs: () => performance.now() - state.currentMs,
    status: () => state,
  };
  return { confirm: createConfirm({ replica: () => replica as never, setting }), questions, state };
}

test('readers share a question, but never one that was asked before they came', async () => {
  const { confirm, questions } = createFollower();
  const done: string[] = [];
  for (const reader of ['first', 'second', 'third'])
    void confirm('required').then(() => done.push(reader));
  expect(questions).toHaveLength(1);
  questions[0]?.resolve(1);
  await vi.advanceTimersByTimeAsync(0);
  expect(done).toEqual(['first']);
  questions[1]?.resolve(2);
  await vi.advanceTimersByTimeAsync(0);
  expect(done).toEqual(['first', 'second', 'third']);
  expect(questions).toHaveLength(2);
});

test('the failure of an earlier question does not fail the readers behind it', async () => {
  const { confirm, questions } = createFollower();
  const first = confirm('required');
  const second = confirm('required');
  questions[0]?.reject(new AgentError('no-quorum', 'the leader did not answer in time'));
  await expect(first).rejects.toMatchObject({ code: 'no-quorum' });
  await vi.advanceTimersByTimeAsync(0);
  questions[1]?.resolve(1);
  expect(await second).toBe(true);
});

test('a node whose disk refuses writes names that, and not the leader', async () => {
  const { confirm, state } = createFollower();
  Object.assign(state, { cannotLeadReason: 'store-failed' });
  const refused = expect(confirm('required')).rejects.toThrow('(its disk refuses writes)');
  await vi.advanceTimersByTimeAsync(5000);
  await refused;
});

test('without a leader every reader fails after five seconds, and is told the way on', async () => {
  const { confirm, state } = createFollower();
  state.leader = null;
  const failures = [1, 2].map(() => confirm('required').catch((thrown) => thrown));
  await vi.advanceTimersByTimeAsync(5000);
  for (const { code, message } of await Promise.all(failures)) {
    expect(code).toBe('no-quorum');
    expect(message).toMatch(/no leader is known.*--stale or consistency=local/);
  }
});

test('a reader that takes an old answer waits once, and again when the copy was current', async () => {
  const { confirm, questions, state } = createFollower();
  const first = confirm('if-possible');
  await vi.advanceTimersByTimeAsync(1000);
  expect(await first).toBe(false);
  await vi.advanceTimersByTimeAsync(100);
  expect(await confirm('if-possible')).toBe(false);

  questions[0]?.resolve(1);
  state.currentMs = performance.now();
  await vi.advanceTimersByTimeAsync(10);
  const again = confirm('if-possible');
  questions[1]?.resolve(1);
  expect(await again).toBe(true);
});

test('the setting `local` fails no read, unless it asks for `linearizable`', async () => {
  const { confirm, questions } = createFollower('local');
  expect(await confirm('if-possible')).toBe(false);
  expect(questions).toEqual([]);
  const required = confirm('required');
  await vi.advanceTimersByTimeAsync(1000);
  expect(await required).toBe(false);

  const asked = confirm('if-possible', { consistency: 'linearizable', timeoutMs: 30_000 });
  expect(questions[1]?.timeoutMs).toBe(30_000);
  questions[1]?.reject(new AgentError('no-quorum', 'no leader is known'));
  await expect(asked).rejects.toMatchObject({ code: 'no-quorum' });
});
