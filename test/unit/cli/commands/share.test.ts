/** The `share` commands. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { localRead } from '#files/pins/api.ts';
import { token } from '../../api/http/test-agent.ts';
import { useStoredName } from './stored-name.ts';

const setUp = await useStoredName();

test('a share is made, listed, and removed by its link', async () => {
  const { cli } = await setUp();
  const made = await cli('share', '@app/docs', '--for', '2h');
  expect(made.out).toMatch(/^\/share\/bwsh_[0-9a-f]{40}\/\n$/);
  expect(made.err).toContain('No public gateway is known');
  const [listed] = JSON.parse((await cli('share', 'ls', '--json')).out).shares;
  expect(Date.parse(listed.expiresAt) - Date.parse(listed.createdAt)).toBe(7_200_000);
  expect((await cli('share', 'ls')).out).toMatch(new RegExp(`${listed.id} +@app/docs`));
  const removed = await cli('share', 'rm', `http://example.org${made.out}`);
  expect(removed.out).toBe(`share ${listed.id} of @app/docs has ended\n`);
  expect((await cli('share', 'ls')).out).toBe('no shares\n');
  expect((await cli('share', '@app/docs', '--for', '7')).err).toContain('with its unit');
});

test('what looks secret is shared only when it is confirmed', async () => {
  const { cli, cid } = await setUp();
  for (const target of ['@app', '@app/keys/id_rsa', `${cid}/keys`, 'app/keys'])
    expect(await cli('share', target), target).toMatchObject({ code: 4, out: '' });
  expect((await cli('share', 'ls')).out).toBe('no shares\n');
  expect((await cli('share', '@app', '--allow-secret', 'keys/id_rsa')).code).toBe(0);
});

test('a file whose name is a line break is shared alone', async () => {
  const { cli, write, home, agent } = await setUp();
  write('app/docs/\n', 'odd');
  await cli('sync', join(home, 'app'), 'app');
  expect((await cli('share', '@app/docs/\n')).code).toBe(0);
  const shares = await agent.pinset.shares.list(localRead);
  expect(shares).toMatchObject([{ name: '\n', isFolder: false }]);
});

test('a link that is sent in a field of a body is not in the audit log', async () => {
  const { cli, url, agent } = await setUp();
  const link = (await cli('share', '@app/docs')).out.trim();
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  await fetch(`${url}/v1/pins`, { method: 'POST', headers, body: JSON.stringify({ cid: link }) });
  const last = async () => (await agent.access.audit.list(0, 100)).at(-1)?.subjects;
  await expect.poll(last).toEqual(['/share/bwsh_***/']);
});
