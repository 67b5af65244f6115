/** Embeds through an OpenAI-compatible endpoint, with retries. */
import { readFile } from 'node:fs/promises';
import { STATUS_CODES } from 'node:http';
import { unescape as decodePercents } from 'node:querystring';
import { z } from 'zod';
import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import { hideQuoted, secretsIn } from '../../base/secrets.ts';
import { systemReason } from '../../base/system-reason.ts';
import { pause } from '../../system/deadline.ts';
import { createHttpClient } from '../../system/http-client.ts';

export interface Endpoint {
  /** With or without the final `/embeddings`. */
  readonly url: string;
  readonly model: string;
  readonly apiKeyFile: string | null;
}

const attemptsMax = 4;
const requestMsMax: Ms = 60_000;
const retries: Backoff = { firstMs: 500, maxMs: 30_000 };

const http = createHttpClient({ redirectsMax: 5 });

const answerSchema = z.object({
  data: z.array(z.object({ index: z.int().default(0), embedding: z.array(z.number()) })),
});

function urlOf(given: string): URL {
  const url = new URL(given);
  const base = url.pathname.replace(/\/+$/, '').replace(/\/embeddings$/, '');
  url.pathname = `${url.pathname === '/' ? '/v1' : base}/embeddings`;
  url.username = '';
  return url;
}

/** The key file is sent as a bearer token. Without one, the URL's user is sent as a login. */
async function authorizationOf({ url, apiKeyFile }: Endpoint): Promise<string | null> {
  if (apiKeyFile === null) {
    const user = decodePercents(new URL(url).username);
    return user === '' ? null : `Basic ${Buffer.from(`${user}:`).toString('base64')}`;
  }
  const key = await readFile(apiKeyFile, 'utf8').catch((thrown: unknown) => {
    throw new AgentError('unavailable', `index.apiKeyFile: ${apiKeyFile}: ${systemReason(thrown)}`);
  });
  if (/^\S+$/.test(key.trim())) return `Bearer ${key.trim()}`;
  throw new AgentError('unavailable', `index.apiKeyFile: ${apiKeyFile} must hold just the key`);
}

/** Throws `bad-request` for an error status, which the input may cause, or else `unavailable`. */
export async function embedAt(
  endpoint: Endpoint,
  texts: readonly string[],
  stop: AbortSignal,
): Promise<number[][]> {
  const url = urlOf(endpoint.url);
  const authorization = await authorizationOf(endpoint);
  const headers = { 'content-type': 'application/json', ...(authorization && { authorization }) };
  // A short value of the query is a version or a switch, and masking it would garble the text.
  const inQuery = [...url.searchParams.values()].filter((value) => value.length >= 8);
  const secrets = [...secretsIn(authorization), ...inQuery];
  const failure = (why: string, code: 'unavailable' | 'bad-request' = 'unavailable'): AgentError =>
    new AgentError(code, `${url.origin}${url.pathname}: ${hideQuoted(why, secrets)}`);
  const body = JSON.stringify({ model: endpoint.model, input: texts });
  for (let attempt = 1; ; attempt++) {
    let why: string;
    let pauseMs = backoffMs(retries, attempt);
    try {
      const signal = AbortSignal.any([stop, AbortSignal.timeout(requestMsMax)]);
      const response = await http.request(url, { method: 'POST', headers, body, signal });
      const status = response.statusCode;
      if (status < 300) {
        // The parser's error would quote the start of the answer.
        const answer: unknown = await response.body.json().catch((thrown: unknown) => {
          throw thrown instanceof SyntaxError ? new Error('the answer is not JSON') : thrown;
        });
        const { data = [] } = answerSchema.safeParse(answer).data ?? {};
        if (data.length !== texts.length)
          throw failure(`the answer has ${data.length} embeddings for ${texts.length} texts`);
        return data.sort((a, b) => a.index - b.index).map(({ embedding }) => embedding);
      }
      const text = hideQuoted(await response.body.text(), secrets).slice(0, 200);
      // The answer to a wrong key may quote a part of it, which no mask would find.
      why =
        `HTTP ${status} ${status === 401 || status === 403 ? STATUS_CODES[status] : text}`.trim();
      const isBusy = [408, 429, 502, 503, 504].includes(status);
      if (!isBusy || attempt === attemptsMax) throw failure(why, 'bad-request');
      pauseMs = Number(response.headers['retry-after']) * 1000 || pauseMs;
    } catch (thrown) {
      if (thrown instanceof AgentError) throw thrown;
      why = errorText((thrown as Error).cause ?? thrown);
    }
    if (attempt === attemptsMax || stop.aborted) throw failure(why);
    await pause(Math.min(pauseMs, retries.maxMs), stop);
  }
}
