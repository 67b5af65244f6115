/** An agent that embeds with the real model, and a bundle as it is packed: without the library. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { cacheFolder } from '#base/system/home.ts';
import { defaultModel, readModel } from '#search/embed/model-files.ts';
import { onnxruntimeParts, thisPlatform } from '#search/native/pins.ts';
import { type ClusterOptions, createCluster, getJson } from './cluster.ts';
import { runCommand } from './command.ts';

const modules = join(import.meta.dirname, '../../dist/node_modules');
const part = onnxruntimeParts[thisPlatform];

/** The library's path in its npm package. */
export const libraryPath = `${part?.folder}/${part?.binaries.find((it) => it.isFetched)?.name}`;
export const readLibrary = (): Buffer =>
  readFileSync(join(modules, 'onnxruntime-node', libraryPath));

/** Gives the bundle in `dist` the native packages that `npm pack` packs. */
export function usePackedModules(dist: string): void {
  const left = readFileSync(join(modules, '.npmignore'), 'utf8').split('\n');
  const filter = (path: string): boolean =>
    path === modules || !left.includes(path.slice(modules.length));
  rmSync(join(dist, 'node_modules'), { force: true });
  cpSync(modules, join(dist, 'node_modules'), { recursive: true, filter });
}

/** One master with an empty cache of its own, not yet started. It knows only this registry. */
export async function createEmbeddingAgent(registry: string, more: Partial<ClusterOptions> = {}) {
  const dir = join(cacheFolder(process.env, tmpdir()), 'models', defaultModel);
  const hub = (process.env.HF_ENDPOINT || 'https://huggingface.co').replace(/\/$/, '');
  await readModel({ name: defaultModel, dir, hub });
  const cache = mkdtempSync(join(tmpdir(), 'bellwether-cache-'));
  onTestFinished(() => rmSync(cache, { recursive: true, force: true }));
  const env = {
    XDG_CACHE_HOME: cache,
    npm_config_registry: registry,
    BELLWETHER_INDEX_EMBEDDER: 'local',
    BELLWETHER_INDEX_MODEL_DIR: dir,
  };
  const cluster = await createCluster({ names: ['master-1'], env, ...more });
  onTestFinished(cluster.stop);
  const { url, data } = cluster.node('master-1');
  const run = async (...words: string[]): Promise<string> =>
    (await runCommand(cluster.program, [...words, '--url', url, '--data', data], { env })).out;
  const hitsOf = async (query: string) =>
    (await getJson<{ hits?: { name: string }[] }>(`${url}/v1/search?q=${query}`))?.hits;
  return {
    cluster,
    cache,
    run,
    add: (name: string, text: string): Promise<string> => {
      writeFileSync(join(cluster.dir, name), text);
      return run('add', join(cluster.dir, name));
    },
    finds: (query: string, name: string): Promise<void> =>
      expect
        .poll(async () => (await hitsOf(query))?.[0]?.name, { timeout: 120_000, interval: 200 })
        .toBe(name),
  };
}
