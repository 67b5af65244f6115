/** What a command is told when an agent does not answer as one: each ends, with its reason. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { type AddressInfo, createServer as createTcp, type Server, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterEach, describe, expect, test } from 'vitest';
import { type Client, createClient } from '../../../../src/cli/client/client.ts';
import type { LivenessTimeouts } from '../../../../src/cli/client/liveness-watchdog.ts';

const ends: (() => Promise<unknown> | unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

/** Only for agents that never answer: a busy machine must not make a living one look silent. */
const short = { probeEveryMs: 20, livezMs: 200 };

async function clientOf(server: Server, patience?: LivenessTimeouts): Promise<Client> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = createClient(url, null, patience);
  ends.push(
    () => client.close(),
    () => {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  );
  return client;
}

/** An agent that is slow with everything but `/livez`, which `livez` answers. */
const slowBut = (livez: RequestListener, then: RequestListener): Server =>
  createServer((request, reply) =>
    request.url === '/livez' ? livez(request, reply) : then(request, reply),
  );

const alive: RequestListener = (_, reply) => void reply.end('{"alive":true}');
const never: RequestListener = () => undefined;

describe('an agent that says nothing any more', () => {
  test('a read ends with "no agent" and says what to look at', async () => {
    const client = await clientOf(createTcp(), short);
    await expect(client.call('GET', '/status')).rejects.toMatchObject({
      exit: 'no agent',
      message: expect.stringMatching(/answered nothing for .* s: .* hangs or is suspended/),
    });
  });

  test('of a write nobody knows, and it is not sent again', async () => {
    let writes = 0;
    const count: RequestListener = () => {
      writes += 1;
    };
    const client = await clientOf(slowBut(never, count), short);
    await expect(client.write('PUT', '/v1/index/x/y', { json: {} })).rejects.toMatchObject({
      code: 'outcome-unknown',
      message: expect.stringContaining('may still take effect'),
    });
    expect(writes).toBeLessThan(2); // 0: a busy machine had not even read it by then
  });

  test('it is noticed in the middle of an answer too', async () => {
    const half: RequestListener = (_, reply) => void reply.write('{"half":');
    const client = await clientOf(slowBut(never, half), short);
    await expect(client.call('GET', '/status')).rejects.toMatchObject({ exit: 'no agent' });
    const reading = client.open('/v1/content/x').then(({ body }) => readText(body));
    await expect(reading).rejects.toMatchObject({ exit: 'no agent' });
  });

  test.each<[string, (client: Client) => Promise<string>]>([
    ['a download', async (client) => readText((await client.open('/v1/backup')).body)],
    [
      'an upload',
      async (client) => {
        const stream = { type: 'text/plain', body: Readable.from([Buffer.from('a file')]) };
        return JSON.stringify(await client.call('POST', '/v1/content', { stream }));
      },
    ],
  ])('%s goes on when one look in between is not answered', async (_, run) => {
    let looks = 0;
    let finish = (): void => undefined;
    const livez: RequestListener = (request, reply) => {
      looks += 1;
      if (looks === 1) return;
      alive(request, reply);
      finish();
    };
    const half: RequestListener = (request, reply) => {
      request.resume();
      reply.write('{"whole":');
      finish = () => void reply.end('true}');
    };
    const client = await clientOf(slowBut(livez, half), { ...short, livezMs: 1000 });
    expect(await run(client)).toBe('{"whole":true}');
  });

  test('one that is only slow is waited for', async () => {
    let looks = 0;
    const livez: RequestListener = (request, reply) => {
      looks += 1;
      if (looks === 3) answer();
      alive(request, reply);
    };
    let answer = (): void => undefined;
    const later: RequestListener = (_, reply) => {
      answer = () => void reply.end('{"late":true}');
    };
    const client = await clientOf(slowBut(livez, later), { ...short, livezMs: 60_000 });
    expect(await client.call('GET', '/status')).toEqual({ late: true });
  });
});

describe('what is no agent', () => {
  test.each<[string, Server]>([
    ['another protocol', createTcp((socket) => void socket.end('SSH-2.0-OpenSSH_9.6\r\n'))],
    ['a page', createServer((_, reply) => void reply.end('<html>'))],
    ['a page of errors', createServer((_, reply) => void reply.writeHead(404).end('nothing'))],
    [
      'another JSON API',
      createServer((_, reply) => void reply.writeHead(404).end('{"error":"Not Found"}')),
    ],
  ])('%s is told as such', async (_, server) => {
    const client = await clientOf(server);
    await expect(client.call('GET', '/status')).rejects.toMatchObject({
      exit: 'no agent',
      message: expect.stringMatching(/^what answers at http:\S+ is no agent: /),
    });
  });

  test('a connection that breaks off: a read may be repeated, a write is unknown', async () => {
    const client = await clientOf(createTcp((socket) => void socket.destroy()));
    await expect(client.call('GET', '/status')).rejects.toMatchObject({ code: 'unavailable' });
    await expect(client.call('PUT', '/x')).rejects.toMatchObject({ code: 'outcome-unknown' });
  });
});

test('an answer that nobody reads keeps no command from ending', async () => {
  const server = createServer((_, reply) => void reply.end('small'));
  await clientOf(server);
  const { port } = server.address() as AddressInfo;
  const module = new URL('../../../../src/cli/client/client.ts', import.meta.url);
  const command = `
    import { createClient } from '${module}';
    const client = createClient('http://127.0.0.1:${port}', null);
    await client.open('/v1/content/x');
    await client.close();`;
  const run = promisify(execFile)(process.execPath, ['--input-type=module', '--eval', command], {
    timeout: 50_000, // only ends a hang
  });
  await expect(run).resolves.toMatchObject({ stdout: '' });
});
