/** An agent that must fetch onnxruntime's library, from a registry on loopback. */
import { globSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { serveRegistry, tarballOf } from '../npm-registry.ts';
import {
  createEmbeddingAgent,
  libraryPath,
  readLibrary,
  usePackedModules,
} from './native-library.ts';

test('a library with a wrong hash is refused, and the agent runs without it until it gets the right one', async () => {
  const registry = await serveRegistry(null);
  const { cluster, cache, run, add, finds } = await createEmbeddingAgent(registry.url);
  // One more bit in the section headers, which the loader does not read: this file would work.
  const forged = readLibrary();
  forged.writeUInt8(forged.readUInt8(forged.length - 1) ^ 1, forged.length - 1);
  registry.tarball = await tarballOf({ [libraryPath]: forged });
  usePackedModules(dirname(cluster.program));
  cluster.startAll();
  await cluster.leader();

  await add('hello.txt', 'hello, cluster');
  await expect
    .poll(() => run('index', 'status'), { timeout: 120_000 })
    .toMatch(/is refused: it does not have the pinned SHA-256; this node cannot embed/);
  await finds('hello', 'hello.txt');
  expect(globSync('**/libonnxruntime*', { cwd: cache })).toEqual([]);

  registry.tarball = await tarballOf({ [libraryPath]: readLibrary() });
  await finds('greeting', 'hello.txt');
  expect(globSync('**/libonnxruntime*', { cwd: cache })).toHaveLength(1);
});
