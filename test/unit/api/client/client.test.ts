/** What the client sends and returns, against the real HTTP server with a stand-in for the agent. */
import { createReadStream, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type Client, createClient, jsonText } from '#api/client/index.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { createCa } from '../../../certificates.ts';
import { createTestAgent, token } from '../http/test-agent.ts';
import { agent, answer, clientOf, listen } from './servers.ts';

async function served(): Promise<{ url: string; client: Client }> {
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: console.error };
  const server = createHttpServer(createTestAgent(), options);
  const url = `http://127.0.0.1:${(await server.listen()).port}`;
  onTestFinished(() => server.close());
  return { url, client: clientOf(url, { token }) };
}

test("users' text stays text in a path and in a query", async () => {
  const { client } = await served();
  for (const key of ['..', 'a/b?c#d', '%2F &=+', 'é😀']) {
    const at = { type: 'embeddings', key } as const;
    await client.putIndexEntry({ ...at, body: { key } });
    expect((await client.getIndexEntry(at)).value).toEqual({ key });
    const { entries } = await client.listIndexEntries({ type: at.type, prefix: key });
    expect(entries.map((entry) => entry.key)).toEqual([key]);
  }
  const rounded = { type: 'embeddings', key: 'k', body: jsonText('{"n":1e999}') } as const;
  await expect(client.putIndexEntry(rounded)).rejects.toMatchObject({ status: 400 });
});

test('content, text, probes and the three error formats', async () => {
  const { url, client } = await served();
  const { cid } = await client.addContent({ name: 'a', body: 'some text' });
  expect(await (await client.getContent({ cid })).text()).toBe('some text');
  expect((await (await client.getContent({ cid, list: true })).json()).items).toHaveLength(1);
  expect(await client.getMetrics()).toContain('# HELP');
  const missing = createReadStream(join(tmpdir(), 'no such folder', 'file'));
  await expect(client.addContent({ name: 'a', body: missing })).rejects.toThrow('ENOENT');
  const stranger = clientOf([{ url, token: null }], { token });
  const refused = {
    code: 'unauthorized',
    status: 401,
    message: expect.stringMatching(/^no token/),
  };
  await expect(stranger.resumeCluster()).rejects.toMatchObject(refused);
  await expect(stranger.listPinRequests()).rejects.toMatchObject(refused);
  await expect(stranger.compatRestartBackend({ name: 'ipfs' })).rejects.toMatchObject(refused);
  const large = { name: 'a', body: Buffer.alloc(8_000_000) };
  await expect(stranger.addContent(large)).rejects.toMatchObject(refused);
});

test('the 503 of a probe is an answer', async () => {
  const { url } = await agent([answer({ acting: false }, 503)]);
  expect(await clientOf(url).getLeader()).toEqual({ acting: false });
});

test.each<[string, (client: Client) => unknown]>([
  ['urls: got nothing', () => createClient({ urls: [] })],
  ["urls: got 'localhost:9099'", () => createClient({ urls: 'localhost:9099' })],
  ['token: a header takes one line', ({ url }) => createClient({ urls: url, token: 'a\nb' })],
  ['ca: it takes certificates', ({ url }) => createClient({ urls: url, ca: 'ca.pem' })],
  ['key: got nothing', (client) => client.getIndexEntry({ type: 'embeddings', key: '' })],
  ['name: it takes text without lone', (client) => client.getMember({ name: '\ud800' })],
  [
    'body: it is not',
    (client) => client.putIndexEntry({ type: 'embeddings', key: 'k', body: [1n] }),
  ],
  ['timeoutMs: got -1', (client) => client.getStatus({}, { timeoutMs: -1 })],
])('bad input is refused before anything is sent: %s', async (message, use) => {
  const { url, seen } = await agent([answer({})]);
  await expect((async () => use(clientOf(url)))()).rejects.toMatchObject({
    code: 'bad-request',
    reason: 'invalid',
    message: expect.stringContaining(message),
  });
  expect(seen).toEqual([]);
});

test('a broken event stream goes on after the last event, at the same agent', async () => {
  const event = (seq: number) => `id: ${seq}\ndata: {"seq":${seq},"type":"é"}\n\n`;
  const other = await agent([answer({})]);
  const { url, seen } = await agent([
    (_, reply) => void reply.write(': follows\nid: 4\n\n', () => reply.destroy()),
    (_, reply) => void reply.end(`${event(5)}id: 6\ndata: {"se`),
    (_, reply) => void reply.write(event(6)),
  ]);
  const events: unknown[] = [];
  for await (const { seq } of clientOf([url, other.url]).followEvents())
    if (events.push(seq) === 2) break;
  expect(events).toEqual([5, 6]);
  expect(seen.map((one) => one.url?.slice('/v1/events'.length))).toEqual([
    '',
    '?after=4',
    '?after=5',
  ]);
  expect(other.seen).toEqual([]);
});

describe('TLS', () => {
  test('trust by address, and errors that name the cause', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'bellwether-client-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const authority = createCa(dir);
    const { certFile, keyFile } = authority.issue('agent', 'DNS:agent.test');
    const [ca, cert] = [readFileSync(authority.certFile), readFileSync(certFile, 'utf8')];
    const server = createServer({ cert, key: readFileSync(keyFile) }, answer({ done: true }));
    const url = await listen(server, 'https');
    const anyName = { checkServerIdentity: () => undefined };
    for (const client of [
      clientOf([{ url, tls: { servername: 'agent.test' } }], { ca }),
      clientOf([{ url, tls: { ca: cert, allowPartialTrustChain: true, ...anyName } }]),
    ])
      expect(await client.resumeCluster()).toEqual({ done: true });

    const plain = (await agent([answer({})])).url;
    for (const [client, reason, message] of [
      [clientOf(url), 'certificate', 'is not accepted: unable to verify'],
      [clientOf(url, { ca }), 'certificate', "does not match certificate's altnames"],
      [clientOf(url.replace('https', 'http')), 'protocol', `speaks only TLS: use ${url}`],
      [clientOf(plain.replace('http', 'https')), 'protocol', `does not speak TLS: use ${plain}`],
    ] as const)
      await expect(client.resumeCluster()).rejects.toMatchObject({
        code: 'unavailable',
        reason,
        message: expect.stringContaining(message),
      });
  });
});
