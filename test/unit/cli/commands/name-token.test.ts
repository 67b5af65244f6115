/** The commands and the MCP tools, with a token for one name. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createClient } from '#api/client/index.ts';
import { openMcpPort } from '#api/http/server/mcp-port.ts';
import { token } from '../../api/http/test-agent.ts';
import { useStoredName } from './stored-name.ts';

const setUp = await useStoredName();

test('a token for one name lists and downloads by path', async () => {
  const { home, cli, cliOf, cid } = await setUp();
  const made = await cli('api-token', 'create', '--scope', 'read', '--only', '@app');
  expect(made.err).toContain('bellwether ls @app');
  expect(made.err).not.toContain(made.out.trim());
  expect((await cli('api-token', 'ls')).out).toContain('read @app');
  const own = cliOf(made.out.trim());
  expect((await own('ls', '@app')).out).toContain('docs/');
  expect((await own('du', '@app/docs')).out).toContain('a.txt');
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await own('cat', '@app/docs/a.txt');
  const written = write.mock.calls.map(([bytes]) => `${bytes}`);
  write.mockRestore();
  expect(written).toContain('first');
  expect((await own('get', '@app/docs', '-o', join(home, 'copy'))).code).toBe(0);
  expect(readFileSync(join(home, 'copy/a.txt'), 'utf8')).toBe('first');
  for (const words of [['ls'], ['ls', cid], ['cat', '@other/a'], ['get', cid], ['share', '@app']])
    expect((await own(...words)).err, `${words}`).toContain('reaches only the files of @app');
});

test('the tools of the MCP port have the limits of a token for one name', async () => {
  const { agent, url, cli, cid } = await setUp();
  const made = await cli('api-token', 'create', '--scope', 'write', '--only', '@app');
  const mcp = await openMcpPort({
    ...{ host: '127.0.0.1', port: 0, names: [], token, access: agent.access, openProbes: false },
    clientFor: (given) => createClient({ urls: url, token: given }),
  });
  onTestFinished(mcp.close);
  async function call(name: string, input: object = {}): Promise<string> {
    const params = { name, arguments: input };
    const answer = await fetch(`http://127.0.0.1:${mcp.port}/mcp`, {
      method: 'POST',
      headers: { authorization: `Bearer ${made.out.trim()}`, 'content-type': 'application/json' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params }),
    });
    return answer.text();
  }
  expect(await call('get_content', { cid: '@app', path: 'docs/a.txt' })).toContain('first');
  const refused = [
    await call('get_content', { cid, path: 'docs/a.txt' }),
    await call('status'),
    await call('list_names'),
    await call('list_files'),
    await call('search', { query: 'first' }),
    await call('remove_name', { name: 'app' }),
  ];
  for (const text of refused) expect(text).toContain('reaches only the files of @app');
});

test('a write token makes its name and edits it, but links nothing from elsewhere', async () => {
  const { home, write, cli, cliOf, cid } = await setUp();
  const own = cliOf((await cli('api-token', 'create', '--scope', 'write', '--only', 'new')).out);
  write('scans/1.txt', 'one');
  for (const words of [
    ['put', write('note.txt', 'note'), '@new/'],
    ['put', join(home, 'scans'), '@new/'],
    ['mkdir', '@new/old'],
    ['cp', '@new/note.txt', '@new/copy.txt'],
    ['mv', '@new/note.txt', '@new/old'],
    ['rm', '-r', '@new/scans'],
  ])
    expect(await own(...words), `${words}`).toMatchObject({ code: 0 });
  const listing = (await own('ls', '@new')).out;
  expect(listing).toMatch(/^NAME.*\ncopy\.txt .*\nold\/ .*\n$/);
  for (const words of [
    ['cp', '@app/docs', '@new/'],
    ['cp', `${cid}/docs`, '@new/'],
    ['cp', '@new/copy.txt', '@app/'],
    ['rm', '@app/docs/a.txt'],
    ['sync', join(home, 'scans'), 'new'],
    ['name', 'set', 'new', '--public'],
    ['name', 'rollback', 'new'],
  ])
    expect((await own(...words)).err, `${words}`).toContain('reaches only the files of @new');
  expect((await own('ls', '@new')).out).toBe(listing);
});

test('a token for two names is refused', async () => {
  const { cli } = await setUp();
  const made = await cli('api-token', 'create', '--s3', '--only', '@one', '--only', '@two');
  expect(made).toMatchObject({ out: '', err: expect.stringContaining('one for each name') });
});

test('a read token edits nothing', async () => {
  const { cli, cliOf } = await setUp();
  const own = cliOf((await cli('api-token', 'create', '--scope', 'read', '--only', '@app')).out);
  expect((await own('mkdir', '@app/more')).err).toContain('has the scope read');
});

test('the requests of the printed example work', async () => {
  const { cli } = await setUp();
  const { out, err } = await cli('api-token', 'create', '--scope', 'write', '--only', '@new');
  const script = err.split('\n').filter((line) => line.includes(' curl '));
  const env = { PATH: process.env.PATH, BELLWETHER_TOKEN: out.trim() };
  const { stdout } = await promisify(execFile)('sh', ['-ec', script.join('\n')], { env });
  expect(stdout).toContain('"name":"hello.txt"');
});
