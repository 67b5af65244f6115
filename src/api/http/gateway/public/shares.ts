/**
 * Serves `/share/SECRET/...`. It does so only on the hosts whose pages are all sandboxed: at a
 * site's own origin, the site's service worker would see the secret.
 */
import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { refill, type TokenBucket } from '#base/token-bucket.ts';
import { sharePathPrefix } from '#base/wire/files/share.ts';
import { type FindShare, noShare } from '#files/publish/shares/shared-content.ts';
import type { Exchange } from '../../server/route.ts';
import { type Gateway, namesOf, sandbox, startOf } from '../gateway.ts';
import { type Mount, partsOf } from '../response.ts';
import { decodedPath, queryOf } from './sites.ts';
import { visitorOf } from './visitors.ts';

/** The wrong links of one visitor. Beyond them its right ones are refused too. */
const guesses: { capacity: number; intervalMs: Ms } = { capacity: 20, intervalMs: 3000 };
const guessersMax = 50_000;

const noStore = 'private, no-store';
const headers = {
  'cache-control': noStore,
  'content-security-policy': sandbox,
  'referrer-policy': 'no-referrer',
  'x-robots-tag': 'noindex, nofollow',
};

export function createShares(
  findShare: FindShare,
  serve: Gateway,
): (exchange: Exchange) => Promise<unknown> {
  const buckets = new LRUCache<string, TokenBucket>({
    max: guessersMax,
    memoMethod: () => ({ tokens: guesses.capacity, countedMs: performance.now() }),
  });

  async function shareOf({ request }: Exchange, secret: string) {
    const bucket = buckets.memo(visitorOf(request.ip ?? ''));
    refill(bucket, guesses, performance.now());
    if (bucket.tokens < 1)
      throw new ProblemError('overloaded', 'too many wrong links; wait a minute', { status: 429 });
    const found = await findShare(secret);
    if (found !== null) return found;
    bucket.tokens -= 1;
    throw noShare();
  }

  return async (exchange) => {
    const { request, reply } = exchange;
    reply.headers(headers);
    const [secret = '', ...below] = partsOf(exchange).path.slice(sharePathPrefix.length).split('/');
    const { share, open } = await shareOf(exchange, secret);
    const mount: Mount = {
      contentPath: `/ipfs/${share.cid}`,
      title: share.name,
      prefix: sharePathPrefix + secret,
      cacheControl: noStore,
      pageCacheControl: noStore,
      open,
    };
    const asked = { request, reply, start: startOf(share.cid), mount };
    const query = queryOf(exchange, true);
    const path = decodedPath(below.join('/'));
    if (share.isFolder) return serve({ ...asked, query, names: namesOf(path) });
    // A file's link ends with its name, which gives it its type.
    if (path !== '' && path !== share.name)
      throw new AgentError('not-found', 'this link leads to one file, which has another name');
    const filename = query.format === undefined ? share.name : undefined;
    return serve({ ...asked, query: { filename, ...query }, names: [] });
  };
}
