/** What the build puts beside the bundle, and a program whose native libraries are missing. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { nodeBinary } from './program.ts';

test('the notices name what is bundled, and missing native libraries are reported', async () => {
  const cluster = await createCluster({ names: ['master-1'] });
  onTestFinished(cluster.stop);
  const folder = dirname(cluster.program);
  const notices = readFileSync(join(folder, 'THIRD_PARTY_NOTICES'), 'utf8');
  const { components } = JSON.parse(readFileSync(join(folder, 'components.cdx.json'), 'utf8')) as {
    components: { name: string; version: string }[];
  };
  const names = components.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(['undici', 'preact', 'onnxruntime-node']));
  expect(names).not.toContain('vitest');
  for (const { name, version } of components) expect(notices).toContain(`\n${name} ${version} (`);

  const { url, data } = cluster.node('master-1');
  const run = async (...args: string[]): Promise<string> => {
    const words = [cluster.program, ...args, '--url', url, '--data', data];
    return (await execa(nodeBinary(), words, { reject: false })).stdout;
  };
  cluster.startAll();
  await cluster.leader();
  expect(await run('doctor')).toMatch(/ok +onnxruntime .*\nok +usearch /);
  await cluster.signal('master-1', 'SIGTERM');

  rmSync(join(folder, 'node_modules'));
  cluster.startAll();
  await cluster.leader();
  expect(await run('doctor')).toMatch(/cannot embed.*\nmissing +usearch .* scans all vectors/);
  await expect
    .poll(() => run('index', 'status'), { timeout: 60_000 })
    .toContain('scans all vectors');
});

test('a build that cannot copy what the bundle needs leaves no bundle that counts as built', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-build-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'node_modules'), 'not a folder');
  const script = join(import.meta.dirname, '../../scripts/build.mjs');
  await expect(execa(nodeBinary(), [script, '--outdir', folder])).rejects.toThrow('ENOTDIR');
  expect(readdirSync(folder)).toEqual(['node_modules']);
});
