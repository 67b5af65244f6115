/** kubo's own client, which asks for pages of ten, on many pinning requests. */
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { nobodysCid } from '../conformance/content.ts';
import { createCluster } from '../e2e/cluster.ts';
import { daemonBinary } from './binaries.ts';

const requests = 5000;

test('ipfs pin remote ls lists 5,000 requests, each once', async () => {
  const cluster = await createCluster({ names: ['master-1'] });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const url = `${cluster.node('master-1').url}/pinning`;
  const token = cluster.token('master-1');
  const left = Array.from({ length: requests }, (_, i) => nobodysCid(i));
  async function addSome(): Promise<void> {
    for (let cid = left.pop(); cid !== undefined; cid = left.pop()) {
      const response = await fetch(`${url}/pins`, {
        method: 'POST',
        headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
        body: JSON.stringify({ cid }),
      });
      expect(response.status, await response.text()).toBe(202);
    }
  }
  await Promise.all(Array.from({ length: 16 }, addSome));

  const env = { IPFS_PATH: join(cluster.dir, 'kubo') };
  const ipfs = (...args: string[]) => execa(daemonBinary('ipfs'), ['--offline', ...args], { env });
  await ipfs('init', '--profile=test');
  await ipfs('pin', 'remote', 'service', 'add', 'bw', url, token);
  // Not all four statuses, so that each request's status is needed.
  const statuses = '--status=queued,pinning,failed';
  const { stdout, durationMs } = await ipfs('pin', 'remote', 'ls', '--service=bw', statuses);
  console.log(`note: listed in ${Math.round(durationMs)} ms`);
  const cids = stdout.split('\n').map((line) => line.split('\t')[0]);
  expect([cids.length, new Set(cids).size]).toEqual([requests, requests]);
});
