/** The agent's driver carries out a machine's calls, and ends its open requests when it stops. */
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { loopRecords } from '#base/system/loop-registry.ts';
import { startDriver } from '#replication/drivers/driver.ts';
import { createRounds } from '#replication/machine/rounds.ts';
import { createRuntime } from '#replication/machine/runtime.ts';

interface Doubling {
  double(value: number): number;
}

/** A machine that sleeps a moment and passes each request on as a call. Its rounds call too. */
function start(double: (value: number) => Promise<number>) {
  const { runtime, machineOf } = createRuntime<Doubling>();
  const run = () => runtime.call('double', 0);
  const rounds = createRounds(runtime, { name: 'double', periodMs: 60_000, run, failureText: '' });
  const machine = machineOf<Doubling, never>({
    start: rounds.start,
    onEvent: () => undefined,
    onSuspended: () => undefined,
    services: {
      *double(value) {
        yield* runtime.sleep(value);
        return yield* runtime.call('double', value);
      },
    },
  });
  const clock = { now: () => ({ monoMs: performance.now(), skippedMs: 0 }), wallMs: Date.now };
  const driver = startDriver(machine, { clock, handlers: { double }, onNotice: () => undefined });
  onTestFinished(() => driver.stop(new AgentError('stopped', 'the test has ended')));
  return driver;
}

test('each request gets the answer to its own call', async () => {
  const driver = start(async (value) => 2 * value);
  expect(await Promise.all([5, 1, 0].map((one) => driver.request('double', one)))).toEqual([
    10, 2, 0,
  ]);
});

test('any failure of a call reaches the machine as an AgentError', async () => {
  const driver = start(() => Promise.reject(new TypeError('broken')));
  await expect(driver.request('double', 0)).rejects.toMatchObject({ code: 'internal' });
});

test('a stop fails the open requests and all later ones', async () => {
  const driver = start(() => new Promise(() => undefined));
  const open = driver.request('double', 0);
  driver.stop(new AgentError('not-leader', 'the term has ended'));
  for (const request of [open, driver.request('double', 0)])
    await expect(request).rejects.toMatchObject({ code: 'not-leader' });
});

test("a machine's rounds are in the registry of loops until it stops", async () => {
  const driver = start(() => Promise.reject(new AgentError('damaged', 'a bad page')));
  const own = () => loopRecords().filter(({ name }) => name === 'double');
  await expect
    .poll(own)
    .toMatchObject([{ name: 'double', runs: 1, failures: 1, lastError: { detail: 'a bad page' } }]);
  driver.stop(new AgentError('not-leader', 'the term has ended'));
  expect(own()).toEqual([]);
});
