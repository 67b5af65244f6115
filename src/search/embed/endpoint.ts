/** Embeds through an OpenAI-compatible endpoint, with retries. */
import { readFile } from 'node:fs/promises';
import { STATUS_CODES } from 'node:http';
import { unescape as decodePercents } from 'node:querystring';
import { z } from 'zod';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError, type ErrorCode, errorText } from '#base/error.ts';
import { hideQuoted, secretsIn } from '#base/secrets.ts';
import { pause } from '#base/system/deadline.ts';
import { createHttpClient } from '#base/system/http-client.ts';
import { systemReason } from '#base/system-reason.ts';

export interface Endpoint {
  /** With or without the final `/embeddings`. */
  readonly url: string;
  readonly model: string;
  readonly apiKeyFile: string | null;
  readonly requestMsMax: Ms;
}

const attemptsMax = 4;
/** The server or its proxy found the request too large or too slow. */
const oversizeStatuses = [408, 413, 504];
/** A server may also drop the connection over a request that it cannot take. */
const droppedCodes = ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET'];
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

/**
 * Throws `too-large` if a smaller request may work, `bad-request` for any other failure that the
 * input may cause, or else `unavailable`.
 */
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
  const failure = (why: string, code: ErrorCode = 'unavailable'): AgentError =>
    new AgentError(code, `${url.origin}${url.pathname}: ${hideQuoted(why, secrets)}`);
  const body = JSON.stringify({ model: endpoint.model, input: texts });
  for (let attempt = 1; ; attempt++) {
    let why: string;
    let pauseMs = backoffMs(retries, attempt);
    let isDropped = false;
    const timeout = AbortSignal.timeout(endpoint.requestMsMax);
    try {
      const signal = AbortSignal.any([stop, timeout]);
      const response = await http.request(url, { method: 'POST', headers, body, signal });
      const status = response.statusCode;
      if (status < 300) {
        // The parser's error would quote the start of the answer.
        const answer: unknown = await response.body.json().catch((thrown: unknown) => {
          throw thrown instanceof SyntaxError ? new Error('the answer is not JSON') : thrown;
        });
        const { data = [] } = answerSchema.safeParse(answer).data ?? {};
        if (data.length !== texts.length)
          throw failure(
            `the answer has ${data.length} embeddings for ${texts.length} texts`,
            'bad-request',
          );
        return data.sort((a, b) => a.index - b.index).map(({ embedding }) => embedding);
      }
      const text = hideQuoted(await response.body.text(), secrets).slice(0, 200);
      // The answer to a wrong key may quote a part of it, which no mask would find.
      why =
        `HTTP ${status} ${status === 401 || status === 403 ? STATUS_CODES[status] : text}`.trim();
      if (oversizeStatuses.includes(status)) throw failure(why, 'too-large');
      const isBusy = [429, 502, 503].includes(status);
      if (!isBusy || attempt === attemptsMax) throw failure(why, 'bad-request');
      pauseMs = Number(response.headers['retry-after']) * 1000 || pauseMs;
    } catch (thrown) {
      if (thrown instanceof AgentError) throw thrown;
      if (timeout.aborted)
        throw failure(`no answer within ${endpoint.requestMsMax} ms`, 'too-large');
      why = errorText((thrown as Error).cause ?? thrown);
      isDropped = droppedCodes.includes((thrown as NodeJS.ErrnoException).code ?? '');
    }
    if (stop.aborted) throw failure(why);
    if (attempt === attemptsMax) throw failure(why, isDropped ? 'bad-request' : 'unavailable');
    await pause(Math.min(pauseMs, retries.maxMs), stop);
  }
}
