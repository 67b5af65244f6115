/** `share`, and the commands of a token for one name, on a real catalog and content engine. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../../../src/client/index.ts';
import { openMcpPort } from '../../../../src/http/server/mcp-port.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { token } from '../../http/test-agent.ts';
import { useNodes } from '../../pinset/names/cluster.ts';
import { scratchHome } from '../command-line.ts';

const nodeOf = useNodes();
const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.openHere('share');

async function setUp() {
  const { agent, port } = nodeOf();
  const { home, write, run } = scratchHome();
  agent.engine = engine;
  agent.block = (where) => engine.block(where, { timeoutMs: 1000 });
  const url = `http://127.0.0.1:${(await port.listen()).port}`;
  const cliOf =
    (given: string) =>
    (...words: string[]) =>
      run(words, { BELLWETHER_URL: url, BELLWETHER_TOKEN: given });
  const cli = cliOf(token);
  write('app/docs/a.txt', 'first');
  write('app/keys/id_rsa', 'key');
  const { cid } = JSON.parse((await cli('sync', join(home, 'app'), 'app', '--json')).out);
  return { home, write, cli, cliOf, agent, url, cid: String(cid) };
}

test('a share is made, listed, and removed by its link', async () => {
  const { cli } = await setUp();
  const made = await cli('share', '@app/docs', '--for', '2h');
  expect(made.out).toMatch(/^\/share\/bwsh_[0-9a-f]{40}\/\n$/);
  expect(made.err).toContain('This node has no public gateway');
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

test('a token for one name lists and downloads by path', async () => {
  const { home, cli, cliOf, cid } = await setUp();
  const made = await cli('api-token', 'create', '--scope', 'read', '--only', '@app');
  expect(made.err).toContain('bellwether ls @app');
  expect(made.err).not.toContain(made.out.trim());
  expect((await cli('api-token', 'ls')).out).toContain('read @app');
  const own = cliOf(made.out.trim());
  expect((await own('ls', '@app')).out).toContain('docs/');
  expect((await own('du', '@app/docs')).out).toContain('a.txt');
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
    await call('remove_name', { name: 'app' }),
  ];
  for (const text of refused) expect(text).toContain('reaches only the files of @app');
});
