import { expect, test } from 'vitest';
import { createService, inOrder, type Part, started, together } from '#agent/parts.ts';

function recorder(): { calls: string[]; part: (name: string) => Part } {
  const calls: string[] = [];
  const part = (name: string): Part =>
    createService(
      () => calls.push(`start ${name}`),
      () => calls.push(`stop ${name}`),
    );
  return { calls, part };
}

const fail = (): Promise<never> => Promise.reject(new Error('broken'));

test('parts start in order without yielding, and stop in reverse', async () => {
  const { calls, part } = recorder();
  const parts = inOrder([part('a'), part('b')]);
  const starting = parts.start();
  expect(calls).toEqual(['start a', 'start b']);
  await starting;
  await parts.stop();
  expect(calls.slice(2)).toEqual(['stop b', 'stop a']);
});

test('after a failed start only the services that had started are stopped', async () => {
  const { calls, part } = recorder();
  const parts = inOrder([part('a'), { start: fail }, part('b')]);
  await expect(parts.start()).rejects.toThrow('broken');
  await parts.stop();
  expect(calls).toEqual(['start a', 'stop a']);
});

test('a failed stop is thrown once the other parts have stopped', async () => {
  const { calls, part } = recorder();
  const parts = inOrder([part('a'), { stop: fail }]);
  await parts.start();
  await expect(parts.stop()).rejects.toThrow('broken');
  expect(calls).toContain('stop a');
});

test('a stop in the background may wait for an earlier part, and ends with its list', async () => {
  const { calls, part } = recorder();
  const earlier = Promise.withResolvers<void>();
  async function stop(): Promise<void> {
    await earlier.promise;
    await new Promise(setImmediate);
    calls.push('stop job');
  }
  const inner = inOrder([{ stop: earlier.resolve }, { stop, stopsInBackground: true }]);
  const parts = inOrder([part('a'), inner]);
  await parts.start();
  await parts.stop();
  expect(calls).toEqual(['start a', 'stop job', 'stop a']);
});

test.each(['start', 'stop'] as const)(
  'parts that %s together do not wait in turn',
  async (step) => {
    const first = Promise.withResolvers<void>();
    const second = Promise.withResolvers<void>();
    const meets = (own: typeof first, other: typeof first): Part => ({
      [step]: () => {
        own.resolve();
        return other.promise;
      },
    });
    const parts = inOrder([together([meets(first, second), meets(second, first)])]);
    await expect(parts[step]()).resolves.toBeUndefined();
  },
);

test('a service has no value before its start has ended', async () => {
  const service = createService(async () => 'value');
  const starting = service.start?.();
  expect(() => started(service)).toThrow('listed after');
  await starting;
  expect(started(service)).toBe('value');
});
