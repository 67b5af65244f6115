/**
 * The entry point of the process that runs the embedding model. It embeds one text at a time:
 * batches are no faster, and with int8 weights a vector would depend on its neighbours.
 */
import { setImmediate as yieldToEvents } from 'node:timers/promises';
import { Tokenizer } from '@huggingface/tokenizers';
import { AgentError } from '#base/error.ts';
import { parentInput, serveParent } from '#base/system/child-server.ts';
import { loadFailureText, loadOnnxruntime, type NativeSource } from '../native/load.ts';
import { chunksOf, type Piece } from '../plan/chunks.ts';
import { type ModelSource, readModel } from './model-files.ts';

const tokensMax = 256;

export interface EmbedInput {
  readonly model: ModelSource;
  readonly native: NativeSource;
}

interface Model {
  embed(text: string): Promise<Float32Array>;
  countTokens(text: string): number;
}

async function load({ model: source, native }: EmbedInput): Promise<Model> {
  const ort = await loadOnnxruntime(native).catch((thrown: unknown) => {
    const loss = 'this node cannot embed, so search finds only text';
    const why = `the package onnxruntime-node cannot be loaded: ${loadFailureText(thrown)}`;
    throw new AgentError('unavailable', `${why}; ${loss}`);
  });
  const files = await readModel(source);
  const tokenizer = new Tokenizer(files.tokenizer, files.tokenizerConfig);
  const session = await ort.InferenceSession.create(files.weights, { intraOpNumThreads: 1 });
  const embed: Model['embed'] = async (text) => {
    const all = tokenizer.encode(text).ids;
    // The last token marks the end, so it stays.
    const ids = all.length > tokensMax ? [...all.slice(0, tokensMax - 1), ...all.slice(-1)] : all;
    const tensor = (numbers: readonly number[]) =>
      new ort.Tensor('int64', BigInt64Array.from(numbers, BigInt), [1, ids.length]);
    const constant = (name: string) => tensor(ids.map(() => (name === 'attention_mask' ? 1 : 0)));
    const inputs = session.inputNames.map((name) => [
      name,
      name === 'input_ids' ? tensor(ids) : constant(name),
    ]);
    const [output] = Object.values(await session.run(Object.fromEntries(inputs)));
    const states = output?.data as Float32Array;
    // Mean pooling. The sum has the same direction, and the caller normalises it.
    const sum = new Float32Array(output?.dims.at(-1) ?? 0);
    for (let i = 0; i < states.length; i++)
      sum[i % sum.length] = (sum[i % sum.length] as number) + (states[i] as number);
    return sum;
  };
  return { embed, countTokens: (text) => tokenizer.encode(text).ids.length };
}

let model: ReturnType<typeof load> | null = null;

function loaded(): Promise<Model> {
  model ??= load(parentInput<EmbedInput>()).catch((thrown: unknown) => {
    model = null;
    throw thrown;
  });
  return model;
}

const functions = {
  chunk: async (sections: readonly string[], prefix: string): Promise<Piece[][]> => {
    const { countTokens } = await loaded();
    const count = (text: string): number => countTokens(prefix + text);
    return sections.map((section) => chunksOf(section, tokensMax, count));
  },
  embed: async (texts: readonly string[]): Promise<Float32Array[]> => {
    const { embed } = await loaded();
    const vectors: Float32Array[] = [];
    for (const text of texts) {
      vectors.push(await embed(text));
      // Lets a query in between two chunks.
      await yieldToEvents();
    }
    return vectors;
  },
};
export type EmbedFunctions = typeof functions;

serveParent(functions);
