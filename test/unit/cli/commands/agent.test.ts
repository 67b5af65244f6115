/** How an agent ends, and how it starts itself again, as after `recover`. */
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { startAgainBy, watchForEnd } from '#cli/commands/agent.ts';

const signals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;
let before: unknown[][];

beforeEach(() => {
  before = signals.map((signal) => process.listeners(signal));
});
afterEach(() => {
  signals.forEach((signal, i) => {
    for (const listener of process.listeners(signal))
      if (!before[i]?.includes(listener)) process.off(signal, listener);
  });
});

test.each([
  ['ends an agent that has a terminal', true, 'SIGHUP'],
  ['leaves one alone that was started with nohup', false, 'it goes on'],
])('a hang-up %s', async (_, hasTerminal, expected) => {
  const { ended } = watchForEnd(false, hasTerminal);
  process.emit('SIGHUP');
  const goesOn = turn('it goes on');
  expect(await Promise.race([ended.then(({ reason }) => reason), goesOn])).toBe(expected);
});

test.each(['SIGUSR1', 'SIGUSR2'] as const)('%s is received and ignored', async (signal) => {
  const { ended } = watchForEnd(false);
  // Without a listener, `emit` returns false, and Node would act on the signal itself.
  expect(process.emit(signal)).toBe(true);
  expect(await Promise.race([ended, turn('it goes on')])).toBe('it goes on');
});

test('an agent that runs since its join starts again as an agent, with the same options', () => {
  const options = { data: '/srv/w1', nodeId: 'w1', httpPort: '9312', startDaemon: true };
  const joined = ['join', 'bw1_used', '--name', 'w1', '--data', '/srv/w1', '--http-port', '9312'];
  const again = ['agent', '--data', '/srv/w1', '--node-id', 'w1', '--http-port', '9312'];
  expect(startAgainBy(joined, options)).toEqual([...again, '--start-daemon']);
  expect(startAgainBy(joined, { ...options, parentPipe: true }).at(-1)).toBe('--parent-pipe');
  expect(startAgainBy([...again, '--start-cluster'], {})).toEqual([...again, '--start-cluster']);
});

test('the agent restarts once its disk works again, unless it is stopping', async () => {
  const wanted = watchForEnd(false);
  wanted.hooks.storeReturn?.startAnew(2);
  expect(await wanted.ended).toMatchObject({ exit: 0, starts: 2 });
  expect(wanted.hooks.storeReturn?.follows()).toBe(true);
  process.emit('SIGTERM');
  expect(wanted.hooks.storeReturn?.follows()).toBe(false);

  const left = watchForEnd(false);
  left.hooks.onLeft();
  left.hooks.storeReturn?.startAnew(1);
  expect(await left.ended).toMatchObject({ reason: 'left the cluster' });
  expect(left.hooks.storeReturn?.follows()).toBe(false);
});
