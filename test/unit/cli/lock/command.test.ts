/** How the command `lock` ends when it starts no job. */
import { expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { commandLine } from '../command-line.ts';

async function withLocks(locks: object) {
  const line = await commandLine();
  Object.assign(line.agent, { locks: () => locks });
  return line;
}

test.each(['a echo --no-wait', 'a echo -- x', 'a true'])('lock %s lacks its --', async (words) => {
  const { run } = await commandLine();
  expect(await run(['lock', ...words.split(' ')])).toMatchObject({
    code: 2,
    err: expect.stringContaining('put -- between'),
  });
});

test('an argument that is not UTF-8 is refused before the lock is taken', async () => {
  const acquire = vi.fn();
  const { run } = await withLocks({ acquire });
  expect(await run(['lock', 'a', '--', 'cat', 'caf\uFFFD'])).toMatchObject({
    code: 2,
    err: expect.stringContaining('is not UTF-8'),
  });
  expect(acquire).not.toHaveBeenCalled();
});

test('an unconfirmed take is no job that was cut short', async () => {
  const acquire = vi.fn((_: object) =>
    Promise.reject(new AgentError('outcome-unknown', 'no quorum')),
  );
  const { run } = await withLocks({ acquire });
  expect(await run(['lock', 'a', '--no-wait', '--', 'true'])).toMatchObject({
    code: 5,
    err: expect.stringContaining('the job was not started'),
  });
  // The command itself gives up after 10 s, with the code for an agent that does not answer.
  expect(acquire.mock.lastCall?.[0]).toMatchObject({ timeoutMs: 8000 });
});

test('a signal ends the wait with a reason, and a grant in flight is given back', async () => {
  const release = vi.fn(async () => true);
  async function acquire() {
    // Without a listener, `emit` returns false, and Node would open its debugger.
    expect(process.emit('SIGUSR1')).toBe(true);
    process.emit('SIGTERM', 'SIGTERM');
    return { fence: 7 };
  }
  const { run } = await withLocks({ acquire, release });
  expect(await run(['lock', 'a', '--hold', '1h', '--', 'true'])).toMatchObject({
    code: 143,
    err: expect.stringContaining('SIGTERM ended the wait for the lock a'),
  });
  expect(release).toHaveBeenCalledWith(expect.anything(), 7, true);
});
