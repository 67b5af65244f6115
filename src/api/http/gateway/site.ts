/** Applies a site's own files to a request at its origin: finds its rules, and sets its headers. */
import { LRUCache } from 'lru-cache';
import { inlineBytes } from '#content/ipld/cid-text.ts';
import { headersAt } from '#content/ipld/site/headers-file.ts';
import { sitePathOf } from '#content/ipld/site/path-pattern.ts';
import { readSiteRules, type SiteRules } from '#content/ipld/site/site-rules.ts';
import type { Blocks } from '#files/pins/blocks.ts';
import { createCompressor } from './compression.ts';
import { type GatewayRequest, partsOf, type Site } from './response.ts';

const rulesBytesMax = 16 * 1024 * 1024;
/** Parsed rules take several times the memory of their text. */
const bytesPerFileByte = 16;
const entryBytes = 1000;
/** They depend on the response, which takes them from the site. */
const setLater = ['cache-control', 'content-type', 'vary'];

export function createSiteEntry(): (asked: GatewayRequest, blocks: Blocks) => Promise<Site> {
  const compressor = createCompressor();
  const known = new LRUCache<string, SiteRules>({
    maxSize: rulesBytesMax,
    sizeCalculation: ({ bytes }) => bytes * bytesPerFileByte + entryBytes,
  });

  async function rulesOf({ start }: GatewayRequest, { load }: Blocks): Promise<SiteRules> {
    // Anybody can write an identity CID, and its links may stop being public.
    if (inlineBytes(start) !== null) return { ...(await readSiteRules(start, load)), headers: [] };
    const rules = known.get(`${start}`) ?? (await readSiteRules(start, load));
    known.set(`${start}`, rules);
    return rules;
  }

  return async (asked, blocks) => {
    const rules = await rulesOf(asked, blocks);
    const headers = headersAt(rules.headers, sitePathOf(partsOf(asked).path));
    for (const [name, values] of headers)
      if (!setLater.includes(name))
        asked.reply.header(name, name === 'set-cookie' ? [...values] : values.join(', '));
    const vary = ['Accept', 'Accept-Encoding', ...(headers.get('vary') ?? [])];
    asked.reply.header('vary', vary.join(', '));
    return { redirects: rules.redirects, headers, compressor };
  };
}
