/**
 * Lets a page behind the token load its own files. A sandboxed page has no origin, so its browser
 * sends no password with them. The page is therefore opened under a URL that holds a grant: the
 * signed right to read below one CID for an hour. A grant opens nothing else.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Ms } from '../../base/brand.ts';

const hourMs: Ms = 3_600_000;

export interface PageGrants {
  grant(cid: string): string;
  allows(grant: string, cid: string): boolean;
}

/** The secret is that of this process, so a restart ends all grants. */
export function createPageGrants(nowMs: () => Ms = () => performance.now()): PageGrants {
  const secret = randomBytes(32);
  const signed = (cid: string, endMs: Ms): string =>
    `${endMs}.${createHmac('sha256', secret).update(`${endMs} ${cid}`).digest('base64url')}`;
  return {
    grant: (cid) => signed(cid, Math.round(nowMs()) + hourMs),
    allows: (grant, cid) => {
      const endMs = Number.parseInt(grant, 10);
      const given = Buffer.from(grant);
      const wanted = Buffer.from(signed(cid, endMs));
      return nowMs() < endMs && given.length === wanted.length && timingSafeEqual(given, wanted);
    },
  };
}
