/** One value has one rule in every command and route, and a wrong one is named with its cause. */

import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { encodeJoinToken } from '#base/wire/trust/join-token.ts';
import { durationMs, durationMsOrNever, waitMs } from '#cli/option-values.ts';
import { recordAgentUrl } from '#cluster/datadir/agent-url.ts';
import { token } from '../api/http/test-agent.ts';
import { commandLine } from './command-line.ts';

const failed = (code: number, text: string) => ({ code, err: expect.stringContaining(text) });
const put = ['index', 'put', 'knowledge_graph'];
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');

test('every command and route takes every spelling of a CID', async () => {
  const { home, write, run, send, url } = await commandLine();
  const { cid } = JSON.parse((await run(['add', write('f', 'hello'), '--json'])).out);
  const spellings = [
    `/ipfs/${cid}`,
    `https://gateway.example/ipfs/${cid}`,
    ` ${cid.toUpperCase()}\r`,
  ];
  for (const [i, text] of spellings.entries()) {
    await run(['get', text, '-o', `~/${i}`]);
    expect(readFileSync(`${home}/${i}`, 'utf8')).toBe('hello');
    for (const verb of ['status', 'rm', 'add'])
      expect(await run(['pin', verb, text])).toMatchObject({
        code: 0,
        out: expect.stringContaining(cid),
      });
    const encoded = encodeURIComponent(text);
    const headers = { authorization: `Bearer ${token}` };
    expect(await (await fetch(`${url}/v1/content/${encoded}`, { headers })).text()).toBe('hello');
    expect((await send('PUT', `/v1/pins/${encoded}`, '{}')).body).toMatchObject({ cid });
    expect((await send('POST', '/v1/pins', JSON.stringify({ cid: text }))).body).toMatchObject({
      cid,
    });
  }
  expect(await run(['get', 'ipfs://nonsense'])).toMatchObject(failed(2, 'got "ipfs://nonsense"'));
});

test('every command and route takes a duration with a unit', async () => {
  const { write, run, send } = await commandLine();
  const added = await run(['add', write('f'), '--wait', '0s', '--json']);
  const path = `/v1/pins/${JSON.parse(added.out).cid}?timeoutMs=5s`;
  expect(await send('PUT', path, '{"expiresInMs":"30d"}')).toMatchObject({ status: 200 });
  // The agent gets as far as finding that the daemon is off.
  expect(await run(['daemon', 'start', 'ipfs', '--timeout', '0.5m'])).toMatchObject({ code: 4 });
  expect(['30', '30s', '0.5m'].map(durationMs)).toEqual([30_000, 30_000, 30_000]);
  expect(waitMs('0')).toBe(0);
  for (const text of ['0', '', '5mss', '-1', 'soon']) expect(() => durationMs(text)).toThrow('90s');
  expect(() => durationMsOrNever('30')).toThrow('with its unit');
});

test.each(['.', '..', 'a/../b', '%2e', 'a?b#c', '日'.repeat(512)])(
  'the index key %.12j can be written, read and removed',
  async (key) => {
    const { run } = await commandLine();
    await run([...put, key, '{"n":1}']);
    const { out } = await run(['index', 'get', 'knowledge_graph', key, '--json']);
    expect(JSON.parse(out)).toMatchObject({ key, value: { n: 1 } });
    expect(await run(['index', 'rm', 'knowledge_graph', key])).toMatchObject({ code: 0 });
  },
);

test('JSON is taken with a byte order mark, and a refusal names its cause', async () => {
  const { write, run, send } = await commandLine();
  const json = '{"title":"nötes","n":9007199254740991}\r\n';
  for (const [key, bytes] of Object.entries({
    a: `\ufeff${json}`,
    b: utf16(json),
    c: utf16(json).swap16(),
  })) {
    write('value.json', bytes);
    await run([...put, key, '@~/value.json']);
    expect((await run(['index', 'get', 'knowledge_graph', key])).out).toContain('"nötes"');
  }
  const path = '/v1/index/knowledge_graph/k';
  expect(await send('PUT', path, `\ufeff${json}`)).toMatchObject({ status: 200 });
  expect(await run([...put, 'k', '{"__proto__":1}'])).toMatchObject(
    failed(2, 'key __proto__ is not taken'),
  );
  expect(await run([...put, 'k', '[1]'])).toMatchObject(failed(2, 'It takes an object of names'));
  expect(await run([...put, 'k', '@~'])).toMatchObject(failed(2, 'it is a folder, not a file'));
});

test('a token file holds one line, in UTF-8 or UTF-16', async () => {
  const { write, run } = await commandLine();
  const command = [...put, 'k', '{}', '--token-file=~/token'];
  write('token', `${token}\n# node 1\n`);
  expect(await run(command)).toMatchObject(failed(2, '/token holds more than a token'));
  write('token', utf16(`${token}\r\n`));
  expect(await run(command)).toMatchObject({ code: 0 });
});

test('a token file that nobody named and that cannot be read counts as none', async () => {
  const { write, run } = await commandLine();
  write('.bellwether/http.token/in-the-way');
  expect(await run(['leader'], { BELLWETHER_TOKEN: '' })).toMatchObject({ code: 0 });
});

test('a wrong address is named with its source, and https with the remedy', async () => {
  const { run, url } = await commandLine();
  const https = await run(['leader', '--url', url.replace('http', 'https')]);
  expect(https).toMatchObject(failed(2, `does not speak TLS: use ${url}`));
  const bare = await run(['leader'], { BELLWETHER_URL: 'm1' });
  expect(bare).toMatchObject(failed(2, "BELLWETHER_URL: got 'm1'"));
  const port = await run(['leader'], { BELLWETHER_URL: '', BELLWETHER_HTTP_PORT: '99999' });
  expect(port).toMatchObject(failed(2, "BELLWETHER_HTTP_PORT: got '99999'"));
});

test('a data folder gives the port as well as the token', async () => {
  const { home, write, run, url } = await commandLine();
  write('m1/http.token', token);
  recordAgentUrl(`${home}/m1`, url);
  const env = { BELLWETHER_URL: '', BELLWETHER_TOKEN: '' };
  expect(await run([...put, 'k', '{}', '--data=~/m1'], env)).toMatchObject({ code: 0 });
  expect(await run([...put, 'k', '{}'], { ...env, BELLWETHER_DATA: '~/m1' })).toMatchObject({
    code: 0,
  });
});

test.each([
  [['/ip4/127.0.1.1/tcp/4101', '/ip6/::1/tcp/4101'], true],
  [['/ip6/fd00::1/tcp/4101', '/ip4/127.0.0.1/tcp/4101'], false],
])('token create with %j names --mesh-host: %s', async (addresses, isNamed) => {
  const { run, agent } = await commandLine();
  const keys = { networkKey: 'ab'.repeat(32), authority: 'A'.repeat(43), secret: '1'.repeat(32) };
  const ids = { clusterId: 'c'.repeat(32), id: '0'.repeat(16), role: 'worker' } as const;
  const token = encodeJoinToken({ ...keys, ...ids, addresses });
  const made = { ...ids, token, name: null, expiresAtMs: 0 };
  Object.assign(agent, { identity: () => ({ createToken: async () => made }) });
  const { out, err } = await run(['token', 'create', '--role', 'worker']);
  expect([out, err.includes('--mesh-host')]).toEqual([`${token}\n`, isNamed]);
});

test('token create suggests no path of this machine', async () => {
  const { run, agent } = await commandLine();
  const made = { token: 'bw1_x', id: '1', role: 'worker', name: null, expiresAtMs: 0 };
  Object.assign(agent, { identity: () => ({ createToken: async () => made }) });
  const { argv } = process;
  process.argv = ['node', '/opt/elsewhere/dist/bellwether.mjs'];
  onTestFinished(() => {
    process.argv = argv;
  });
  const { out, err } = await run(['token', 'create', '--role', 'worker']);
  expect(out).toBe('bw1_x\n');
  expect(err).toContain('\n  bellwether join TOKEN\n');
  expect(err).not.toContain('elsewhere');
});
