/** Counts what this node's public gateway has answered for each site since it started. */

import { Counter, type Registry } from '@prometheus-io/client';
import { LRUCache } from 'lru-cache';
import { namesMax } from '#cluster/catalog/names/names.ts';

/** What is counted for requests without a public name. No name has parentheses. */
export const otherSites = { cid: '(cid)', share: '(share)', none: '(none)' } as const;

export interface SiteTraffic {
  /** The bytes of the bodies, as they were sent. */
  bytes: number;
  /** The number of responses with each status. */
  readonly statuses: Record<string, number>;
}

export interface Traffic {
  readonly sinceMs: number;
  count(site: string, status: number, bytes: number): void;
  of(site: string): Readonly<SiteTraffic>;
}

const noTraffic = (): SiteTraffic => ({ bytes: 0, statuses: {} });

export function createTraffic(registry: Registry): Traffic {
  const sites = new LRUCache<string, SiteTraffic>({
    max: namesMax + Object.keys(otherSites).length,
  });
  new Counter({
    name: 'bellwether_gateway_requests_total',
    help: 'Requests that the public gateway has answered, by site and status',
    labelNames: ['site', 'status'],
    registers: [registry],
    collect() {
      this.reset();
      for (const [site, { statuses }] of sites)
        for (const [status, count] of Object.entries(statuses)) this.inc({ site, status }, count);
    },
  });
  new Counter({
    name: 'bellwether_gateway_sent_bytes_total',
    help: 'Bytes of the bodies that the public gateway has sent, by site',
    labelNames: ['site'],
    registers: [registry],
    collect() {
      this.reset();
      for (const [site, { bytes }] of sites) this.inc({ site }, bytes);
    },
  });
  return {
    sinceMs: Date.now(),
    count: (site, status, bytes) => {
      const traffic = sites.get(site) ?? noTraffic();
      traffic.bytes += bytes;
      traffic.statuses[status] = (traffic.statuses[status] ?? 0) + 1;
      sites.set(site, traffic);
    },
    of: (site) => sites.peek(site) ?? noTraffic(),
  };
}
