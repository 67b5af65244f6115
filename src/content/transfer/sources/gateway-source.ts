/** Fetches single blocks from a trustless IPFS gateway. Redirects are not followed. */
import { errorText } from '../../../base/error.ts';
import { type BlockSource, blockBytesMax } from '../../stores/block-source.ts';

export function createGatewaySource(base: string): BlockSource & { close(): Promise<void> } {
  const { origin, pathname } = new URL(base);
  const url = `${origin}${pathname.replace(/(\/ipfs)?\/*$/, '')}`;
  // A content thread without gateways or kubo loads neither this client nor zod.
  const client = import('../../../daemons/daemon-client.ts').then(({ createDaemonClient }) =>
    createDaemonClient({ url, authorization: null, tls: null, isOutside: true }),
  );
  return {
    name: `the gateway ${url}`,
    get: async (cid, signal) =>
      (await client)
        .bytes({
          path: `/ipfs/${cid}`,
          query: { format: 'raw' },
          accept: 'application/vnd.ipld.raw',
          bytesMax: blockBytesMax,
          signal,
        })
        .catch((thrown: unknown) => {
          if (/: HTTP 404\b/.test(errorText(thrown))) return null;
          throw thrown;
        }),
    close: async () => (await client).close(),
  };
}
