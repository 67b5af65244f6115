/**
 * What is done about a daemon, as tables over a virtual clock: the first failure is healed at once,
 * the next waits for the cool-down, a crash loop is probed for ever, a person's stop stays, and no
 * sequence of events breaks the budget or leaves a wanted daemon without a next start.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type {
  Cause,
  SuperviseAction,
  SuperviseEvent,
  SupervisePolicy,
  SuperviseRecord,
} from '#daemons/supervise/api.ts';
import { createSupervisor } from '#daemons/supervise/supervisor.ts';

const policy: SupervisePolicy = {
  coolDownMs: 300_000,
  successMs: 30_000,
  readyMsMax: 60_000,
  silentMsMax: 10_000,
  backoffMsMin: 500,
  backoffMsMax: 30_000,
  failuresMax: 4,
  startsMax: 5,
};

const fresh: SuperviseRecord = {
  desired: 'started',
  autoHeal: true,
  failures: 0,
  restarts: 0,
  lastHealMs: null,
};

/** A machine with a clock of its own and processes that do what the test says. */
function world(record: Partial<SuperviseRecord> = {}, over: Partial<SupervisePolicy> = {}) {
  const machine = createSupervisor({ ...policy, ...over }, { ...fresh, ...record }, createPrng(7));
  let nowMs = 1000;
  let pid = 100;
  const told: string[] = [];
  const done: SuperviseAction[] = [];
  let preparing = false;
  const step = (event: SuperviseEvent): SuperviseAction[] => {
    const actions = machine.step(event, nowMs);
    if (event.type === 'spawned' || event.type === 'start-failed') preparing = false;
    if (actions.some(({ type }) => type === 'start')) preparing = true;
    for (const action of actions)
      if (action.type === 'tell') told.push(action.fact.type);
      else done.push(action);
    return actions;
  };
  const starts = () => done.filter(({ type }) => type === 'start').length;
  return {
    machine,
    told,
    done,
    step,
    starts,
    now: () => nowMs,
    pid: () => pid,
    preparing: () => preparing,
    view: () => machine.view(nowMs),
    spawn: () => step({ type: 'spawned', pid: ++pid }),
    answer: (answer: 'ready' | 'busy' | 'silent' = 'ready', progress: string | null = null) =>
      step({ type: 'checked', pid, answer, progress }),
    exit: (cause: Cause = 'killed') => step({ type: 'exited', pid, cause, detail: cause }),
    /** The agent itself stands still, and its daemon knows nothing of it. */
    standStill: (ms: number) => {
      nowMs += ms;
      step({ type: 'tick' });
    },
    /** Time passes in steps of half a second; a healthy daemon answers all the while. */
    pass: (ms: number, answers = true) => {
      const endMs = nowMs + ms;
      while (nowMs < endMs) {
        nowMs = Math.min(nowMs + 500, endMs);
        if (answers && machine.view(nowMs).state === 'running')
          step({ type: 'checked', pid, answer: 'ready', progress: null });
        step({ type: 'tick' });
      }
    },
    /** Ticks until the next start is asked for; how long that took. */
    untilStart: (limitMs: number): number => {
      const from = nowMs;
      const before = starts();
      while (starts() === before) {
        if (nowMs - from > limitMs) throw new Error(`no start within ${limitMs} ms`);
        nowMs += 100;
        step({ type: 'tick' });
      }
      return nowMs - from;
    },
  };
}

function running(record: Partial<SuperviseRecord> = {}) {
  const it = world(record);
  it.step({ type: 'found', pid: null });
  it.spawn();
  it.answer();
  return it;
}

test('a daemon that is wanted starts, gets ready and counts as a success after a while', () => {
  const it = running();
  expect(it.view()).toMatchObject({ state: 'running', restarts: 0, steady: false });
  it.pass(31_000);
  expect(it.view()).toMatchObject({ state: 'running', steady: true, failures: 0 });
  expect(it.told).toEqual(['daemon-starting', 'daemon-ready']);
});

test('the first failure is healed at once, the second within the cool-down waits for its end', () => {
  const it = running();
  it.pass(60_000);
  it.exit();
  expect(it.view().state).toBe('cooling-down');
  expect(it.untilStart(1000)).toBeLessThanOrEqual(600);
  const healedMs = it.now();
  it.spawn();
  it.answer();
  it.exit();
  expect(it.view()).toMatchObject({ state: 'cooling-down', restarts: 1 });
  expect(it.view().cooldownMsRemaining).toBeGreaterThan(policy.coolDownMs - 1000);
  expect(it.told).toContain('daemon-alert');
  it.untilStart(policy.coolDownMs * 1.1 + 1000);
  expect(it.now() - healedMs).toBeGreaterThanOrEqual(policy.coolDownMs);
});

test('the cool-down of an earlier agent still holds', () => {
  const it = running({ lastHealMs: -10_000 });
  it.exit();
  expect(it.view().cooldownMsRemaining).toBeGreaterThan(policy.coolDownMs - 12_000);
});

test('a start that never gets ready is tried again with growing pauses, then probed for ever', () => {
  const it = world();
  it.step({ type: 'found', pid: null });
  const pauses: number[] = [];
  for (let i = 0; i < 3; i++) {
    it.spawn();
    it.exit('exited');
    pauses.push(it.untilStart(40_000));
  }
  expect(pauses[0]).toBeLessThanOrEqual(600);
  expect(pauses[2]).toBeGreaterThan(pauses[0] ?? 0);
  for (let i = 0; i < 20; i++) {
    it.spawn();
    it.exit('exited');
    expect(it.view().state).toBe('crash-loop');
    const waitedMs = it.untilStart(policy.coolDownMs * 1.1 + 1000);
    expect(waitedMs).toBeGreaterThanOrEqual(policy.coolDownMs);
    expect(it.done.at(-1)).toEqual({ type: 'start', reason: 'probe' });
  }
  it.spawn();
  it.answer();
  it.pass(31_000);
  expect(it.view()).toMatchObject({ state: 'running', failures: 0, alertSinceMs: null });
});

test.each<Cause>([
  'port-in-use',
  'bad-config',
  'out-of-memory',
  'disk-full',
  'file-limit',
  'binary-missing',
  'repo-locked',
  'wrong-version',
])('%s is no case for a hot retry', (cause) => {
  const it = running();
  it.pass(60_000);
  it.exit(cause);
  expect(it.view()).toMatchObject({ state: 'cooling-down', lastFailure: { cause } });
  expect(it.view().cooldownMsRemaining).toBeGreaterThanOrEqual(policy.coolDownMs);
  expect(it.told).toContain('daemon-alert');
});

test("a person's stop is done, remembered and not healed", () => {
  const it = running();
  it.step({ type: 'ask', what: 'stop', force: false });
  expect(it.view().state).toBe('stopping');
  it.exit();
  it.pass(3_600_000);
  expect(it.view()).toMatchObject({ state: 'stopped', desired: 'stopped' });
  expect(it.starts()).toBe(1);
  const next = world(it.machine.record());
  next.step({ type: 'found', pid: null });
  next.pass(3_600_000);
  expect(next.starts()).toBe(0);
  next.step({ type: 'ask', what: 'start', force: false });
  expect(next.done).toEqual([{ type: 'start', reason: 'asked' }]);
});

test('a stop while the start is being prepared is kept', () => {
  const it = world();
  it.step({ type: 'found', pid: null });
  it.step({ type: 'ask', what: 'stop', force: false });
  it.spawn();
  expect(it.view().state).toBe('stopping');
  it.exit();
  expect(it.view().state).toBe('stopped');
});

test.each<[string, SuperviseEvent]>([
  ['auto-heal-off', { type: 'auto-heal', on: false }],
  ['paused', { type: 'suspend', reason: 'paused' }],
  ['draining', { type: 'suspend', reason: 'draining' }],
])('%s: nothing is healed, and afterwards it is', (held, event) => {
  const it = running();
  it.pass(60_000);
  it.step(event);
  it.exit();
  it.pass(3_600_000);
  expect(it.view()).toMatchObject({ state: 'stopped', desired: 'started', held });
  expect(it.starts()).toBe(1);
  if (event.type === 'suspend') it.step({ type: 'suspend', reason: null });
  else it.step({ type: 'auto-heal', on: true });
  it.untilStart(1000);
});

test('without auto-heal, a silent daemon is reported as unresponsive and left alone', () => {
  const it = running();
  it.step({ type: 'auto-heal', on: false });
  it.pass(600_000, false);
  expect(it.view().state).toBe('unresponsive');
  expect(it.done.filter(({ type }) => type === 'stop')).toEqual([]);
  it.answer();
  expect(it.view().state).toBe('running');
});

test.each([null, 42])(
  'held back, one that never gets ready is not said to start for ever',
  (pid) => {
    const it = world({ autoHeal: false });
    it.step({ type: 'found', pid });
    if (pid === null) it.spawn();
    const own = pid ?? it.pid();
    it.pass(policy.readyMsMax - 500);
    expect(it.view().state).toBe('starting');
    it.pass(600_000);
    expect(it.view()).toMatchObject({ state: 'unresponsive', lastFailure: { cause: 'not-ready' } });
    expect(it.view().alertSinceMs).not.toBeNull();
    expect(it.told.filter((type) => type === 'daemon-unresponsive')).toHaveLength(1);
    expect(it.done.filter(({ type }) => type === 'stop')).toEqual([]);
    it.step({ type: 'checked', pid: own, answer: 'busy', progress: '1 of 2' });
    expect(it.view().state).toBe('starting');
    it.pass(policy.readyMsMax);
    expect(it.view().state).toBe('unresponsive');
    it.step({ type: 'auto-heal', on: true });
    it.pass(500);
    expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'not-ready' });
  },
);

test('silence makes it unresponsive after its deadline; it is stopped and started again', () => {
  const it = running();
  it.pass(60_000);
  it.pass(10_000, false);
  expect(it.view().state).toBe('running');
  it.pass(500, false);
  expect(it.view().state).toBe('stopping');
  expect(it.told).toContain('daemon-unresponsive');
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'unresponsive' });
  it.exit();
  expect(it.view().lastFailure).toMatchObject({ cause: 'unresponsive' });
  expect(it.untilStart(1000)).toBeLessThanOrEqual(600);
});

test('time in which the agent itself stood still ends no daemon, silent or starting', () => {
  const it = running();
  it.pass(60_000);
  it.standStill(120_000);
  expect(it.view().state).toBe('running');
  it.pass(9000, false);
  expect(it.view().state).toBe('running');
  it.pass(2000, false);
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'unresponsive' });
  const starting = world();
  starting.step({ type: 'found', pid: 42 });
  starting.pass(1000);
  starting.standStill(policy.readyMsMax * 2);
  expect(starting.view().state).toBe('starting');
  starting.pass(policy.readyMsMax);
  expect(starting.done.at(-1)).toMatchObject({ type: 'stop', reason: 'not-ready' });
});

test('the limit that a silent daemon has run into is its cause; it is healed all the same', () => {
  const it = running();
  it.pass(60_000);
  const limit = { cause: 'file-limit', detail: 'it has 64 of 64 files and sockets open' } as const;
  it.step({ type: 'checked', pid: it.pid(), answer: 'silent', progress: null, limit });
  it.pass(10_500, false);
  expect(it.view().lastFailure).toMatchObject({ cause: 'file-limit' });
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'unresponsive' });
  it.exit();
  const { lastFailure, alertSinceMs } = it.view();
  expect(lastFailure).toMatchObject({
    cause: 'file-limit',
    detail: expect.stringMatching(/no answer for \d+ ms; it has 64 of 64 files and sockets open/),
  });
  expect(alertSinceMs).not.toBeNull();
  expect(it.untilStart(1000)).toBeLessThanOrEqual(600);
});

test('silence within the cool-down waits, and an answer meanwhile ends it', () => {
  const it = running({ lastHealMs: 0 });
  it.pass(60_000);
  it.pass(11_000, false);
  expect(it.view().state).toBe('unresponsive');
  expect(it.view().cooldownMsRemaining).toBeGreaterThan(200_000);
  it.answer();
  expect(it.view().state).toBe('running');
  expect(it.told.at(-1)).toBe('daemon-recovered');
});

test('a start that makes progress is not cut off, and one that makes none is', () => {
  const it = world();
  it.step({ type: 'found', pid: null });
  it.spawn();
  for (let i = 0; i < 20; i++) {
    it.answer('busy', `${i} of 20`);
    it.pass(50_000);
    expect(it.view().state).toBe('starting');
  }
  it.pass(20_000);
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'not-ready' });
});

test('a start that does not answer yet is not cut off while it works on its disk', () => {
  const it = world();
  it.step({ type: 'found', pid: null });
  it.spawn();
  for (let i = 0; i < 20; i++) {
    it.answer('silent', `disk ${i}`);
    it.pass(50_000);
    expect(it.view().state).toBe('starting');
  }
  it.answer('silent', 'disk 19');
  it.answer('silent');
  it.pass(20_000);
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'not-ready' });
});

const missing = (what: string | null): SuperviseEvent => ({ type: 'missing', what });

test('while its kubo is down a daemon is left alone, however silent, and has its time afterwards', () => {
  const it = running();
  it.pass(60_000);
  it.step(missing('kubo'));
  it.pass(3_600_000, false);
  expect(it.view()).toMatchObject({ state: 'running', held: 'waits for kubo', failures: 0 });
  it.step(missing(null));
  it.pass(9000, false);
  it.answer();
  it.pass(60_000);
  expect(it.view()).toMatchObject({ state: 'running', held: null, restarts: 0, pid: it.pid() });
  expect(it.told).toEqual(['daemon-starting', 'daemon-ready']);
});

test('the daemon of a removed node is stopped, and starts only when the node is back', () => {
  const it = running();
  it.step({ type: 'missing', what: 'a membership', stops: true });
  it.pass(1000, false);
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'shutdown' });
  it.step({ type: 'exited', pid: it.pid(), cause: 'exited', detail: '' });
  it.step({ type: 'ask', what: 'start', force: true });
  it.pass(3_600_000, false);
  expect(it.view()).toMatchObject({ state: 'stopped', desired: 'started', pid: null, failures: 0 });
  it.step(missing(null));
  it.pass(1000, false);
  expect(it.done.at(-1)).toMatchObject({ type: 'start' });
});

test('a hung daemon is noticed even if its kubo misses a probe now and then', () => {
  const it = running();
  it.pass(60_000);
  for (let i = 0; i < 4; i++) {
    it.pass(8000, false);
    it.step(missing('kubo'));
    it.pass(2000, false);
    it.step(missing(null));
  }
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'unresponsive' });
});

test('a daemon that was silent because its kubo hung is not stopped for that', () => {
  const it = running({ lastHealMs: 0 });
  it.pass(11_000, false);
  expect(it.view().state).toBe('unresponsive');
  it.step(missing('kubo'));
  it.pass(policy.coolDownMs * 2, false);
  it.step(missing(null));
  it.pass(9000, false);
  it.answer();
  expect(it.view()).toMatchObject({ state: 'running', restarts: 0, failures: 0 });
});

test.each<[string, (it: ReturnType<typeof world>) => void]>([
  ['has not started yet', () => undefined],
  ['is being prepared', (it) => it.step({ type: 'start-failed', cause: 'failed', detail: '' })],
  ['starts', (it) => [it.spawn(), it.exit('dependency-down')]],
  ['runs', (it) => [it.spawn(), it.answer(), it.exit('exited')]],
])('one that %s when its kubo goes waits for it, and has not failed', (when, happens) => {
  const it = world();
  const isFirst = when === 'has not started yet';
  if (isFirst) it.step(missing('kubo'));
  it.step({ type: 'found', pid: null });
  it.step(missing('kubo'));
  happens(it);
  const before = it.starts();
  it.pass(3_600_000);
  expect(it.view()).toMatchObject({
    state: 'starting',
    held: 'waits for kubo',
    pid: null,
    failures: 0,
    lastFailure: null,
    alertSinceMs: null,
  });
  expect([it.starts(), it.told.at(-1)]).toEqual([before, 'daemon-waits']);
  it.step(missing(null));
  it.untilStart(1000);
  it.spawn();
  it.answer();
  expect(it.view()).toMatchObject({ state: 'running', failures: 0, held: null });
});

test('a daemon that waits for its kubo can be stopped', () => {
  const it = world();
  it.step(missing('kubo'));
  it.step({ type: 'found', pid: null });
  it.step({ type: 'ask', what: 'stop', force: false });
  expect(it.view()).toMatchObject({ state: 'stopped', desired: 'stopped' });
  it.step(missing(null));
  it.pass(600_000);
  expect(it.starts()).toBe(0);
});

test('an adopted process keeps its pid; one that a person had stopped is ended', () => {
  const it = world();
  it.step({ type: 'found', pid: 42 });
  expect(it.view()).toMatchObject({ state: 'starting', pid: 42, adopted: true });
  it.step({ type: 'checked', pid: 42, answer: 'ready', progress: null });
  expect(it.view()).toMatchObject({ state: 'running', pid: 42, adopted: true, restarts: 0 });
  const stopped = world({ desired: 'stopped' });
  stopped.step({ type: 'found', pid: 42 });
  expect(stopped.done).toEqual([{ type: 'stop', pid: 42, reason: 'asked' }]);
});

test('a forced start skips the cool-down, and no other start does', () => {
  const it = running({ lastHealMs: 0 });
  it.exit();
  it.step({ type: 'ask', what: 'start', force: false });
  it.step({ type: 'ask', what: 'restart', force: false });
  expect(it.starts()).toBe(1);
  it.step({ type: 'ask', what: 'start', force: true });
  expect(it.starts()).toBe(2);
});

test("the agent's stop ends the daemon, and keeps its desired state", () => {
  const it = running();
  it.step({ type: 'shutdown' });
  expect(it.done.at(-1)).toMatchObject({ type: 'stop', reason: 'shutdown' });
  it.exit();
  it.pass(600_000);
  expect(it.starts()).toBe(1);
  expect(it.machine.record()).toMatchObject({ desired: 'started' });
});

test('events of a process that is gone change nothing', () => {
  const it = running();
  const old = it.pid();
  it.exit();
  it.untilStart(1000);
  it.spawn();
  it.step({ type: 'exited', pid: old, cause: 'killed', detail: '' });
  it.step({ type: 'checked', pid: old, answer: 'ready', progress: null });
  expect(it.view().state).toBe('starting');
});

test('whatever happens, starts stay within their budget and a wanted daemon has a next one', async () => {
  const happening = fc.oneof(
    fc.record({ what: fc.constant('pass' as const), ms: fc.integer({ min: 1, max: 400_000 }) }),
    fc.record({ what: fc.constantFrom('spawn', 'fail', 'exit', 'ready', 'busy') }),
    fc.record({ what: fc.constantFrom('silence', 'pause', 'resume', 'heal-on', 'heal-off') }),
    fc.record({ what: fc.constantFrom('kubo-goes', 'kubo-comes') }),
  );
  await fc.assert(
    fc.property(fc.array(happening, { maxLength: 120, size: 'max' }), (happenings) => {
      const it = world();
      const automatic: number[] = [];
      const act = (event: SuperviseEvent): void => {
        for (const action of it.step(event))
          if (action.type === 'start' && action.reason !== 'wanted') automatic.push(it.now());
      };
      it.step({ type: 'found', pid: null });
      const passTicking = (ms: number, answers: boolean): void => {
        for (let left = ms; left > 0; left -= 5000) {
          const before = it.starts();
          it.pass(Math.min(left, 5000), answers);
          if (it.starts() > before) automatic.push(it.now());
        }
      };
      for (const each of happenings) {
        const preparing = it.preparing();
        if (each.what === 'pass') passTicking('ms' in each ? each.ms : 0, true);
        if (each.what === 'silence') passTicking(15_000, false);
        if (each.what === 'spawn' && preparing) it.spawn();
        if (each.what === 'fail' && preparing)
          act({ type: 'start-failed', cause: 'failed', detail: '' });
        if (each.what === 'exit') it.exit('exited');
        if (each.what === 'ready') it.answer();
        if (each.what === 'busy') it.answer('busy', String(it.now()));
        if (each.what === 'pause') act({ type: 'suspend', reason: 'paused' });
        if (each.what === 'resume') act({ type: 'suspend', reason: null });
        if (each.what === 'kubo-goes') act(missing('kubo'));
        if (each.what === 'kubo-comes') act(missing(null));
        if (each.what === 'heal-on') act({ type: 'auto-heal', on: true });
        if (each.what === 'heal-off') act({ type: 'auto-heal', on: false });
      }
      for (const atMs of automatic) {
        const within = automatic.filter(
          (other) => other >= atMs && other < atMs + policy.coolDownMs - 5000,
        );
        expect(within.length).toBeLessThanOrEqual(policy.startsMax);
      }
      // Left alone and allowed to be healed, it is running or has started again before long.
      act({ type: 'suspend', reason: null });
      act({ type: 'auto-heal', on: true });
      act(missing(null));
      if (it.view().state === 'stopping') it.exit();
      if (['cooling-down', 'crash-loop'].includes(it.view().state))
        it.untilStart(policy.coolDownMs * 1.1 + 5000);
      expect(it.view().state).not.toBe('stopped');
    }),
    { numRuns: 100 },
  );
});

test.each(['ready', 'failed', 'stopped', 'late'] as const)(
  'a restart is planned until it is %s',
  (end) => {
    const it = running();
    it.step({ type: 'ask', what: 'restart', force: true, reason: 'a new key' });
    expect(it.exit()).toContainEqual({ type: 'start', reason: 'planned' });
    it.spawn();
    expect(it.view().planned?.reason).toBe('a new key');
    if (end === 'ready') it.answer();
    if (end === 'failed') it.exit();
    if (end === 'stopped') it.step({ type: 'ask', what: 'stop', force: false });
    if (end === 'late') it.pass(policy.readyMsMax);
    expect(it.view().planned).toBeNull();
  },
);

test('a failed daemon starts at once when the cause is gone, but within its budget', () => {
  const it = running();
  for (let tries = 1; tries <= policy.startsMax + 1; tries++) {
    it.exit('disk-full');
    it.step({ type: 'cause-gone' });
    expect(it.untilStart(policy.coolDownMs) <= 100).toBe(tries <= policy.startsMax);
    it.spawn();
  }
});
