/**
 * Asks a server of IPFS's `/routing/v1` API for the providers of a CID. The operator has named the
 * server, but its answers are a stranger's: they are bounded, and no redirect is followed.
 */
import type { CID } from 'multiformats/cid';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createHttpClient, type HttpResponse } from '#base/system/http-client.ts';
import { withinRateLimit } from '../sources/rate-limit.ts';
import type { PeerAddresses } from './addresses.ts';

const answerMsMax: Ms = 30_000;
const answerBytesMax = 1024 * 1024;
/** A search takes 64 sources, so one router can't crowd out the others and the DHT. */
const providersMax = 16;
const addressesMax = 64;
const headers = { accept: 'application/x-ndjson, application/json;q=0.5' };

const recordSchema = z.object({
  ID: z.string().regex(/^\w{1,128}$/),
  Addrs: z.array(z.string().max(1024)).nullish(),
  Protocols: z.array(z.string()).nullish(),
});
const listSchema = z.object({ Providers: z.array(z.unknown()).nullable() });

/** `onFound` says whether the provider can be dialled. Only those count towards the limit. */
export type FindProviders = (
  cid: CID,
  onFound: (peer: PeerAddresses) => boolean,
  signal: AbortSignal,
) => Promise<void>;

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new Error('its answer is not JSON');
  }
}

/** Yields each record of a stream as it comes, because a router may go on searching for long. */
async function* recordsOf({ body, headers: got }: HttpResponse): AsyncGenerator<unknown> {
  const isStream = `${got['content-type']}`.includes('ndjson');
  let text = '';
  let bytes = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > answerBytesMax) throw new Error(`an answer of more than ${answerBytesMax} bytes`);
    // Ids and addresses are ASCII.
    text += chunk.toString('latin1');
    if (!isStream || !chunk.includes('\n')) continue;
    const lines = text.split('\n');
    text = lines.pop() ?? '';
    for (const line of lines) if (line.trim() !== '') yield parsed(line);
  }
  if (isStream) return yield* text.trim() === '' ? [] : [parsed(text)];
  const list = listSchema.safeParse(parsed(text));
  if (!list.success) throw new Error('its answer has no list of providers');
  yield* list.data.Providers ?? [];
}

/** Returns null for another schema, and for a provider with only Filecoin's Graphsync. */
function providerOf(record: unknown): PeerAddresses | null {
  const { data } = recordSchema.safeParse(record);
  if (data === undefined) return null;
  if (data.Protocols?.length && data.Protocols.every((one) => one.includes('graphsync')))
    return null;
  return { id: data.ID, addresses: data.Addrs?.slice(0, addressesMax) ?? [] };
}

export function createRouter(base: string): FindProviders {
  const { origin, pathname } = new URL(base);
  const root = `${origin}${pathname.replace(/(\/routing\/v1(\/providers)?)?\/*$/, '')}`;
  const http = createHttpClient({ direct: true, connections: 64 });

  return (cid, onFound, cancelled) => {
    const url = `${root}/routing/v1/providers/${cid.toV1()}`;
    async function ask(signal: AbortSignal, onWait: () => void): Promise<void> {
      const send = (): Promise<HttpResponse> =>
        http.request(url, { method: 'GET', headers, signal });
      const response = await withinRateLimit(origin, { signal, onWait }, send);
      if (response.statusCode !== 200) {
        await response.body.dump();
        if (response.statusCode === 404) return;
        throw new Error(`HTTP ${response.statusCode}`);
      }
      let count = 0;
      for await (const record of recordsOf(response)) {
        const provider = providerOf(record);
        if (provider !== null && onFound(provider)) count += 1;
        if (count === providersMax) return;
      }
    }
    return withDeadline(answerMsMax, 'it', ask, cancelled).catch((cause: unknown) => {
      const why = errorText(cause).replace(/^it: /, '');
      throw new AgentError('unavailable', `the router ${origin}: ${why}`, { cause });
    });
  };
}
