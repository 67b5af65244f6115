/** A token lets one machine in, and a revocation puts one out. membership.long.test.ts has the refusals. */
import { expect, test } from 'vitest';
import { until } from './cluster.ts';
import { runCommand } from './command.ts';
import { told, useMembers } from './membership.ts';

const { cluster, master, token, joinOnly, heard } = await useMembers();

test('a token lets one machine in, once', async () => {
  const text = await token('--role', 'worker');
  const first = await joinOnly(text, 'w-once');
  expect(told(first.out)).toMatchObject({ ok: true, name: 'w-once', role: 'worker' });
  const second = await joinOnly(text, 'w-twice');
  expect(second.exit).toBe(6);
  expect(told(second.out)).toMatchObject({ ok: false, code: 'token-used' });
  await heard('master-1', 'token-refused', /token-used/);
});

test('a revoked member is refused by the others, and reports its own revocation', async () => {
  await cluster.leader();
  // A new network key would shut it out after five seconds, before it could show its certificate.
  const revoke = ['revoke', 'leecher-1', '--reason', 'lost', '--keep-key', ...master(), '--json'];
  const done = await runCommand(cluster.program, revoke);
  expect(done, done.err).toMatchObject({ exit: 0 });
  await until(
    'leecher-1 is no member',
    async () => {
      const page = await cluster.status('worker-1');
      return page?.members.every(({ name }) => name !== 'leecher-1') ? true : null;
    },
    { deadlineMs: 30_000 },
  );
  await heard('master-1', 'peer-refused', /certificate-revoked/);
  await cluster.signal('leecher-1', 'SIGTERM');
  cluster.start('leecher-1');
  await heard('leecher-1', 'hello-failed', /certificate-revoked/);
  const back = await cluster.status('master-1');
  expect(back?.members.some(({ name }) => name === 'leecher-1')).toBe(false);
});
