/** A managed ipfs-cluster-follow gets its configuration while its agent speaks only TLS. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCa } from '../certificates.ts';
import { until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { createDaemonCluster } from './daemon-cluster.ts';

test('the follower connects although it cannot verify the certificate', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-follow-tls-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const tls = createCa(dir).issue('agent', 'DNS:elsewhere.test');
  const cluster = await createDaemonCluster({
    names: ['master-1', 'worker-1'],
    workersMayLead: false,
    more: { http: { tls } },
  });
  onTestFinished(() => cluster.end());
  cluster.startAll();
  const words = ['daemon', 'ls', '--data', cluster.node('worker-1').data];
  const seen = async () => (await runCommand(cluster.program, words)).out;
  const isConnected = async () => /ipfs-cluster-follow \S+ connected/.test(await seen()) || null;
  expect(await until('it follows', isConnected, { deadlineMs: 120_000, everyMs: 1000, seen })).toBe(
    true,
  );
});
