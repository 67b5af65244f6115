/**
 * Lets a page behind the token load its own files. A sandboxed page has no origin, so its browser
 * sends no password with them. The page is therefore opened under a URL that holds a grant: the
 * signed right of one token to read below one CID for an hour. A grant opens nothing else.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Ms } from '#base/brand.ts';

const hourMs: Ms = 3_600_000;

export interface PageGrants {
  /** `tokenId` is that of an API token, and empty for the node's own token. */
  grant(cid: string, tokenId: string): string;
  /** The `tokenId` of a valid grant, or null. */
  holderOf(grant: string, cid: string): string | null;
}

/** The secret is that of this process, so a restart ends all grants. */
export function createPageGrants(nowMs: () => Ms = () => performance.now()): PageGrants {
  const secret = randomBytes(32);
  const signed = (cid: string, terms: string): string =>
    `${terms}.${createHmac('sha256', secret).update(`${terms} ${cid}`).digest('base64url')}`;
  return {
    grant: (cid, tokenId) => signed(cid, `${Math.round(nowMs()) + hourMs}.${tokenId}`),
    holderOf: (grant, cid) => {
      const [end = '', tokenId = ''] = grant.split('.');
      const given = Buffer.from(grant);
      const wanted = Buffer.from(signed(cid, `${end}.${tokenId}`));
      const isSigned = given.length === wanted.length && timingSafeEqual(given, wanted);
      return isSigned && nowMs() < Number(end) ? tokenId : null;
    },
  };
}
