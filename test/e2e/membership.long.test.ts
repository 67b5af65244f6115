/**
 * What is refused with which words and codes: wrong and expired tokens, a name that is taken, another
 * network key, a folder in use or without a certificate, a role that is not certified.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { until } from './cluster.ts';
import { runCommand } from './command.ts';
import { told, useMembers } from './membership.ts';

const { cluster, master, folder, token, joinOnly, heard } = await useMembers();
const free = ['--http-port', '0', '--mesh-host', '127.0.0.1', '--mesh-port', '0'];

test('an expired, mistyped or unknown token is refused', async () => {
  const short = await token('--role', 'worker', '--ttl', '1s');
  const made = Date.now();
  await until('a second has gone by', () => (Date.now() - made > 1500 ? true : null), {
    deadlineMs: 10_000,
  });
  const late = await joinOnly(short, 'w-late');
  expect([late.exit, told(late.out)]).toMatchObject([6, { code: 'token-expired' }]);
  await heard('master-1', 'token-refused', /token-expired/);

  const mistyped = await joinOnly(`${short.slice(0, -4)}AAAA`, 'w-wrong');
  expect([mistyped.exit, told(mistyped.out)]).toMatchObject([6, { code: 'token-wrong' }]);
  expect(mistyped.err).toMatch(/cut or mistyped/);
});

test('a token for one name gives that name, and a name that is taken is refused', async () => {
  const bound = await joinOnly(await token('--role', 'witness', '--name', 'w-bound'), 'w-other');
  expect(told(bound.out)).toMatchObject({ ok: true, name: 'w-bound', role: 'witness' });
  const taken = await joinOnly(await token('--role', 'worker'), 'worker-1', '--data', folder('x'));
  expect(taken.exit).toBe(4);
  expect(taken.err).toMatch(/the name worker-1 belongs to the key/);
  const refused = ['token', 'create', '--role', 'worker', '--name', 'worker-1', ...master()];
  expect((await runCommand(cluster.program, refused)).exit).toBe(4);
});

test('only a master makes tokens, and others say where', async () => {
  const { url, data } = cluster.node('worker-1');
  const asked = ['token', 'create', '--role', 'worker', '--url', url, '--data', data, '--json'];
  const { exit, out } = await runCommand(cluster.program, asked);
  expect(exit).toBe(6);
  expect(told(out)).toMatchObject({ code: 'role-not-certified' });
  expect(out).toContain(cluster.node('master-1').url);
});

test('a wrong network key is reported as the cause', async () => {
  expect((await joinOnly(await token('--role', 'worker'), 'w-key')).exit).toBe(0);
  const key = folder('other.key');
  writeFileSync(key, `${randomBytes(32).toString('hex')}\n`);
  const flags = ['agent', '--data', folder('w-key'), '--network-key-file', key, ...free];
  const { exit, err } = await runCommand(cluster.program, flags);
  expect(exit).toBe(6);
  expect(err).toMatch(/network key/);
});

test('a folder in use, a missing certificate and an uncertified role are refused', async () => {
  const { data } = cluster.node('worker-1');
  const inUse = await runCommand(cluster.program, ['agent', '--data', data, ...free]);
  expect(inUse.exit).toBe(1);
  expect(inUse.err).toMatch(/another agent uses the data folder/);

  const bare = ['agent', '--role', 'worker', '--node-id', 'bare', '--data', folder('bare')];
  const alone = await runCommand(cluster.program, [...bare, ...free]);
  expect(alone.exit).toBe(6);
  expect(alone.err).toMatch(/holds no certificate.*bellwether join TOKEN/s);

  expect((await joinOnly(await token('--role', 'worker'), 'w-role')).exit).toBe(0);
  const flags = ['agent', '--role', 'master', '--data', folder('w-role'), ...free];
  const raised = await runCommand(cluster.program, flags);
  expect(raised.exit).toBe(6);
  expect(raised.err).toMatch(/w-role is certified as worker, but the configuration says master/);
});
