/**
 * This node's embedder, local or remote, and its state. After a failure it refuses at once for a
 * while, so that queries fall back to text without waiting.
 */
import { join } from 'node:path';
import type { Ms } from '../../base/brand.ts';
import { AgentError, asAgentError } from '../../base/error.ts';
import { workerFile } from '../../base/worker-file.ts';
import type { IndexConfig } from '../../node/config/search-schema.ts';
import { childMegabytes } from '../../system/cgroup.ts';
import { createChildService } from '../../system/child-service.ts';
import { homeFolder } from '../../system/home.ts';
import type { EmbedderStatus } from '../api.ts';
import { unitVector } from '../plan/vectors.ts';
import type { EmbedFunctions } from './embed-process.ts';
import { embedAt } from './endpoint.ts';
import { defaultModel, type ModelSource } from './model-files.ts';

export interface Embedder {
  /** null if embedding is switched off. */
  readonly model: string | null;
  /** Chunks less similar to a query than this are not hits. */
  readonly similarityMin: number;
  status(): EmbedderStatus;
  /** False while it is switched off, or waits after a failure. */
  isUsable(): boolean;
  /** Unit vectors. Throws `bad-request` if these texts are refused, but others work. */
  embed(texts: readonly string[]): Promise<Float32Array[]>;
  stop(): Promise<void>;
}

interface Backend {
  embed(texts: readonly string[]): Promise<ArrayLike<number>[]>;
  isLoaded(): boolean;
  stop(): Promise<void>;
}

const retryMsMin: Ms = 5000;
const retryMsMax: Ms = 300_000;

function sourceOf(name: string, modelDir: string | null, fallbackDir: string): ModelSource {
  if (modelDir !== null) return { name, dir: modelDir, hub: null };
  const { env } = process;
  const cache = env.XDG_CACHE_HOME || join(homeFolder(env) ?? fallbackDir, '.cache');
  const hub = (env.HF_ENDPOINT || 'https://huggingface.co').replace(/\/$/, '');
  return { name, dir: join(cache, 'bellwether', 'models', name), hub };
}

function localBackend(source: ModelSource): Backend {
  const child = createChildService<EmbedFunctions>({
    name: 'the embedding model',
    file: workerFile('embed-process', import.meta.url),
    input: source,
    env: { ORT_DISABLE_TELEMETRY: '1' },
    idleMs: 300_000,
    callMsMax: 300_000,
    megabytesMax: childMegabytes(2048, 0.3),
  });
  return {
    embed: (texts) => child.call('embed', texts),
    isLoaded: child.isRunning,
    stop: child.stop,
  };
}

function remoteBackend(url: string, model: string, apiKeyFile: string | null): Backend {
  const aborter = new AbortController();
  return {
    embed: (texts) => embedAt({ url, model, apiKeyFile }, texts, aborter.signal),
    isLoaded: () => true,
    stop: async () => aborter.abort(),
  };
}

/** `dataDir` holds the model of a user who has no home folder. */
export function createEmbedder(config: IndexConfig, dataDir: string): Embedder {
  const isOff = !config.enabled || config.embedder === 'none';
  const name = config.model ?? defaultModel;
  const backend =
    isOff || config.embedder === 'local'
      ? localBackend(sourceOf(name, config.modelDir, dataDir))
      : remoteBackend(config.embedder, name, config.apiKeyFile);
  let hasWorked = false;
  let active = 0;
  let failure: { detail: string; retryMs: Ms; untilMs: Ms } | null = null;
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

  return {
    model: isOff ? null : name,
    similarityMin: name === defaultModel ? 0.15 : 0,
    status,
    isUsable,
    embed: async (texts) => {
      if (!isUsable()) throw new AgentError('unavailable', status().detail ?? name);
      hasWorked &&= backend.isLoaded();
      active += 1;
      try {
        const vectors = await vectorsOf(texts);
        hasWorked = true;
        failure = null;
        return vectors;
      } catch (thrown) {
        const { code, message } = asAgentError(thrown);
        const othersWork = (): Promise<boolean> => vectorsOf(['test']).then(Boolean, () => false);
        if (code === 'overloaded' || (code === 'bad-request' && (await othersWork()))) throw thrown;
        if (isUsable()) {
          const retryMs = Math.min(retryMsMax, failure === null ? retryMsMin : failure.retryMs * 2);
          failure = { detail: message, retryMs, untilMs: performance.now() + retryMs };
        }
        throw new AgentError('unavailable', message);
      } finally {
        active -= 1;
      }
    },
    stop: backend.stop,
  };
}
