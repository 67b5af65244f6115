/** The routes of the read-only IPFS gateway. Its code is loaded with the first request. */

import { z } from 'zod';
import { cidField } from '#base/wire/files/pin-fields.ts';
import { carType, rawType } from '#content/ipld/media-type.ts';
import { consistency } from '../server/fields.ts';
import { rangesMax } from '../server/ranges.ts';
import { type Route, route } from '../server/route.ts';
import { gatewayQuery } from './formats.ts';
import type { GatewayDeps, PrivateRequest } from './private-gateway.ts';
import { pathOfUri } from './uri-path.ts';

const common = {
  method: 'GET',
  access: 'read',
  query: gatewayQuery,
  headers: { Range: `Up to ${rangesMax} ranges of a file`, Accept: 'The media type of a `format`' },
  answers: {
    200: {
      description: "A file, a folder's index.html or listing, a block, a CAR or a tar archive",
      types: ['*/*', rawType, carType],
    },
    206: { description: 'The parts of a file that `Range` names', types: ['*/*'] },
    301: { description: 'The path of a folder ends with a slash' },
    302: {
      description: '`@NAME` leads to its current CID, and a browser with the token to /view/',
    },
    304: { description: 'If-None-Match names this content' },
    404: { description: 'The cluster does not pin this CID, or the path does not exist' },
    412: { description: 'If-Match names other content' },
  },
} as const;

/** Any other value of `consistency` belongs to the served page. */
const byName = {
  confirms: 'names',
  query: gatewayQuery.extend({ consistency: consistency.catch(undefined) }),
} as const;

export function createGatewayRoutes(agent: GatewayDeps): Route[] {
  let gateway: Promise<(asked: PrivateRequest) => Promise<unknown>> | null = null;
  async function serve(asked: PrivateRequest): Promise<unknown> {
    gateway ??= import('./private-gateway.ts').then((module) => module.createPrivateGateway(agent));
    return (await gateway)(asked);
  }
  return [
    route({
      method: 'GET',
      access: 'read',
      operationId: 'getGatewayUri',
      url: '/ipfs/',
      summary: 'IPFS gateway: leads from an ipfs:// address to its path',
      query: z.object({ uri: z.string().max(8192) }),
      answers: { 301: { description: 'The path under /ipfs/' } },
      handle: async ({ query }, exchange) => {
        const { apiLocationOf } = await import('./response.ts');
        const path = pathOfUri(query.uri, ['ipfs']);
        return exchange.reply.redirect(apiLocationOf(exchange, path), 301);
      },
    }),
    route({
      ...common,
      ...byName,
      operationId: 'getGatewayContent',
      url: '/ipfs/{cid}',
      summary: 'IPFS gateway: content that the cluster pins',
      params: z.object({ cid: cidField }),
      handle: ({ params, query }, exchange) =>
        serve({ ...exchange, cid: params.cid, path: '', query }),
    }),
    route({
      ...common,
      ...byName,
      operationId: 'getGatewayPath',
      url: '/ipfs/{cid}/{*path}',
      summary: 'IPFS gateway: a path in content that the cluster pins',
      params: z.object({ cid: cidField, '*': z.string().max(4096) }),
      handle: ({ params, query }, exchange) =>
        serve({ ...exchange, cid: params.cid, path: params['*'], query }),
    }),
    route({
      ...common,
      operationId: 'viewGatewayContent',
      url: '/view/{grant}/{cid}',
      summary: 'IPFS gateway: the same for a browser, with a grant in place of the token',
      open: true,
      params: z.object({ grant: z.string().max(100), cid: cidField }),
      handle: ({ params, query }, exchange) => serve({ ...exchange, ...params, path: '', query }),
    }),
    route({
      ...common,
      operationId: 'viewGatewayPath',
      url: '/view/{grant}/{cid}/{*path}',
      summary: 'IPFS gateway: a path for a browser, with a grant in place of the token',
      open: true,
      params: z.object({ grant: z.string().max(100), cid: cidField, '*': z.string().max(4096) }),
      handle: ({ params: { grant, cid, '*': path }, query }, exchange) =>
        serve({ ...exchange, grant, cid, path, query }),
    }),
  ];
}
