/** The `index` and `mcp` sections of the configuration. */
import { z } from 'zod';

const isEndpoint = (text: string): boolean => {
  const url = URL.parse(text);
  return /^https?:$/.test(url?.protocol ?? '') && url?.password === '';
};

const isPlainUrl = (text: string): boolean => isEndpoint(text) && !/[@?#]/.test(text);

const isEmbedder = (text: string): boolean =>
  text === 'local' || text === 'none' || isEndpoint(text);

const opensearchSchema = z.strictObject({
  url: z
    .string()
    .refine(isPlainUrl, 'must be an http(s) URL without a login or a query')
    .nullable()
    .default(null),
  username: z
    .string()
    .regex(/^[^:]+$/, 'must be a name without a colon')
    .nullable()
    .default(null),
  passwordFile: z.string().min(1).nullable().default(null),
  /** PEM certificates that are trusted in place of the default ones. */
  caFile: z.string().min(1).nullable().default(null),
  /** The start of the index's name. */
  prefix: z
    .string()
    .regex(
      /^[a-z\d][a-z\d_-]{0,99}$/,
      'must be up to 100 of a-z, 0-9, _ and -, not starting with _ or -',
    )
    .default('bellwether'),
  /** This setting and the next apply when the index is created. */
  shards: z.int().min(1).max(1024).default(2),
  replicas: z.int().min(0).max(16).default(1),
});
export type OpenSearchConfig = Readonly<z.infer<typeof opensearchSchema>>;

export const indexSchema = z.strictObject({
  /** false: this node neither indexes nor searches, and what it adds is not indexed. */
  enabled: z.boolean().default(true),
  /** false: this node keeps no search index, and passes queries to a member that does. */
  serve: z.boolean().default(true),
  /** Where the files are indexed. */
  engine: z.enum(['embedded', 'opensearch']).default('embedded'),
  opensearch: opensearchSchema.prefault({}),
  /** `local`, `none`, or the URL of an OpenAI-compatible API. */
  embedder: z
    .string()
    .refine(isEmbedder, 'must be local, none or an http(s) URL without a password')
    .default('local'),
  /** The model's name at the endpoint, or that of the model in `modelDir`. */
  model: z.string().min(1).max(200).nullable().default(null),
  /** What the model expects before a query, and before the text of a file. */
  queryPrefix: z.string().max(500).default(''),
  documentPrefix: z.string().max(100).default(''),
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

function engineIssues({ engine, opensearch }: IndexConfig): string[] {
  if (engine === 'opensearch' && opensearch.url === null)
    return ['index.opensearch.url: the engine opensearch needs it'];
  if ((opensearch.username === null) !== (opensearch.passwordFile === null))
    return ['index.opensearch: username and passwordFile must be set together'];
  return [];
}

function embedderIssues({ embedder, model, modelDir }: IndexConfig): string[] {
  if (embedder === 'local' && model !== null && modelDir === null)
    return ['index.model: only the default model is downloaded; name its folder in index.modelDir'];
  if (embedder !== 'local' && embedder !== 'none' && model === null)
    return ['index.model: an endpoint needs the name of its model'];
  return [];
}

export const indexIssues = (config: IndexConfig): string[] => [
  ...engineIssues(config),
  ...embedderIssues(config),
];
