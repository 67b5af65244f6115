/**
 * This node's embedder, local or remote, and its state. After a failure it refuses at once for a
 * while, so that queries fall back to text without waiting.
 */
import { join } from 'node:path';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { childMegabytes } from '#base/system/cgroup.ts';
import { createChildService } from '#base/system/child-service.ts';
import { cacheFolder } from '#base/system/home.ts';
import { workerFile } from '#base/worker-file.ts';
import type { IndexConfig } from '#cluster/config/search-schema.ts';
import type { EmbedderStatus } from '../api.ts';
import { chunksOf, estimateTokens, type Piece } from '../plan/chunks.ts';
import { unitVector } from '../plan/vectors.ts';
import { createBatchedEmbed } from './batches.ts';
import type { EmbedFunctions, EmbedInput } from './embed-process.ts';
import { type Endpoint, embedAt } from './endpoint.ts';
import { defaultModel, type ModelSource } from './model-files.ts';

export interface Embedder {
  /** null if embedding is switched off. */
  readonly model: string | null;
  /** Chunks less similar to a query than this are not hits. */
  readonly similarityMin: number;
  status(): EmbedderStatus;
  /** False while it is switched off, or waits after a failure. */
  isUsable(): boolean;
  /** Cuts each section into the texts to embed. */
  chunk(sections: readonly string[]): Promise<Piece[][]>;
  /** Unit vectors. Throws `bad-request` if these texts are refused, but others work. */
  embed(texts: readonly string[], kind?: 'document' | 'query'): Promise<Float32Array[]>;
  stop(): Promise<void>;
}

interface Backend {
  /** Each chunk leaves room for the prefix. */
  chunk(sections: readonly string[], prefix: string): Promise<Piece[][]>;
  embed(texts: readonly string[]): Promise<ArrayLike<number>[]>;
  isLoaded(): boolean;
  stop(): Promise<void>;
}

/** The least that the usual models behind an endpoint read. */
const endpointTokensMax = 512;
const retries: Backoff = { firstMs: 5000, maxMs: 300_000 };

/** YAML and environment variables lose a final space. */
const spaced = (prefix: string): string => prefix.replace(/\S$/, '$& ');

function sourceOf(name: string, modelDir: string | null, fallbackDir: string): ModelSource {
  if (modelDir !== null) return { name, dir: modelDir, hub: null };
  const { env } = process;
  const hub = (env.HF_ENDPOINT || 'https://huggingface.co').replace(/\/$/, '');
  return { name, dir: join(cacheFolder(env, fallbackDir), 'models', name), hub };
}

function localBackend(input: EmbedInput): Backend {
  const child = createChildService<EmbedFunctions>({
    name: 'the embedding model',
    file: workerFile('embed-process', import.meta.url),
    input,
    env: { ORT_DISABLE_TELEMETRY: '1' },
    idleMs: 300_000,
    callMsMax: 300_000,
    megabytesMax: childMegabytes(2048, 0.3),
  });
  return {
    chunk: (sections, prefix) => child.call('chunk', sections, prefix),
    embed: (texts) => child.call('embed', texts),
    isLoaded: child.isRunning,
    stop: child.stop,
  };
}

function remoteBackend(endpoint: Endpoint): Backend {
  const aborter = new AbortController();
  return {
    chunk: async (sections, prefix) =>
      sections.map((section) =>
        chunksOf(section, endpointTokensMax, (text) => estimateTokens(prefix + text)),
      ),
    embed: createBatchedEmbed((texts) => embedAt(endpoint, texts, aborter.signal)),
    isLoaded: () => true,
    stop: async () => aborter.abort(),
  };
}

/** `dataDir` holds the model of a user who has no home folder. */
export function createEmbedder(
  config: IndexConfig,
  dataDir: string,
  requestMsMax: Ms = 60_000,
): Embedder {
  const isOff = !config.enabled || config.embedder === 'none';
  const name = config.model ?? defaultModel;
  const backend =
    isOff || config.embedder === 'local'
      ? localBackend({
          model: sourceOf(name, config.modelDir, dataDir),
          native: { data: dataDir, registry: config.registry },
        })
      : remoteBackend({
          url: config.embedder,
          model: name,
          apiKeyFile: config.apiKeyFile,
          requestMsMax,
        });
  const prefixes = { query: spaced(config.queryPrefix), document: spaced(config.documentPrefix) };
  let hasWorked = false;
  let active = 0;
  let failure: { detail: string; count: number; untilMs: Ms } | null = null;
  const isUsable = (): boolean => !isOff && performance.now() >= (failure?.untilMs ?? 0);

  async function vectorsOf(texts: readonly string[]): Promise<Float32Array[]> {
    return (await backend.embed(texts)).map((numbers) => {
      const vector = unitVector(numbers);
      if (typeof vector === 'string') throw new AgentError('bad-request', `${name}: ${vector}`);
      return vector;
    });
  }

  function status(): EmbedderStatus {
    const setting = config.enabled ? 'index.embedder is none' : 'index.enabled is false';
    if (isOff) return { name: null, state: 'off', detail: setting };
    if (failure !== null) return { name, state: 'unavailable', detail: failure.detail };
    if (hasWorked && backend.isLoaded()) return { name, state: 'ready', detail: null };
    return { name, state: active > 0 ? 'loading' : 'idle', detail: null };
  }

  /** Throws `bad-request` only for texts that are refused before and after another one works. */
  async function checkedVectorsOf(texts: readonly string[]): Promise<Float32Array[]> {
    try {
      return await vectorsOf(texts);
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code !== 'bad-request') throw thrown;
      if (!(await vectorsOf(['test']).then(Boolean, () => false)))
        throw new AgentError('unavailable', message);
      return vectorsOf(texts);
    }
  }

  /** Runs work on the backend, and keeps track of its state. */
  async function using<T>(work: () => Promise<T>): Promise<T> {
    if (!isUsable()) throw new AgentError('unavailable', status().detail ?? name);
    hasWorked &&= backend.isLoaded();
    active += 1;
    try {
      return await work();
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code === 'overloaded' || code === 'bad-request') throw thrown;
      if (isUsable()) {
        const count = (failure?.count ?? 0) + 1;
        failure = {
          detail: message,
          count,
          untilMs: performance.now() + backoffMs(retries, count),
        };
      }
      throw new AgentError('unavailable', message);
    } finally {
      active -= 1;
    }
  }

  return {
    model: isOff ? null : name,
    similarityMin: name === defaultModel ? 0.15 : 0,
    status,
    isUsable,
    chunk: (sections) => using(() => backend.chunk(sections, prefixes.document)),
    embed: (texts, kind = 'document') =>
      using(async () => {
        const vectors = await checkedVectorsOf(texts.map((text) => prefixes[kind] + text));
        hasWorked = true;
        failure = null;
        return vectors;
      }),
    stop: backend.stop,
  };
}
