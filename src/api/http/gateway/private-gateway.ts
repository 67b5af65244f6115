/**
 * The gateway of the HTTP port. Every response is sandboxed, so a stored page cannot read the API,
 * and only one with a grant may be read by another origin.
 */

import { asAgentError } from '#base/error.ts';
import { idInToken } from '#base/wire/trust/api-token.ts';
import { isNameReference } from '#content/ipld/name-reference.ts';
import { createPinnedBlocks } from '#files/pins/blocks.ts';
import type { Agent } from '../agent.ts';
import { endWhenRefused, tokenOf } from '../server/access.ts';
import { readersOf } from '../server/readers.ts';
import type { Exchange } from '../server/route.ts';
import type { GatewayQuery } from './formats.ts';
import { createGateway, namesOf, sandbox, startOf } from './gateway.ts';
import { createPageGrants } from './page-grants.ts';
import { apiLocationOf, type Mount, partsOf, urlPathOf } from './response.ts';

/** Private, because a shared cache would serve it without the token. */
const immutable = 'private, max-age=29030400, immutable';

export type GatewayDeps = Pick<Agent, 'reads' | 'pinset' | 'query' | 'confirm' | 'access'>;

export interface PrivateRequest extends Exchange {
  readonly cid: string;
  readonly path: string;
  readonly query: GatewayQuery;
  /** Set if the request came without the token's check. */
  readonly grant?: string;
}

/** Whether a browser that was given the token as a password opens a page. */
const isPageVisit = ({ request: { headers }, query }: PrivateRequest): boolean =>
  /^basic /i.test(headers.authorization ?? '') &&
  headers.accept?.startsWith('text/html') === true &&
  query.format === undefined;

/** Leads to the same path below another prefix. */
function redirect(asked: PrivateRequest, prefix: string): unknown {
  const url = urlPathOf(prefix, asked.path ? asked.path.split('/') : []);
  const { path, search } = partsOf(asked);
  const slash = asked.path === '' && path.endsWith('/') ? '/' : '';
  const location = apiLocationOf(asked, url + slash + search);
  return asked.reply.header('cache-control', 'no-store').redirect(location, 302);
}

export function createPrivateGateway(
  agent: GatewayDeps,
): (asked: PrivateRequest) => Promise<unknown> {
  const serve = createGateway(createPinnedBlocks(agent), readersOf(agent));
  const { references } = agent.pinset;
  const grants = createPageGrants();

  /** A grant ends with its token, and so does a response that is under way. */
  async function isGranted({ reply }: Exchange, grant: string, cid: string): Promise<boolean> {
    const tokenId = grants.holderOf(grant, cid);
    if (!tokenId) return tokenId !== null;
    const verify = (): Promise<unknown> => agent.access.tokens.callerOfKey(tokenId);
    try {
      await verify();
    } catch (thrown) {
      if (asAgentError(thrown).code === 'unauthorized') return false;
      throw thrown;
    }
    endWhenRefused(reply.raw, verify);
    return true;
  }

  return async (asked) => {
    const { request, reply, query, grant } = asked;
    // What the gateway serves is cached for good, so a name only leads to its current CID.
    if (grant === undefined && isNameReference(asked.cid))
      return redirect(
        asked,
        urlPathOf('/ipfs', (await references.resolveName(asked.cid)).split('/')),
      );
    const start = startOf(asked.cid);
    const contentPath = `/ipfs/${start}`;
    // The way back asks for the token, and gives a new grant.
    if (grant !== undefined && !(await isGranted(asked, grant, `${start}`)))
      return redirect(asked, contentPath);
    if (grant === undefined && isPageVisit(asked)) {
      const tokenId = idInToken(tokenOf(request) ?? '') ?? '';
      return redirect(asked, `/view/${grants.grant(`${start}`, tokenId)}/${start}`);
    }
    reply.header('content-security-policy', sandbox);
    if (grant !== undefined)
      reply.header('access-control-allow-origin', '*').header('referrer-policy', 'no-referrer');
    const mount: Mount = {
      contentPath,
      prefix: grant === undefined ? contentPath : `/view/${grant}/${start}`,
      isOnApi: true,
      cacheControl: immutable,
      pageCacheControl: 'private, max-age=604800',
    };
    return serve({ request, reply, query, start, names: namesOf(asked.path), mount });
  };
}
