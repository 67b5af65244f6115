/** What a caller is told when an agent does not answer as one: each call ends, with its reason. */
import { execFile } from 'node:child_process';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTcp, type Server } from 'node:net';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import type { Client } from '#api/client/index.ts';
import { explainFailure } from '#cli/client/failure.ts';
import { agent, answer, clientOf, eager, listen, never, short } from './servers.ts';

const once = { retryMs: 0, liveness: short };
const alive = answer({ alive: true });
const entry = { type: 'embeddings', key: 'k', body: {} } as const;

describe('an agent that has gone silent', () => {
  test('a read ends as hung, and says what to look at', async () => {
    const client = clientOf(await listen(createTcp()), once);
    const failure = await client.getStatus().catch((thrown: unknown) => thrown);
    expect(failure).toMatchObject({
      code: 'unavailable',
      reason: 'hung',
      message: expect.stringMatching(/answered nothing for .* s: .* hangs or is suspended/),
    });
    expect(explainFailure(failure)).toMatchObject({ exit: 'no agent' });
  });

  test('the outcome of a write is unknown', async () => {
    const { url } = await agent([never], never);
    const failure = await clientOf(url, once)
      .putIndexEntry(entry)
      .catch((thrown: unknown) => thrown);
    expect(explainFailure(failure)).toMatchObject({
      code: 'outcome-unknown',
      message: expect.stringContaining('may still take effect'),
    });
  });

  test('it is noticed in the middle of an answer too', async () => {
    const { url } = await agent([(_, reply) => void reply.write('{"half":')], never);
    const client = clientOf(url, once);
    await expect(client.getStatus()).rejects.toMatchObject({ reason: 'hung' });
    const reading = client.getBackup().then((download) => download.text());
    await expect(reading).rejects.toMatchObject({ reason: 'hung' });
  });

  test.for<[string, (client: Client) => Promise<unknown>]>([
    ['a download', async (client) => (await client.getBackup()).json()],
    ['an upload', (client) => client.addContent({ name: 'a', body: Readable.from(['a file']) })],
  ])('%s goes on when one probe in between is not answered', async ([, run]) => {
    let probes = 0;
    const second = Promise.withResolvers<void>();
    const livez: RequestListener = (request, reply) => {
      if (++probes === 1) return;
      alive(request, reply);
      second.resolve();
    };
    const half: RequestListener = async (_, reply) => {
      reply.write('{"whole":');
      await second.promise;
      reply.end('true}');
    };
    const { url } = await agent([half], livez);
    const client = clientOf(url, { retryMs: 0, liveness: { ...short, probeMs: 1000 } });
    expect(await run(client)).toEqual({ whole: true });
  });

  test('one that is only slow is waited for', async () => {
    let probes = 0;
    const third = Promise.withResolvers<void>();
    const livez: RequestListener = (request, reply) => {
      if (++probes === 3) third.resolve();
      alive(request, reply);
    };
    const later: RequestListener = (_, reply) =>
      void third.promise.then(() => reply.end('{"late":true}'));
    const { url, seen } = await agent([later], livez);
    expect(await clientOf(url, { liveness: eager }).getStatus()).toEqual({ late: true });
    expect(seen).toHaveLength(1);
  });
});

describe('a server that is no agent', () => {
  test.each<[string, Server]>([
    ['another protocol', createTcp((socket) => void socket.end('SSH-2.0-OpenSSH_9.6\r\n'))],
    ['a page', createServer((_, reply) => void reply.end('<html>'))],
    ['a page of errors', createServer((_, reply) => void reply.writeHead(404).end('nothing'))],
    ['another JSON API', createServer(answer({ error: 'Not Found' }, 404))],
  ])('%s is told as such, at once', async (_, server) => {
    const client = clientOf(await listen(server), { retryMs: Infinity });
    expect(await client.getStatus().catch(explainFailure)).toMatchObject({
      exit: 'no agent',
      message: expect.stringMatching(/^what answers at http:\S+ is no agent: /),
    });
  });

  test.each([
    [401, 'a login of its own'],
    [413, 'client_max_body_size'],
    [502, 'no answer from the agent'],
  ])("a proxy's status %i is explained", async (status, reason) => {
    const proxy = createServer((_, reply) => void reply.writeHead(status).end('<html>'));
    const client = clientOf(await listen(proxy), { retryMs: 0 });
    const message = expect.stringMatching(new RegExp(`^HTTP ${status} from a proxy .*${reason}`));
    await expect(client.getStatus()).rejects.toMatchObject({ reason: 'not-an-agent', message });
  });

  test('a connection that breaks off: a read may be repeated, a write is unknown', async () => {
    const { url } = await agent([(_, reply) => void reply.destroy()]);
    const client = clientOf(url, { retryMs: 0 });
    await expect(client.getStatus()).rejects.toMatchObject({ code: 'unavailable' });
    await expect(client.resumeCluster()).rejects.toMatchObject({ code: 'outcome-unknown' });
  });
});

test('neither an idle connection nor an unread download keeps a process alive', async () => {
  const endless: RequestListener = (_, reply) => void reply.write('more to come');
  const { url, server } = await agent([endless, answer({})]);
  server.keepAliveTimeout = 0;
  const program = `
    import { createClient } from '${new URL('../../../../src/api/client/index.ts', import.meta.url)}';
    const client = createClient({ urls: '${url}', timeoutMs: 600_000 });
    await client.getBackup();
    await client.getStatus();
    console.log(process.getActiveResourcesInfo().filter((kind) => /TCP|Timeout/.test(kind)));`;
  const run = promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    timeout: 50_000, // only ends a hang
  });
  await expect(run).resolves.toMatchObject({ stdout: '[]\n' });
});

test.each([
  ['/staging/', '/staging/status'],
  ['/v1', '/status'],
  ['/status', '/status'],
])('with the path %s in its URL, the client asks for %s', async (path, asked) => {
  const { url, seen } = await agent([answer({})]);
  await clientOf(url + path).getStatus();
  expect(seen.map((request) => request.url)).toEqual([asked]);
});
