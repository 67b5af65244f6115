// Writes over HTTP: each is its own request on a kept connection.
import { Agent, request } from 'undici';
import { createWriter, probesMax } from './writer.mjs';

const requestMsMax = 5000;

/** A JSON answer, or null when there is none (yet). */
export async function jsonOf(method, url, body, headers = {}) {
  try {
    const answer = await request(url, { method, body, headers, signal: AbortSignal.timeout(2000) });
    const text = await answer.body.text();
    return answer.statusCode === 200 ? JSON.parse(text) : null;
  } catch {
    // Not up, or gone: the caller asks again until its own deadline.
    return null;
  }
}

/** `write`: how write number n is said (method, path, headers, body). */
export function createHttpWriter(url, write) {
  const agent = new Agent({ connections: probesMax, pipelining: 1 });
  return createWriter({
    async write(n) {
      try {
        const answer = await request(url + write.path(n), {
          method: write.method,
          headers: write.headers,
          body: write.body(n),
          dispatcher: agent,
          signal: AbortSignal.timeout(requestMsMax),
        });
        await answer.body.dump();
        return answer.statusCode === 200;
      } catch {
        // Refused or cut off: what is measured is how long that lasts.
        return false;
      }
    },
    end: () => agent.destroy(),
  });
}
