/** A node with a public gateway and the name `family`, whose paths a test shares. */
import { expect } from 'vitest';
import type { PublicServerOptions } from '#api/http/gateway/public/server.ts';
import { releaseShares } from '#files/publish/shares/releases.ts';
import { useGateways } from '../../../api/http/gateway/public/gateway.ts';

export function useSharedName() {
  const gatewayOf = useGateways();
  return async function setUp(options: Partial<PublicServerOptions> = {}) {
    const node = gatewayOf(options);
    const { agent, call, pinOf } = node;
    const { root, cids } = await node.store({
      'diary.txt': 'private',
      'trip/a.txt': 'first',
      'trip/grün & blau.css': 'p {}',
      'trip/site/index.html': '<p>page',
      'trip/site/_headers': '/*\n  Cache-Control: public\n  Content-Security-Policy: img-src *\n',
    });
    await node.set('family', root);
    const ask = (path: string, ttlSeconds: unknown = '1h') =>
      call('POST', '/v1/shares', { path, ttlSeconds });
    async function share(path: string): Promise<{ id: string; cid: string; urlPath: string }> {
      const { status, body } = await ask(path);
      expect(status, body.detail).toBe(201);
      return body;
    }
    /** Runs the leader's round, and returns those of the CIDs that are pinned afterwards. */
    async function pinnedOf(...all: string[]): Promise<string[]> {
      await releaseShares(agent);
      return all.filter((cid) => pinOf(cid) !== null);
    }
    return { ...node, root, cids, ask, share, pinnedOf };
  };
}
