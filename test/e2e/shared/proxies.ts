/** Requests as a reverse proxy on the same machine passes them on, and the values of `readToken`. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { createCluster, freePorts, until } from '../cluster.ts';
import { runCommand } from '../command.ts';
import { send } from '../requests.ts';
import { cluster, clusterApiPorts, kuboPorts } from './cluster.ts';

const node = 'master-1';
const portOf = (url: string): number => Number(new URL(url).port);

/** kubo answers so without a token. */
const kuboRefusal = 403;

const direct = 'HTTP/1.1\r\nHost: 127.0.0.1';
const proxied = [
  'HTTP/1.0\r\nHost: 127.0.0.1',
  'HTTP/1.1\r\nHost: agent.example',
  `${direct}\r\nX-Forwarded-For: 192.0.2.1`,
];

/** `head` follows the path in the request line. */
async function statusOf(port: number | undefined, request: string, head: string): Promise<number> {
  const socket = connect(Number(port), '127.0.0.1');
  socket.write(`${request} ${head}\r\nContent-Length: 0\r\n\r\n`);
  const [answer] = await once(socket, 'data');
  socket.destroy();
  return Number(`${answer}`.split(' ')[1]);
}

const mcpPortOf = (url: string, token: string): Promise<number> =>
  until(
    'the MCP port is open',
    async () => {
      const { mcp } = (await send({ url, token }, 'GET /status')).json as Partial<Status>;
      return mcp?.port ?? null;
    },
    { deadlineMs: 60_000 },
  );

const readsOf = async (url: string, token: string, ports: (number | undefined)[]) =>
  [
    [portOf(url), 'GET /v1/names', 401],
    [portOf(url), 'GET /v1/content/@payroll/pay.txt', 401],
    [portOf(url), 'GET /ipfs/@payroll/pay.txt', 401],
    [ports[0], 'POST /api/v0/pin/ls', kuboRefusal],
    [ports[1], 'GET /allocations', 401],
    [await mcpPortOf(url, token), 'GET /mcp', 401],
  ] as const;

test('content needs a token on every port, the status only through a proxy, a probe never', async () => {
  const { url } = cluster.node(node);
  const token = cluster.token(node);
  const put = await send({ url, token }, 'PUT /v1/names/payroll/files/pay.txt', { body: 'pay' });
  expect(put.ok, put.text).toBe(true);
  const reads = await readsOf(url, token, [kuboPorts[0], clusterApiPorts[0]]);
  for (const [port, request, refused] of reads)
    for (const head of [direct, ...proxied]) {
      expect(await statusOf(port, request, head), `${request} ${head}`).toBe(refused);
      const withToken = await statusOf(port, request, `${head}\r\nAuthorization: Bearer ${token}`);
      expect([401, 403], `${request} ${head}`).not.toContain(withToken);
    }
  expect(await statusOf(portOf(url), 'GET /status?node=worker-1', direct)).toBe(200);
  for (const head of [...proxied, 'HTTP/1.0']) {
    expect(await statusOf(portOf(url), 'GET /status', head)).toBe(401);
    expect(await statusOf(portOf(url), 'GET /readyz', head)).toBe(200);
    expect(await statusOf(clusterApiPorts[0], 'GET /health', head)).toBe(204);
  }
});

test('`readToken: auto` frees all direct reads, `always` none, and commands find their token', async () => {
  const ports = await freePorts(2);
  const env = { BELLWETHER_READ_TOKEN: 'auto' };
  const lone = await createCluster({
    names: [node],
    env,
    configOf: () => ({
      httpHosts: ['agent.example'],
      clusterApi: { proxyPort: ports[0], port: ports[1] },
    }),
  });
  onTestFinished(lone.stop);
  const { url, data } = lone.node(node);
  lone.start(node);
  await lone.leader();
  for (const [port, request, refused] of await readsOf(url, lone.token(node), ports)) {
    expect([401, 403], request).not.toContain(await statusOf(port, request, direct));
    for (const head of proxied) expect(await statusOf(port, request, head), request).toBe(refused);
  }
  await lone.signal(node, 'SIGTERM');
  env.BELLWETHER_READ_TOKEN = 'always';
  lone.start(node);
  await lone.leader();
  expect(await statusOf(portOf(url), 'GET /status', direct)).toBe(401);
  expect((await runCommand(lone.program, ['name', 'ls', '--data', data])).exit).toBe(0);
});
