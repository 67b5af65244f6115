/**
 * A node's first minute, killed before any of its writes. What starts it again asks for the
 * certificate, as docker-compose.yml does: with one it is complete, without one it begins anew.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { encodeNodeMessage, nodeProtocol } from '#base/wire/cluster/node-message.ts';
import { encodeEnrolment } from '#base/wire/trust/enrolment.ts';
import { encodeJoinToken } from '#base/wire/trust/join-token.ts';
import { loadConfig } from '#cluster/config/config.ts';
import {
  certifiedAs,
  type DataFolder,
  lastJoinRequest,
  openDataFolder,
} from '#cluster/datadir/data-folder.ts';
import { foundsCluster, planStart } from '#cluster/node/start-plan.ts';
import { bootstrapCluster } from '#cluster/trust/bootstrap.ts';
import { readCredentials } from '#cluster/trust/credentials.ts';
import { joinCluster } from '#cluster/trust/join-client.ts';
import { clock, createCluster, testKey } from '../mesh/cluster.ts';
import { certify, clusterId, issuedMs, pair } from '../node/credentials.ts';

const { crash } = vi.hoisted(() => ({ crash: { writesLeft: Infinity } }));
vi.mock('#base/system/durable-file.ts', async (original) => {
  const real = await original<typeof import('#base/system/durable-file.ts')>();
  const writeDurably = async (path: string, data: string): Promise<void> => {
    if (crash.writesLeft === 0) throw new Error('killed');
    crash.writesLeft -= 1;
    await real.writeDurably(path, data);
  };
  return { ...real, writeDurably };
});

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-interrupted-'));
});
afterEach(() => {
  crash.writesLeft = Infinity;
  rmSync(dir, { recursive: true });
});

type Work = (folder: DataFolder) => Promise<unknown>;

/** Whether it came to its end before `writes` were made. */
async function killedAfter(writes: number, path: string, work: Work): Promise<boolean> {
  const folder = openDataFolder(path);
  crash.writesLeft = writes;
  const thrown = await work(folder).then(
    () => null,
    (error: Error) => error,
  );
  crash.writesLeft = Infinity;
  folder.release();
  if (thrown !== null) expect(thrown.message).toBe('killed');
  return thrown !== null;
}

/** Kills `work` before each of its writes, and has `next` find out what became of it. */
async function killEverywhere(work: Work, next: Work): Promise<void> {
  let writes = 0;
  while (await killedAfter(writes, join(dir, String(writes)), work)) {
    const folder = openDataFolder(join(dir, String(writes)));
    await next(folder);
    expect(await readCredentials(folder.path)).not.toBeNull();
    folder.release();
    writes += 1;
  }
  expect(writes).toBeGreaterThan(5);
}

const configOf = ({ path: data }: DataFolder, role: string) => {
  const flags = { role, nodeId: 'n1', data, startCluster: role === 'master' };
  return loadConfig({ file: null, env: {}, flags });
};
const wish = { name: 'n1', zone: 'attic', rank: 0 };

test('a first start that is killed makes its cluster when it is started again', async () => {
  const found: Work = (folder) =>
    bootstrapCluster(folder, { ...wish, workersMayLead: true }, Date.now());
  await killEverywhere(found, async (folder) => {
    const config = configOf(folder, 'master');
    expect(foundsCluster(config, folder)).toBe(!existsSync(join(folder.path, 'certificate.jwt')));
    if (foundsCluster(config, folder)) await found(folder);
    expect(planStart(config, folder).type).toBe('bootstrap');
    expect(foundsCluster(config, folder)).toBe(false);
  });
});

test('a join that is killed is complete, or done again by the same token', async () => {
  const cluster = createCluster();
  try {
    const master = await cluster.node(
      {
        onRequest: async (from, name) => {
          if (name === 'hello')
            return encodeNodeMessage({
              protocol: nodeProtocol,
              clusterId,
              epoch: null,
              epochNumber: 0,
              certificate: await certify(master.mesh.peerId, { role: 'master', name: 'm1' }),
              parentEpoch: null,
              version: '0.8.0',
              statusUrl: null,
              addresses: [],
              leader: null,
              members: [],
            });
          const certificate = await certify(from, { name: 'n1' });
          return encodeEnrolment({ certificate, trusted: [pair.x], authority: null, peers: [] });
        },
      },
      { clusterId },
    );
    const addresses = master.mesh.addresses().map((at) => at.replace(/\/p2p\/.*/, ''));
    const token = encodeJoinToken({
      clusterId,
      networkKey: testKey,
      authority: pair.x,
      role: 'worker',
      addresses,
      id: '0'.repeat(16),
      secret: '1'.repeat(32),
    });
    const joined: Work = (folder) =>
      joinCluster(folder, token, wish, { ...clock, wallMs: () => issuedMs });
    await killEverywhere(joined, async (folder) => {
      const isComplete = existsSync(join(folder.path, 'certificate.jwt'));
      expect(certifiedAs(folder.path, clusterId)).toBe(isComplete ? 'n1' : null);
      if (folder.node() !== null) expect(lastJoinRequest(folder.path).nodeId).toBe('n1');
      if (!isComplete) await joined(folder);
      expect(planStart(configOf(folder, 'worker'), folder).type).toBe('join');
    });
  } finally {
    await cluster.stop();
  }
});
