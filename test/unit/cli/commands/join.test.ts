/** What a failed `join` leaves behind, and what it checks first. The master is a mock. */
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  helloSchema,
} from '#base/wire/cluster/node-message.ts';
import { encodeJoinToken } from '#base/wire/trust/join-token.ts';
import { joinAndStart } from '#cli/commands/join.ts';
import { processIo } from '#cli/io.ts';
import { certify, clusterId, pair } from '../../cluster/node/credentials.ts';

const master = vi.hoisted(() => ({ dial: vi.fn(), request: vi.fn() }));
vi.mock('#cluster/mesh/mesh.ts', () => ({
  createMesh: async () => ({ ...master, start: vi.fn(), stop: vi.fn() }),
}));

vi.mock('node:timers/promises', () => ({ setTimeout: async () => undefined }));

const token = encodeJoinToken({
  clusterId,
  networkKey: 'ab'.repeat(32),
  authority: pair.x,
  id: '0'.repeat(16),
  secret: '1'.repeat(32),
  role: 'worker',
  addresses: ['/ip4/127.0.0.1/tcp/9'],
});

let root: string;
let data: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-join-'));
  data = join(root, 'new/w1');
  io.err.mockClear();
  master.dial.mockReset().mockResolvedValue('p1');
});
afterEach(() => rmSync(root, { recursive: true }));

const io = { ...processIo, err: vi.fn() };
const joining = (options: object = {}, env = {}) =>
  joinAndStart(token, { start: false, name: 'w1', data, ...options }, { ...io, env });

async function failWith(code: AgentError['code'], message: unknown = 'no'): Promise<void> {
  const exp = Math.floor(Date.now() / 1000) + 3600;
  const certificate = await certify('p1', { name: 'm1', role: 'master', change: { exp } });
  master.request.mockImplementation(async (_, name, body) => {
    if (name === 'enrol') throw new AgentError(code, 'no');
    return encodeNodeMessage({ ...decodeNodeMessage('hello', helloSchema, body), certificate });
  });
  await expect(joining()).rejects.toMatchObject({ code, message });
}

test.each(['token-wrong', 'token-used', 'token-expired', 'conflict'] as const)(
  'the refusal %s leaves no folder',
  async (code) => {
    await failWith(code);
    expect(readdirSync(root)).toEqual([]);
  },
);

test('an unreachable master leaves no folder', async () => {
  master.dial.mockRejectedValue(new AgentError('unavailable', 'no'));
  const message = expect.stringMatching(
    /127\.0\.0\.1:9 was not reached .*token was not used\. It has only loopback addresses/,
  );
  await expect(joining()).rejects.toMatchObject({ code: 'unavailable', message });
  expect([master.dial.mock.calls.length, io.err.mock.calls.length]).toEqual([5, 4]);
  expect(readdirSync(root)).toEqual([]);
});

test.each(['timeout', 'outcome-unknown', 'unavailable'] as const)(
  'after %s the token may be used, so the key stays, also through a later refusal',
  async (code) => {
    const advice = /m1 at 127\.0\.0\.1:9 .*the token still works for the key in .*new\/w1/;
    await failWith(code, expect.stringMatching(advice));
    await failWith('conflict');
    expect(readdirSync(data)).toContain('identity.key');
  },
);

test('a master that did not answer is asked again', async () => {
  master.dial.mockRejectedValueOnce(new AgentError('timeout', 'no answer within 15000 ms'));
  await failWith('token-expired');
  expect(io.err.mock.calls).toEqual([
    ['bellwether: 127.0.0.1:9 did not answer in time; trying again\n'],
  ]);
});

test('a folder that was there stays', async () => {
  mkdirSync(data, { recursive: true });
  writeFileSync(join(data, 'mine'), '');
  await failWith('token-used');
  expect(readdirSync(data)).toContain('mine');
});

test('what would stop the agent is found before the token is used', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const taken = String((server.address() as AddressInfo).port);
  const free = { start: true, httpPort: '0', meshHost: '127.0.0.1', meshPort: '0' };
  await expect(joining({ ...free, httpPort: taken })).rejects.toThrow(
    `httpPort ${taken}: the port is in use`,
  );
  await expect(joining({ ...free, meshPort: taken })).rejects.toThrow(`meshPort ${taken}: `);
  server.close();
  await expect(joining({ user: 'nobody' })).rejects.toThrow('--user is only for --service');
  const env = { BELLWETHER_NETWORK_KEY_FILE: join(root, 'key') };
  await expect(joining({}, env)).rejects.toThrow('key is missing');
  writeFileSync(join(root, 'key'), 'cd'.repeat(32));
  await expect(joining({}, env)).rejects.toThrow('another key than the join token');
  expect([master.dial.mock.calls, existsSync(data)]).toEqual([[], false]);
});
