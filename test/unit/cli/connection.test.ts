/** How an error is told. */
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { clientOf, folderToken, reportError } from '#cli/connection.ts';
import { processIo } from '#cli/io.ts';
import { needs } from '../../machine.ts';
import { scratchHome } from './command-line.ts';

test.each([
  [{}, 'http://127.0.0.1:9099'],
  [{ BELLWETHER_HTTP_PORT: '9200' }, 'http://127.0.0.1:9200'],
  [{ BELLWETHER_HTTP_PORT: 'tcp://10.0.0.7:80' }, 'http://127.0.0.1:9099'],
  [{ BELLWETHER_HTTP_PORT: '9200', BELLWETHER_URL: 'http://m1:1' }, 'http://m1:1'],
])('with %j commands ask the agent at %s', (env, url) => {
  const io = { out: () => undefined, err: () => undefined, watched: false };
  expect(clientOf({ token: 'named' }, { ...io, env }).url).toBe(url);
});

test("a folder's token is sent to the folder's agent, and to no other user's at that port", async (context) => {
  needs('/proc', context);
  const data = mkdtempSync(join(tmpdir(), 'bellwether-owner-'));
  writeFileSync(join(data, 'http.token'), 'secret\n');
  const told: string[] = [];
  const err = (text: string): void => void told.push(text);
  // Only root can be somebody else here.
  const isRoot = process.geteuid?.() === 0;
  const askAt = (by: number): string | null => {
    if (isRoot) process.seteuid?.(by);
    // Without a host the socket is made at once.
    const server = createServer().listen(0);
    if (isRoot) process.seteuid?.(0);
    const { port } = server.address() as AddressInfo;
    const io = { out: () => undefined, err, watched: false, env: {} };
    const token = folderToken(`http://127.0.0.1:${port}`, data, true, io);
    server.close();
    return token;
  };
  try {
    expect([askAt(0), told]).toEqual(['secret', []]);
    if (!isRoot) return;
    expect(askAt(65534)).toBeNull();
    expect(told.join()).toMatch(/^bellwether: user 65534 listens on port \d+, and /);
    // As where a container's token was written from outside.
    chownSync(data, 65534, 65534);
    expect(askAt(65534)).toBe('secret');
  } finally {
    rmSync(data, { recursive: true });
  }
});

test("another user's file is reported with its owner and the remedy", () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-owner-'));
  const isRoot = process.geteuid?.() === 0;
  const path = isRoot ? join(dir, 'node.json') : '/etc/passwd';
  if (isRoot) {
    writeFileSync(path, '');
    chownSync(path, 65534, 65534);
  }
  const denied = Object.assign(new Error('EACCES: permission denied'), { code: 'EACCES', path });
  let err = '';
  const io = {
    out: () => undefined,
    watched: false,
    env: {},
    err: (text: string) => {
      err += text;
    },
  };
  try {
    expect(reportError(new AgentError('internal', 'no', { cause: denied }), io, false)).toBe(1);
    expect(err).toMatch(/^bellwether: no; \S+ belongs to user \d+, this is user \d+: .*chown -R/);
    expect(err).toContain(path);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a recorded URL yields to a named one, and never leads to another machine', () => {
  const { home: data, write } = scratchHome();
  write('http.url', 'http://192.0.2.1:9300\n');
  const urlWith = (env: Record<string, string>): string =>
    clientOf({ token: 'named', data }, { ...processIo, env }).url;
  expect(urlWith({ BELLWETHER_HTTP_PORT: '9200' })).toBe('http://127.0.0.1:9300');
  expect(urlWith({ BELLWETHER_URL: 'http://m1:1' })).toBe('http://m1:1');
});
