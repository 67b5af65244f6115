/** Fetches an IPNS record from a gateway, with the redirects that a block may take too. */
import { AgentError, errorText } from '../../base/error.ts';
import { hopTo } from '../../content/transfer/sources/gateway-source.ts';
import { type HttpClient, type HttpResponse, withHttpClient } from '../../system/http-client.ts';

export const recordBytesMax = 10 * 1024;
const redirectsMax = 3;
const redirectStatuses = [301, 302, 303, 307, 308];

async function recordIn({ body }: HttpResponse): Promise<Uint8Array> {
  let record = Buffer.alloc(0);
  for await (const chunk of body as AsyncIterable<Buffer>) {
    record = Buffer.concat([record, chunk]);
    if (record.length > recordBytesMax)
      throw new Error(`an answer of more than ${recordBytesMax} bytes`);
  }
  return record;
}

async function fetchRecord(http: HttpClient, first: URL, signal: AbortSignal): Promise<Uint8Array> {
  let hop = { url: first, host: first.host };
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const headers = { accept: 'application/vnd.ipfs.ipns-record', host: hop.host };
    const response = await http.request(hop.url, { method: 'GET', headers, signal });
    const { statusCode: status, headers: got } = response;
    if (status === 200) return recordIn(response);
    await response.body.dump();
    const isRedirect = redirectStatuses.includes(status) && typeof got.location === 'string';
    const target = isRedirect ? URL.parse(`${got.location}`, hop.url.href) : null;
    if (target === null) throw new Error(`HTTP ${status}`);
    const next = hopTo(first, target);
    if (next === null) throw new Error(`HTTP ${status} to ${target.origin} is not followed`);
    hop = next;
  }
  throw new Error(`more than ${redirectsMax} redirects`);
}

/** The caller verifies the record. */
export async function recordFromGateway(
  base: string,
  id: string,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { origin, pathname } = new URL(base);
  const where = `${origin}${pathname.replace(/(\/ipfs)?\/*$/, '')}/ipns/${id}`;
  const first = new URL(`${where}?format=ipns-record`);
  try {
    return await withHttpClient({}, (http) => fetchRecord(http, first, signal));
  } catch (cause) {
    if (signal.aborted)
      throw new AgentError('timeout', `GET ${where}: no answer in time`, { cause });
    throw new AgentError('unavailable', `GET ${where}: ${errorText(cause)}`, { cause });
  }
}
