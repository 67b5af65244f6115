/** Native binaries after an update, and after damage on disk. */
import { appendFileSync, globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { serveRegistry, tarballOf } from '../npm-registry.ts';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';
import {
  createEmbeddingAgent,
  libraryPath,
  readLibrary,
  usePackedModules,
} from './native-library.ts';
import { configure, packRelease, runningOn, update } from './releases.ts';

test('an update from the last release takes its library, without a registry', async () => {
  const registry = await serveRegistry(null);
  const released = programOfCommit(releasedCommits['0.7.0']);
  const { cluster, add, finds } = await createEmbeddingAgent(registry.url, {
    programOf: () => released,
  });
  cluster.startAll();
  const source = packRelease(cluster, '9.1.0', undefined, usePackedModules);
  await cluster.leader();
  configure(cluster, { source });
  const updated = await update({ ...cluster, program: released }, 'master-1');
  expect(updated).toMatchObject({ exit: 0, result: 'updated' });
  expect(await runningOn(cluster, 'master-1')).toMatchObject({ version: '9.1.0' });

  await add('hello.txt', 'hello, cluster');
  await finds('greeting', 'hello.txt');
  expect(registry.requests).toEqual([]);
});

test('damaged binaries are not loaded, doctor names them, and index.registry mends onnxruntime', async () => {
  const ofNpm = await serveRegistry(null);
  const named = await serveRegistry(null);
  const { cluster, run, add, finds } = await createEmbeddingAgent(ofNpm.url, {
    configOf: () => ({ index: { registry: named.url } }),
  });
  named.tarball = await tarballOf({ [libraryPath]: readLibrary() });
  const dist = dirname(cluster.program);
  usePackedModules(dist);
  cluster.startAll();
  await cluster.leader();
  expect(await run('doctor')).toMatch(/missing +onnxruntime .*has not been fetched/);
  expect(named.requests).toEqual([]);
  await cluster.signal('master-1', 'SIGTERM');

  // Both files would still load.
  const library = join(dist, 'node_modules/onnxruntime-node', libraryPath);
  appendFileSync(library, readLibrary());
  for (const file of [library, ...globSync(join(dist, 'node_modules/usearch/prebuilds/*/*'))])
    appendFileSync(file, 'x');
  cluster.startAll();
  await cluster.leader();
  const report = await run('doctor');
  expect(report).toMatch(/missing +onnxruntime .*is refused: it does not have the pinned SHA-256/);
  expect(report).toMatch(/missing +usearch .*is refused: it does not have the pinned SHA-256/);

  await add('hello.txt', 'hello, cluster');
  await finds('greeting', 'hello.txt');
  expect(await run('index', 'status')).toContain('scans all vectors');
  expect(await run('doctor')).toMatch(/ok +onnxruntime /);
  expect(named.requests).toHaveLength(1);
  expect(ofNpm.requests).toEqual([]);
});
