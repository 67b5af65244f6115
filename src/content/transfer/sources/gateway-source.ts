/** Fetches single blocks from a trustless IPFS gateway. The caller checks their hashes. */
import { AgentError, errorText } from '#base/error.ts';
import { createHttpClient } from '#base/system/http-client.ts';
import { type BlockSource, blockBytesMax } from '../../stores/block-source.ts';
import { askGateway, gatewayRootOf } from './gateway-request.ts';

const connections = 16;
export const rawBlock = { accept: 'application/vnd.ipld.raw', bytesMax: blockBytesMax };

export function createGatewaySource(base: string): BlockSource & { close(): Promise<void> } {
  const root = gatewayRootOf(base);
  const http = createHttpClient({ connections });
  return {
    name: `the gateway ${root}`,
    get: (cid, signal) => {
      const url = new URL(`${root}/ipfs/${cid}?format=raw`);
      return askGateway(http, url, { ...rawBlock, signal }).catch((cause: unknown) => {
        if (signal.aborted) throw new AgentError('timeout', 'no answer in time', { cause });
        throw new AgentError('unavailable', errorText(cause), { cause });
      });
    },
    close: http.close,
  };
}
