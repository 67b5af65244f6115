/** What doctor says about programs and ports: who holds one that is taken, and what to do. */

import { createSocket } from 'node:dgram';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  checkMachine,
  fileSystemFindings,
  type Listening,
  usualPorts,
} from '#cli/doctor/machine.ts';
import { listeningPorts } from '#daemons/port-table.ts';
import { needs } from '../../../machine.ts';

let folder: string;
let server: Server;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-doctor-'));
  server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});
afterEach(() => {
  server.close();
  rmSync(folder, { recursive: true });
});
const program = (name: string, text: string): void => {
  writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`);
  chmodSync(join(folder, name), 0o755);
};
const look = (listening: Listening = { tcp: new Set(), udp: new Set() }) =>
  checkMachine({ env: { BELLWETHER_DAEMONS_DIR: folder, PATH: '' }, folder, listening });

test('programs with their versions, missing ones with what gets them, broken ones as problems', async () => {
  program('ipfs', 'echo "ipfs version 0.39.0"');
  program('ipfs-cluster-service', 'exit 3');
  const found = await look();
  const about = (name: string) => found.find(({ what }) => what.startsWith(`program ${name}`));
  expect(about('ipfs')).toMatchObject({
    state: 'ok',
    detail: expect.stringContaining('ipfs version 0.39.0'),
  });
  expect(about('ipfs-cluster-service')).toMatchObject({ state: 'problem' });
  expect(about('ipfs-cluster-follow')).toMatchObject({ state: 'missing' });
  expect(about('lotus')?.remedy).toContain('official release');
});

test.for(['running', 'stopped'] as const)(
  'the program of a %s daemon is not missing',
  async (state) => {
    const daemons = [{ type: 'lotus', state, binary: '/opt/lotus', finding: null }] as const;
    const listening = { tcp: new Set<number>(), udp: new Set<number>() };
    const env = { BELLWETHER_DAEMONS_DIR: folder, PATH: '' };
    const found = await checkMachine({ env, folder, listening, daemons });
    expect(found.find(({ what }) => what.startsWith('program lotus'))).toMatchObject({
      state: 'ok',
      detail: expect.stringContaining('/opt/lotus'),
      remedy: null,
    });
  },
);

test('the installer is named by a path that works from any folder', async () => {
  const script = join(import.meta.dirname, '../../../../scripts/install-daemons');
  const missing = (await look()).filter(({ state }) => state === 'missing');
  expect(missing).toHaveLength(4);
  for (const { what, detail, remedy } of missing) {
    const advice = expect.stringContaining(what.includes('lotus') ? 'official release' : script);
    expect([detail, remedy]).toEqual([advice, advice]);
  }
});

test.each([
  ['1.0.8', 'problem'],
  ['1.1.1+git1234', 'problem'],
  ['1.1.2', 'ok'],
  ['1.1.10', 'ok'],
])('ipfs-cluster %s: %s', async (version, state) => {
  const names = ['ipfs-cluster-service', 'ipfs-cluster-follow'];
  for (const name of names) program(name, `echo "${name} version ${version}"`);
  const found = (await look()).filter(({ what }) => what.startsWith('program ipfs-cluster'));
  expect(found.map((finding) => finding.state)).toEqual([state, state]);
});

test('a port that listens is seen, and one that was closed is not', async (context) => {
  needs('/proc', context);
  const { port } = server.address() as { port: number };
  expect(listeningPorts().has(port)).toBe(true);
  await new Promise((resolve) => server.close(resolve));
  expect(listeningPorts().has(port)).toBe(false);
});

test('each usual port is reported as free, or with its holder and a remedy', async () => {
  const listening = { tcp: listeningPorts(), udp: listeningPorts('udp') };
  const ports = (await look(listening)).filter(({ what }) => what.startsWith('port '));
  expect(ports).toHaveLength(usualPorts.length);
  for (const { state, detail, remedy } of ports)
    if (detail === 'free') expect([state, remedy]).toEqual(['ok', null]);
    else expect(detail).toMatch(/^taken by (process \d+: |a process of another user)/);
});

test('a port that is taken only for UDP is reported as such', async (context) => {
  needs('/proc', context);
  const socket = createSocket('udp4');
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve));
  const { port } = socket.address();
  expect(listeningPorts('udp').has(port)).toBe(true);
  expect(listeningPorts('tcp').has(port)).toBe(false);
  await new Promise<void>((resolve) => socket.close(resolve));
  const found = await look({ tcp: new Set(), udp: new Set([4001]) });
  const about = (what: string) => found.find((finding) => finding.what === what);
  expect(about('port 4001 (ipfs)')).toMatchObject({ detail: 'free' });
  expect(about('port 4001/udp (ipfs)')).toMatchObject({ state: 'problem' });
});

test('a data folder on NFS is a problem, and one on ext4 is none', () => {
  expect(fileSystemFindings('/mnt/data', 0x6969)).toMatchObject([
    { state: 'problem', detail: expect.stringContaining('/mnt/data is on NFS') },
  ]);
  expect(fileSystemFindings('/mnt/data', 0xef53)).toEqual([]);
});
