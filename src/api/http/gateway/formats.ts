/** Chooses the format of a gateway response from `?format=` and `Accept`. */
import { z } from 'zod';
import { wrongField } from '#base/problem-error.ts';
import { codecNames, dagPbCode, rawCode } from '#content/ipld/cid-text.ts';
import { carType, rawType } from '#content/ipld/media-type.ts';

export const formatTypes = {
  raw: rawType,
  car: carType,
  tar: 'application/x-tar',
  json: 'application/json',
  cbor: 'application/cbor',
  'dag-json': 'application/vnd.ipld.dag-json',
  'dag-cbor': 'application/vnd.ipld.dag-cbor',
  'ipns-record': 'application/vnd.ipfs.ipns-record',
} as const;
export type Format = keyof typeof formatTypes;

const formats = Object.keys(formatTypes) as Format[];

/** The parameters of a CAR, which may also follow its media type in `Accept`. */
const carOptions = {
  'car-version': z.enum(['1']).optional(),
  'car-order': z.enum(['dfs', 'unk']).optional(),
  'car-dups': z.enum(['y', 'n']).optional(),
};

/** Other parameters, and other values of `format`, belong to the served page. */
export const gatewayQuery = z.object({
  format: z
    .string()
    .optional()
    .describe(`${formats.join(', ')}; zip in place of a listing`),
  'dag-scope': z.enum(['block', 'entity', 'all']).default('all'),
  'entity-bytes': z
    .string()
    .regex(/^-?\d{1,15}:(\*|-?\d{1,15})$/, 'It takes FROM:TO, such as 0:1023 or -1024:*')
    .optional(),
  ...carOptions,
  filename: z.string().max(255).optional(),
  download: z.string().optional(),
});
export type GatewayQuery = z.infer<typeof gatewayQuery>;

/** Leaves out the parameters whose values mean nothing to the gateway, and so are a page's own. */
export function withoutPageParameters(query: unknown): Record<string, unknown> {
  const given = query as Readonly<Record<string, unknown>>;
  const valid = Object.entries(gatewayQuery.shape).filter(
    ([key, schema]) => key in given && schema.safeParse(given[key]).success,
  );
  return Object.fromEntries(valid.map(([key]) => [key, given[key]]));
}

export interface Negotiated {
  /** null: the content's own form. */
  readonly format: Format | null;
  /** The parameters that `Accept` gives this format, as those of a query. */
  readonly options: Readonly<Record<string, string>>;
}

const formatOf = (range: string): Format | undefined =>
  formats.find((one) => formatTypes[one] === range.split(';')[0]?.trim().toLowerCase());

/** Whether it asks for a block, an archive or a record. Pages ask for JSON and CBOR files too. */
export const isForPrograms = (format: Format | null): boolean =>
  format !== null && format !== 'json' && format !== 'cbor';

export const isUnixfs = (code: number): boolean => code === dagPbCode || code === rawCode;

/** Whether a block with this codec has the format as it is stored. */
export const isStoredAs = (code: number, format: Format): boolean =>
  [format, `dag-${format}`].includes(codecNames.get(code) ?? '');

/** The query wins over the header, in which the first known type counts. Throws `bad-request`. */
export function negotiate(query: Pick<GatewayQuery, 'format'>, accept = ''): Negotiated {
  const named = formats.find((format) => format === query.format);
  for (const range of accept.split(',')) {
    const [type = '', ...parameters] = range.split(';').map((part) => part.trim());
    const format = formatOf(type);
    if (format === undefined && named === undefined && /^application\/vnd\.ip(ld|fs)/i.test(type))
      throw wrongField('Accept', type, `It takes ${Object.values(formatTypes).join(', ')}`);
    if (format === undefined || format !== (named ?? format)) continue;
    const pairs = parameters
      .map((parameter) => parameter.replaceAll('"', '').split('='))
      .map(([key, value = '']) => [`${format}-${key}`, value] as const);
    return { format, options: Object.fromEntries(pairs.filter(([key]) => key in carOptions)) };
  }
  return { format: named ?? null, options: {} };
}

/** Throws `bad-request` for a kind of CAR that is not served. */
export function carOptionsOf(query: GatewayQuery, { options }: Negotiated) {
  const parsed = z.object(carOptions).safeParse({ ...options, ...query });
  if (parsed.success) return parsed.data;
  const takes = 'It takes a CAR with version=1, order=dfs or unk, and dups=y or n';
  throw wrongField('Accept', Object.values(options).join(), takes);
}
