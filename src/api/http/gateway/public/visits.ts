/** Notes each response of the public gateway when it ends, for the metrics and the access log. */
import type { ServerResponse } from 'node:http';
import { otherSites, type Traffic } from '#files/publish/traffic.ts';
import type { Exchange } from '../../server/route.ts';
import type { AccessLog } from './access-log.ts';

/** What proxies log for a visitor who left before the answer. */
const visitorLeft = 499;

interface Visit {
  site: string;
  bytes: number;
}

export interface Visits {
  begin(exchange: Exchange): void;
  /** Says which site the request is for. */
  name(exchange: Exchange, site: string): void;
}

/** Neither HTTP/1 nor HTTP/2 counts a response's bytes, and a download may break off. */
function countBytes(response: ServerResponse, visit: Visit): void {
  let isNested = false;
  for (const method of ['write', 'end'] as const) {
    const send = response[method] as (...args: unknown[]) => never;
    response[method] = (...args: unknown[]) => {
      const [chunk] = args;
      const isBody = typeof chunk === 'string' || chunk instanceof Uint8Array;
      if (isBody && !isNested) visit.bytes += Buffer.byteLength(chunk);
      // Over HTTP/2, `end` passes its chunk to `write`.
      const wasNested = isNested;
      isNested = method === 'end';
      try {
        return send.apply(response, args);
      } finally {
        isNested = wasNested;
      }
    };
  }
}

export function createVisits(traffic: Pick<Traffic, 'count'>, log: AccessLog | null): Visits {
  const visits = new WeakMap<object, Visit>();
  return {
    begin: ({ request, reply: { raw: response } }) => {
      const visit: Visit = { site: otherSites.none, bytes: 0 };
      const begunMs = performance.now();
      const { method, url, headers } = request;
      // The address is gone once the connection is.
      const asked = log && { visitor: request.ip ?? null, host: request.host, method, url };
      visits.set(response, visit);
      if (method !== 'HEAD') countBytes(response, visit);
      response.once('close', () => {
        const status = response.headersSent ? response.statusCode : visitorLeft;
        traffic.count(visit.site, status, visit.bytes);
        log?.write({
          at: new Date().toISOString(),
          ...asked,
          ...visit,
          status,
          ms: Math.round(performance.now() - begunMs),
          referer: headers.referer ?? null,
          userAgent: headers['user-agent'] ?? null,
        });
      });
    },
    name: ({ reply }, site) => {
      const visit = visits.get(reply.raw);
      if (visit !== undefined) visit.site = site;
    },
  };
}
