/** An agent in a real cgroup with a memory limit, as in a container. */
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deflateSync } from 'node:zlib';
import { execa } from 'execa';
import { expect, onTestFinished, type TestContext, test } from 'vitest';
import type { Resources } from '#base/wire/cluster/health-record.ts';
import type { IndexingProblems } from '#search/api.ts';
import { pdfWith } from '../unit/search/pdf.ts';
import { createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { createMemoryCgroup } from './memory-cgroup.ts';
import { nodeBinary } from './program.ts';

const mebibyte = 2 ** 20;
const limitBytes = 750 * mebibyte;
const deadline = { timeout: 120_000, interval: 200 };

async function startLimitedAgent(context: TestContext) {
  const cgroup = createMemoryCgroup(limitBytes, context);
  const cluster = await createCluster({ names: ['master-1'], wrapper: cgroup.wrapper });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  return { cgroup, cluster, node: cluster.node('master-1') };
}

/** Waits for a reading that was taken after this call. */
function nextResources(url: string): Promise<Resources> {
  const sinceMs = performance.now();
  const reading = async (): Promise<Resources | null> => {
    const waitedMs = performance.now() - sinceMs;
    const member = await getJson<{ resources: Resources | null; resourcesAgeMs: number | null }>(
      `${url}/v1/members/master-1`,
    );
    return member !== null && (member.resourcesAgeMs ?? Infinity) < waitedMs
      ? member.resources
      : null;
  };
  return until('a new reading of the resources', reading, { deadlineMs: 60_000 });
}

test('memory use is measured against the limit, without the page cache', async (context) => {
  const { cgroup, node } = await startLimitedAgent(context);
  const [shell = '', ...enter] = cgroup.wrapper;
  expect((await nextResources(node.url)).capacity?.memoryBytes).toBe(limitBytes);

  // Not in /tmp, which may be a memory file system without a page cache.
  const folder = mkdtempSync('/var/tmp/bellwether-page-cache-');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const sparse = join(folder, 'sparse');
  writeFileSync(sparse, '');
  truncateSync(sparse, 2 * limitBytes);
  await execa(shell, [...enter, 'cksum', sparse]);
  const cached = await nextResources(node.url);
  expect(cgroup.usageBytes()).toBeGreaterThan(0.85 * limitBytes);
  expect(cached.memoryPercent).toBeLessThan(50);

  const hoard = `globalThis.kept = Buffer.alloc(${0.4 * limitBytes}, 1); process.stdin.resume()`;
  const neighbour = execa(shell, [...enter, nodeBinary(), '-e', hoard], { reject: false });
  onTestFinished(() => void neighbour.kill());
  await expect
    .poll(async () => (await nextResources(node.url)).memoryPercent, deadline)
    .toBeGreaterThan(cached.memoryPercent + 30);
});

test('a file that would fill the limit fails alone, before the kernel kills anything', async (context) => {
  const { cgroup, cluster, node } = await startLimitedAgent(context);
  const folder = join(cluster.dir, 'files');
  mkdirSync(folder);
  const spaces = deflateSync(Buffer.alloc(limitBytes, ' ')).toString('hex');
  const filter = '/Filter [/ASCIIHexDecode /FlateDecode]';
  writeFileSync(join(folder, 'huge.pdf'), pdfWith(`${spaces}>`, filter));
  writeFileSync(join(folder, 'small.txt'), 'a walrus');
  await runCommand(cluster.program, ['add', folder, '--data', node.data]);

  await expect
    .poll(
      async () => (await getJson<IndexingProblems>(`${node.url}/v1/indexing`))?.failures,
      deadline,
    )
    .toMatchObject([{ path: 'huge.pdf', error: 'text extraction needed over 150 MB of memory' }]);
  await expect
    .poll(() => getJson(`${node.url}/v1/search?q=walrus`), deadline)
    .toMatchObject({ hits: [{ name: 'small.txt' }] });
  expect(cgroup.oomKills()).toBe(0);
  expect(node.running()).toBe(true);
});
