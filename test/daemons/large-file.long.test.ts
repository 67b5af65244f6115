/** A file of 3 GiB of random bytes, which needs about 10 GiB of disk while the test runs. */
import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { expect, onTestFinished, test } from 'vitest';
import { type Client, createClient } from '#api/client/index.ts';
import { createCluster } from '../e2e/cluster.ts';
import { daemonBinary } from './binaries.ts';
import { ipfsIn } from './foreign-daemons.ts';

const size = 3 * 2 ** 30;
const chunkBytes = 2 ** 20;
const memoryBytesMax = 500e6;
const names = ['master-1', 'worker-1', 'worker-2'];

async function digestOf(chunks: AsyncIterable<Uint8Array> | null): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of chunks ?? []) hash.update(chunk);
  return hash.digest('hex');
}

function peakBytesOf(pid: number | null): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1024;
}

test('3 GiB are added, and read whole by other nodes and kubo', {
  timeout: 1_800_000,
}, async () => {
  const cluster = await createCluster({ names, logLevel: 'info' });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.voters(3);
  const clientOf = (name: string): Client =>
    createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });

  const sent = createHash('sha256');
  async function* random(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < size; at += chunkBytes) {
      const chunk = randomBytes(chunkBytes);
      sent.update(chunk);
      yield chunk;
    }
  }
  const policy = { min: 2, max: 2, on: 'master-1,worker-1', wait: true, index: false };
  const upload = { contentType: 'application/octet-stream', body: random() } as const;
  const { cid, bytes } = await clientOf('master-1').addContent({ name: 'f', ...policy, ...upload });
  expect(bytes).toBe(size);
  const digest = sent.digest('hex');

  // The second has no copy.
  for (const name of ['worker-1', 'worker-2'])
    expect(await digestOf((await clientOf(name).getContent({ cid })).body), name).toBe(digest);

  const repo = join(cluster.dir, 'kubo');
  await ipfsIn(repo, 'init', '--profile', 'test');
  const ipfs = (...args: string[]) =>
    spawn(daemonBinary('ipfs'), ['--repo-dir', repo, '--offline', ...args], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
  const importing = ipfs('dag', 'import');
  const imported = once(importing, 'exit');
  const car = await clientOf('worker-1').getGatewayContent({ cid, format: 'car' });
  await pipeline(car.body ?? [], importing.stdin);
  expect(await imported).toEqual([0, null]);
  expect(await digestOf(ipfs('cat', cid).stdout)).toBe(digest);

  const peaks = names.map((name) => peakBytesOf(cluster.node(name).pid()));
  console.info(`note: the agents' peaks are ${peaks.map((one) => Math.round(one / 1e6))} MB`);
  expect(Math.max(...peaks)).toBeLessThan(memoryBytesMax);
});
