/** The `index` and `mcp` sections of the configuration. */
import { z } from 'zod';

const isEndpoint = (text: string): boolean => {
  const url = URL.parse(text);
  return /^https?:$/.test(url?.protocol ?? '') && url?.password === '';
};

const isEmbedder = (text: string): boolean =>
  text === 'local' || text === 'none' || isEndpoint(text);

export const indexSchema = z.strictObject({
  /** false: this node neither indexes nor searches, and what it adds is not indexed. */
  enabled: z.boolean().default(true),
  /** `local`, `none`, or the URL of an OpenAI-compatible API. */
  embedder: z
    .string()
    .refine(isEmbedder, 'must be local, none or an http(s) URL without a password')
    .default('local'),
  /** The model's name at the endpoint, or that of the model in `modelDir`. */
  model: z.string().min(1).max(200).nullable().default(null),
  /** A folder with the model, which is then not downloaded. */
  modelDir: z.string().min(1).nullable().default(null),
  /** The npm registry that onnxruntime's library is fetched from; null: the one that npm uses. */
  registry: z
    .string()
    .refine(isEndpoint, 'must be an http(s) URL without a password')
    .nullable()
    .default(null),
  /** A file with the endpoint's API key. */
  apiKeyFile: z.string().min(1).nullable().default(null),
  /** The text of a larger file is not indexed. */
  fileBytesMax: z
    .int()
    .min(1024)
    .max(128 * 1024 * 1024)
    .default(32 * 1024 * 1024),
});
export type IndexConfig = Readonly<z.infer<typeof indexSchema>>;

export const mcpSchema = z.strictObject({
  enabled: z.boolean().default(true),
  /** If it is taken, the next free port is used. 0 takes any free one. */
  port: z.int().min(0).max(65_535).default(9998),
});

export function indexIssues({ embedder, model, modelDir }: IndexConfig): string[] {
  if (embedder === 'local' && model !== null && modelDir === null)
    return ['index.model: only the default model is downloaded; name its folder in index.modelDir'];
  if (embedder !== 'local' && embedder !== 'none' && model === null)
    return ['index.model: an endpoint needs the name of its model'];
  return [];
}
