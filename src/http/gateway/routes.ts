/** The routes of the read-only IPFS gateway. Its code is loaded with the first request. */
import { z } from 'zod';
import type { Agent } from '../../agent/api.ts';
import { cidField } from '../fields.ts';
import { carType, rawType } from '../media-type.ts';
import { type Exchange, type Route, route } from '../route.ts';

/** Other parameters are ignored, because they belong to the served page. */
const query = z.object({
  format: z.enum(['raw', 'car']).optional(),
  'dag-scope': z.enum(['block', 'entity', 'all']).default('all'),
  'entity-bytes': z
    .string()
    .regex(/^-?\d{1,15}:(\*|-?\d{1,15})$/, 'It takes FROM:TO, such as 0:1023 or -1024:*')
    .optional(),
  'car-dups': z.enum(['y', 'n']).optional(),
  filename: z.string().max(255).optional(),
  download: z.string().optional(),
});
export type GatewayQuery = z.infer<typeof query>;

export interface GatewayRequest extends Exchange {
  readonly cid: string;
  readonly path: string;
  readonly query: GatewayQuery;
}

const common = {
  method: 'GET',
  access: 'read',
  query,
  headers: { Range: 'One range of a file', Accept: `${rawType} or ${carType}, as with \`format\`` },
  answers: {
    200: {
      description: "A file, a folder's index.html or listing, a block or a CAR",
      types: ['*/*', rawType, carType],
    },
    206: { description: 'The part of a file that `Range` names', types: ['*/*'] },
    301: { description: 'The path of a folder ends with a slash' },
    304: { description: 'If-None-Match names this content' },
    404: { description: 'The cluster does not pin this CID, or the path does not exist' },
  },
} as const;

export function createGatewayRoutes(agent: Agent): Route[] {
  let gateway: Promise<(asked: GatewayRequest) => Promise<unknown>> | null = null;
  async function serve(asked: GatewayRequest): Promise<unknown> {
    gateway ??= import('./gateway.ts').then(({ createGateway }) => createGateway(agent));
    return (await gateway)(asked);
  }
  return [
    route({
      ...common,
      operationId: 'getGatewayContent',
      url: '/ipfs/{cid}',
      summary: 'IPFS gateway: content that the cluster pins',
      params: z.object({ cid: cidField }),
      handle: ({ params, query }, exchange) =>
        serve({ ...exchange, cid: params.cid, path: '', query }),
    }),
    route({
      ...common,
      operationId: 'getGatewayPath',
      url: '/ipfs/{cid}/{*path}',
      summary: 'IPFS gateway: a path in content that the cluster pins',
      params: z.object({ cid: cidField, '*': z.string().max(4096) }),
      handle: ({ params, query }, exchange) =>
        serve({ ...exchange, cid: params.cid, path: params['*'], query }),
    }),
  ];
}
