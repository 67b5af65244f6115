/**
 * Finds the files of the embedding model, and downloads the default one when it is first needed.
 */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, errorText } from '#base/error.ts';
import { withHttpClient } from '#base/system/http-client.ts';
import { writeCached } from '../cache-file.ts';

export const defaultModel = 'Xenova/all-MiniLM-L6-v2';

/** The files of the default model, with their SHA-256. */
const pinned = {
  'onnx/model_quantized.onnx': 'afdb6f1a0e45b715d0bb9b11772f032c399babd23bfc31fed1c170afc848bdb1',
  'tokenizer.json': 'da0e79933b9ed51798a3ae27893d3c5fa4a201126cef75586296df9b4d2c62a0',
  'tokenizer_config.json': '9261e7d79b44c8195c1cada2b453e55b00aeb81e907a6664974b4d7776172ab3',
} as const;
type FileName = keyof typeof pinned;

const downloadMsMax = 240_000;

export interface ModelSource {
  readonly name: string;
  readonly dir: string;
  /** Where missing files are downloaded from; null for a folder that the operator provides. */
  readonly hub: string | null;
}

const isPinned = (name: FileName, bytes: Uint8Array): boolean =>
  hash('sha256', bytes, 'hex') === pinned[name];

const missing = (text: string): AgentError => new AgentError('unavailable', text);

async function download(url: string, name: FileName, path: string): Promise<Buffer> {
  const remedy = 'index.modelDir can name a folder with the model instead';
  let bytes: Buffer;
  try {
    bytes = await withHttpClient({ redirectsMax: 5 }, async (http) => {
      const signal = AbortSignal.timeout(downloadMsMax);
      const { statusCode, body } = await http.request(url, { method: 'GET', signal });
      if (statusCode === 200) return Buffer.from(await body.arrayBuffer());
      await body.dump();
      throw new Error(`HTTP ${statusCode}`);
    });
  } catch (thrown) {
    const why = errorText((thrown as Error).cause ?? thrown);
    throw missing(`${url} cannot be downloaded: ${why}; ${remedy}`);
  }
  if (!isPinned(name, bytes)) throw missing(`${url} does not have the expected SHA-256; ${remedy}`);
  try {
    await mkdir(dirname(path), { recursive: true });
    await writeCached(path, bytes);
  } catch {
    // Without a cache, the model still works and is downloaded again next time.
  }
  return bytes;
}

async function fileOf({ name: model, dir, hub }: ModelSource, name: FileName): Promise<Buffer> {
  const path = join(dir, name);
  const others = name.endsWith('.onnx')
    ? ['model_quantized.onnx', 'onnx/model.onnx', 'model.onnx']
    : [];
  const found = [path, ...others.map((other) => join(dir, other))].find(existsSync);
  const bytes = found === undefined ? null : await readFile(found);
  if (bytes !== null && (model !== defaultModel || isPinned(name, bytes))) return bytes;
  if (hub !== null) return download(`${hub}/${model}/resolve/main/${name}`, name, path);
  if (found === undefined) throw missing(`index.modelDir: ${path} is missing`);
  throw missing(`${found} is not from ${model} (int8); for another model, set index.model too`);
}

export async function readModel(source: ModelSource) {
  const json = async (name: FileName): Promise<object> =>
    JSON.parse((await fileOf(source, name)).toString('utf8')) as object;
  return {
    tokenizer: await json('tokenizer.json'),
    tokenizerConfig: await json('tokenizer_config.json'),
    weights: await fileOf(source, 'onnx/model_quantized.onnx'),
  };
}
