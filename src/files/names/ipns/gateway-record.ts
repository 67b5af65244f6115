/** Fetches an IPNS record from a gateway. */
import { AgentError, errorText } from '#base/error.ts';
import { withHttpClient } from '#base/system/http-client.ts';
import { askGateway, gatewayRootOf } from '#content/transfer/sources/gateway-request.ts';

export const recordBytesMax = 10 * 1024;
const ipnsRecord = { accept: 'application/vnd.ipfs.ipns-record', bytesMax: recordBytesMax };

/** The caller verifies the record. */
export async function recordFromGateway(
  base: string,
  id: string,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const where = `${gatewayRootOf(base)}/ipns/${id}`;
  const url = new URL(`${where}?format=ipns-record`);
  try {
    const record = await withHttpClient({}, (http) =>
      askGateway(http, url, { ...ipnsRecord, signal }),
    );
    if (record === null) throw new Error('HTTP 404');
    return record;
  } catch (cause) {
    if (signal.aborted)
      throw new AgentError('timeout', `GET ${where}: no answer in time`, { cause });
    throw new AgentError('unavailable', `GET ${where}: ${errorText(cause)}`, { cause });
  }
}
