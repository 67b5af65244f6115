/** Who may leave: not one that would be missed; one that was forgotten, always. */
import { afterEach, expect, test, vi } from 'vitest';
import { AgentError, type ErrorCode } from '#base/error.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { leaveSchema } from '#base/wire/fleet/operation-message.ts';
import { createLeave, createOwnRemoval } from '#fleet/operations/leave.ts';

afterEach(() => void vi.useRealTimers());

function setUp() {
  const state = {
    gone: false,
    codes: [] as string[],
    whyKeyKept: null as string | null,
    parting: false,
    fail: null as ErrorCode | null,
  };
  const done: string[] = [];
  const leave = createLeave({
    isGone: () => state.gone,
    reasons: async () => state.codes.map((code) => ({ code, detail: `because of ${code}` })),
    custody: {
      whyKept: async () => (state.parting ? state.whyKeyKept : 'counted on'),
      part: () => {
        state.parting = true;
        return () => {
          state.parting = false;
        };
      },
    },
    remove: async ({ owner, force }) => {
      if (state.fail !== null) throw new AgentError(state.fail, 'cut');
      done.push(`removed by ${owner}${force ? ' with force' : ''}`);
    },
    onLeft: async () => void done.push('left'),
  });
  return { state, done, leave: (force = false) => leave({ owner: 'op', force }) };
}

test("an indispensable member can't leave, nor can the last holder of the authority key", async () => {
  const { state, done, leave } = setUp();
  state.codes = ['quorum', 'pins'];
  await expect(leave()).rejects.toThrow('would be missed (because of pins)');
  state.codes = ['quorum'];
  state.whyKeyKept = 'no other master has the key';
  await expect(leave()).rejects.toThrow('no other master has the key: start another master');
  // Whoever repeats it with force was told all that is lost.
  state.codes = ['pins'];
  await expect(leave()).rejects.toThrow(/because of pins.*no other master.*with --force$/);
  expect(done).toEqual([]);
  state.codes = ['pins'];
  await leave(true);
  expect(done).toEqual(['removed by op with force', 'left']);
});

test('a leave waits for re-hashes, but for no other objection', async () => {
  const { state, done, leave } = setUp();
  state.codes = ['rehashing', 'pins'];
  await expect(leave()).rejects.toThrow('would be missed');
  state.codes = ['quorum', 'rehashing'];
  const leaving = leave();
  state.codes = [];
  await leaving;
  expect(done).toEqual(['removed by op', 'left']);
});

test('re-hashes that do not end refuse a leave, without the advice to drain', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const { state, done, leave } = setUp();
  state.codes = ['rehashing'];
  const leaving = leave();
  vi.advanceTimersByTime(30_000);
  await expect(leaving).rejects.toThrow('this node stays: because of rehashing; or repeat');
  expect(done).toEqual([]);
});

test.each([
  ['by its leader', { gone: false, codes: ['not-a-member'] }],
  ['by others, without a leader', { gone: true, codes: ['no-leader'] }],
])('one that was forgotten simply leaves: told %s', async (_, told) => {
  const { state, done, leave } = setUp();
  Object.assign(state, told, { whyKeyKept: 'nobody gives it a key' });
  await leave();
  expect(done).toEqual(['left']);
});

test("a member's CA key counts again only once its leave has certainly failed", async () => {
  vi.useFakeTimers();
  const { state, leave } = setUp();
  state.fail = 'no-quorum';
  await expect(leave()).rejects.toMatchObject({ code: 'no-quorum' });
  expect(state.parting).toBe(false);
  state.fail = 'outcome-unknown';
  await expect(leave()).rejects.toMatchObject({ code: 'outcome-unknown' });
  vi.advanceTimersByTime(20_000);
  expect(state.parting).toBe(true);
  // By now it is out, and asked no more, or it stays.
  vi.advanceTimersByTime(20_000);
  expect(state.parting).toBe(false);
  Object.assign(state, { fail: null, parting: false });
  await leave(true);
  expect(state.parting).toBe(true);
});

/** A node and the leader that it knows; `answer` is what it says itself to who wants to leave. */
function asking(votes: boolean) {
  const state = {
    leader: 'm1' as string | null,
    failure: null as ErrorCode | null,
    reasons: [] as string[],
  };
  const done: string[] = [];
  let answer: (from: string, body: Uint8Array) => unknown = () => undefined;
  const node = {
    self: 'n1',
    certificate: () => ({ votes }),
    leadership: { view: () => ({ leader: state.leader }) },
    peers: {
      serve: (_name: string, _need: string, serve: typeof answer) => {
        answer = serve;
      },
    },
    mesh: {
      request: async (to: string, name: string, body: Uint8Array) => {
        if (state.failure !== null) throw new AgentError(state.failure, 'told');
        const { force } = decodeNodeMessage(name, leaveSchema, body);
        done.push(`${name} to ${to}${force ? ' with force' : ''}`);
      },
    },
  } as unknown as Parameters<typeof createOwnRemoval>[0];
  const leave = createOwnRemoval(node, {
    reasons: async () => state.reasons.map((code) => ({ code, detail: `because of ${code}` })),
    isOut: () => false,
    giveUpLeadership: async () => {
      done.push('hands over');
      state.leader = 'm2';
    },
    remove: async (peer, by) => void done.push(`${peer} removed by ${by}`),
  });
  return {
    state,
    done,
    leave: (force = false) => leave({ owner: 'op', force }),
    asked: async (from: string, force: boolean) =>
      answer(from, encodeNodeMessage({ by: 'op', force })),
  };
}

test('a leaving member asks the leader, which removes only the member that asks', async () => {
  const { state, done, leave, asked } = asking(false);
  await leave();
  await leave(true);
  expect(done.splice(0)).toEqual(['leave to m1', 'leave to m1 with force']);
  await expect(asked('l2', true)).rejects.toMatchObject({ code: 'not-leader' });
  state.leader = 'n1';
  state.reasons = ['quorum', 'voters-changing', 'reserved'];
  await asked('l2', false);
  expect(done.splice(0)).toEqual(['l2 removed by op']);
  state.leader = 'm1';
  state.failure = 'conflict';
  await expect(leave()).rejects.toMatchObject({ code: 'conflict' });
  // Who gets no answer may be out all the same.
  state.failure = 'timeout';
  await expect(leave()).rejects.toMatchObject({ code: 'outcome-unknown' });
  state.leader = null;
  await expect(leave()).rejects.toMatchObject({ code: 'no-quorum' });
  expect(done).toEqual([]);
});

test('the leader asks again while only re-hashes are in the way', async () => {
  const { state, done, asked } = asking(true);
  state.leader = 'n1';
  state.reasons = ['reserved', 'rehashing'];
  const removing = asked('w1', false);
  await new Promise(setImmediate);
  expect(done).toEqual([]);
  state.reasons = [];
  await removing;
  expect(done).toEqual(['w1 removed by op']);
});

test('a leader judges itself and hands over in one turn, then the next one takes it out', async () => {
  const { state, done, leave, asked } = asking(true);
  state.leader = 'n1';
  state.reasons = ['pins'];
  await expect(leave()).rejects.toThrow('would be missed (because of pins)');
  expect(done).toEqual([]);
  state.reasons = [];
  const [own, other] = await Promise.allSettled([leave(), asked('w1', false)]);
  expect(own.status).toBe('fulfilled');
  expect(other).toMatchObject({ reason: { code: 'not-leader' } });
  expect(done).toEqual(['hands over', 'leave to m2 with force']);
});

test('a removal does not begin after its caller has stopped waiting', async () => {
  vi.useFakeTimers();
  const { state, done, asked } = asking(true);
  state.leader = 'n1';
  const late = expect(asked('w1', true)).rejects.toMatchObject({ code: 'overloaded' });
  vi.advanceTimersByTime(15_000);
  await late;
  expect(done).toEqual([]);
});
