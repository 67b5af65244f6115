/** The home of a cluster daemon: which kubo it works with, and whose its API socket is. */
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { kuboProblems, removeStaleSocket } from '#daemons/cluster/home.ts';

const place = (own: string | null, settings: Record<string, string> = {}) => ({
  options: { settings },
  peerIdOf: () => own,
});
const codes = (...given: Parameters<typeof kuboProblems>) =>
  kuboProblems(...given).map(({ code }) => code);

test("it works with this node's kubo, and nothing is wrong", () => {
  expect(codes({ id: 'ours', error: '' }, place('ours'))).toEqual([]);
});

test("another kubo at our kubo's address calls for a restart, and both are named", () => {
  const [problem] = kuboProblems({ id: 'theirs', error: '' }, place('ours'));
  expect(problem?.code).toBe('outdated');
  expect(problem?.text).toContain("the kubo theirs; this node's is ours");
});

test("a peer that can't reach our running kubo is outdated, because that kubo has moved", () => {
  expect(codes({ id: '', error: 'refused' }, place('ours'))).toEqual(['outdated']);
  expect(codes({ id: '', error: 'refused' }, place(null))).toEqual(['kubo-unreachable']);
});

test('a kubo that the operator named, or that nobody can compare, is left alone', () => {
  const settings = { CLUSTER_IPFSHTTP_NODEMULTIADDRESS: '/ip4/10.0.0.1/tcp/5001' };
  expect(codes({ id: 'theirs', error: '' }, place('ours', settings))).toEqual([]);
  expect(codes({ id: '', error: 'refused' }, place('ours', settings))).toEqual([
    'kubo-unreachable',
  ]);
  expect(codes({ id: 'theirs', error: '' }, place(null))).toEqual([]);
  expect(codes({ id: 'theirs', error: '' }, null)).toEqual([]);
});

test('the socket of a daemon that is too busy to take a call is left alone', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-home-'));
  const path = join(folder, 'api-socket');
  const server = createServer().listen({ path, backlog: 1 });
  await once(server, 'listening');
  // Nobody is let in before this turn of the event loop is over.
  const waiting = Array.from({ length: 8 }, () => createConnection(path).on('error', () => null));
  await expect(removeStaleSocket(path)).rejects.toThrow('a daemon that is not ours listens');
  expect(existsSync(path)).toBe(true);
  for (const socket of waiting) socket.destroy();
  server.close();
  rmSync(folder, { recursive: true });
});
