/** What the commands on a name tell a person. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createConfirm } from '#cluster/replica/confirmations.ts';
import { useStoredName } from './stored-name.ts';

const setUp = await useStoredName();

test('a rollback and a new count of versions say what they did', async () => {
  const { cli, onTerminal } = await setUp();
  await cli('name', 'set', 'app', '@app/docs');
  expect((await onTerminal('name', 'rollback', 'app')).out).toMatch(
    /^brought back the files of the previous version\n@app is now at version \d+\n$/,
  );
  const { out } = await onTerminal('name', 'set', 'app', '--keep', '3');
  expect(out).toContain('it keeps 3 versions\n');
});

test('new copies and a rule are shown', async () => {
  const { cli } = await setUp();
  const ruled = await cli('name', 'set', 'app', '--min', '1', '--on', 'master-1');
  expect(ruled.out).toContain('its versions get 1 copy, on master-1\n');
  const free = await cli('name', 'set', 'app', '--max', '2', '--anywhere');
  expect(free.out).toContain('its versions get 1 to 2 copies\n');
});

test('a rollback of one file is refused with the command that does it', async () => {
  const { code, err } = await (await setUp()).cli('name', 'rollback', '@app/docs/a.txt');
  expect([code, err]).toEqual([2, expect.stringContaining('bellwether cp @NAME:VERSION/path')]);
});

test('without a leader a read of a name fails, and with --stale it warns of an old copy', async () => {
  const { cli, agent, home } = await setUp();
  expect((await cli('ls', '@app')).err).toBe('');
  const { query } = agent;
  agent.query = async (...asked) => ({ ...(await query(...asked)), staleMs: 60_000 });
  const cutOff = {
    read: () => Promise.reject(new AgentError('no-quorum', 'no leader is known')),
    staleMs: () => 60_000,
    status: () => ({ leader: null }),
  };
  const confirm = createConfirm({ replica: () => cutOff as never, setting: 'linearizable' });
  Object.assign(agent, { confirm });
  for (const words of [
    ['ls', '@app'],
    ['get', '@app/docs/a.txt', '-o', join(home, 'a.txt')],
  ]) {
    const advice = expect.stringMatching(/no leader is known.*use --stale\n/s);
    expect(await cli(...words)).toMatchObject({ code: 5, out: '', err: advice });
    expect(await cli(...words, '--stale')).toMatchObject({
      code: 0,
      err: expect.stringContaining('newer changes may be missing'),
    });
  }
  // A pin's name must not be taken for a wrong CID.
  expect(await cli('pin', 'rm', 'notes.txt')).toMatchObject({ code: 5 });
});
