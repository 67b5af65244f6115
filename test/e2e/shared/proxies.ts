/** Requests as a reverse proxy on the same machine passes them on, to each port with free reads. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Status } from '../../../src/client/index.ts';
import { createCluster, freePorts, getJson, until } from '../cluster.ts';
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

test('a read that shows a proxy needs a token on every port, and a probe does not', async () => {
  const { url } = cluster.node(node);
  const token = cluster.token(node);
  const put = await send({ url, token }, 'PUT /v1/names/payroll/files/pay.txt', { body: 'pay' });
  expect(put.ok, put.text).toBe(true);
  const reads = [
    [portOf(url), 'GET /v1/names'],
    [portOf(url), 'GET /v1/content/@payroll/pay.txt'],
    [portOf(url), 'GET /ipfs/@payroll/pay.txt'],
    [kuboPorts[0], 'POST /api/v0/pin/ls'],
    [clusterApiPorts[0], 'GET /allocations'],
    [await mcpPortOf(url, token), 'GET /mcp'],
  ] as const;
  for (const [port, request] of reads) {
    const free = await statusOf(port, request, direct);
    expect([401, 403], request).not.toContain(free);
    const refused = port === kuboPorts[0] ? kuboRefusal : 401;
    for (const head of proxied) {
      const statuses = [
        await statusOf(port, request, head),
        await statusOf(port, request, `${head}\r\nAuthorization: Bearer ${token}`),
      ];
      expect(statuses, `${request} ${head}`).toEqual([refused, free]);
    }
  }
  for (const head of [...proxied, 'HTTP/1.0']) {
    expect(await statusOf(portOf(url), 'GET /readyz', head)).toBe(200);
    expect(await statusOf(clusterApiPorts[0], 'GET /health', head)).toBe(204);
  }
  expect(await statusOf(portOf(url), 'GET /v1/names', 'HTTP/1.0')).toBe(401);
});

test('with `readToken: always` every read needs a token, and commands find theirs', async () => {
  const [proxyPort] = await freePorts(1);
  const strict = await createCluster({
    names: [node],
    env: { BELLWETHER_READ_TOKEN: 'always' },
    configOf: () => ({ clusterApi: { proxyPort }, index: { enabled: false } }),
  });
  onTestFinished(strict.stop);
  strict.startAll();
  const { url, data } = strict.node(node);
  const isReady = async () => (await getJson<{ ready: boolean }>(`${url}/readyz`))?.ready || null;
  await until('it is ready', isReady, { deadlineMs: 60_000 });
  const mcpPort = await mcpPortOf(url, strict.token(node));
  expect(await statusOf(portOf(url), 'GET /v1/names', direct)).toBe(401);
  expect(await statusOf(proxyPort, 'POST /api/v0/pin/ls', direct)).toBe(kuboRefusal);
  expect(await statusOf(mcpPort, 'GET /mcp', direct)).toBe(401);
  expect((await runCommand(strict.program, ['name', 'ls', '--data', data])).exit).toBe(0);
});
