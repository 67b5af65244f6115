/** A node's API and its public gateway, on one real catalog. */

import * as dagPb from '@ipld/dag-pb';
import { Registry } from '@prometheus-io/client';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, onTestFinished } from 'vitest';
import { createPublicServer, type PublicServerOptions } from '#api/http/gateway/public/server.ts';
import { visitorLimitsOf } from '#api/http/gateway/public/visitor-limits.ts';
import { gatewaySchema } from '#cluster/config/gateway-schema.ts';
import { createPublicContent } from '#files/publish/content.ts';
import { createTraffic } from '#files/publish/traffic.ts';
import { useNodes } from '../../../../files/names/cluster.ts';

/** A UnixFS folder with these entries, whatever their names. */
export const folderBytes = (entries: Record<string, CID | string>): Uint8Array =>
  dagPb.encode(
    dagPb.prepare({
      Data: Uint8Array.of(8, 1),
      Links: Object.entries(entries).map(([Name, cid]) => ({ Name, Hash: CID.parse(`${cid}`) })),
    }),
  );

export function useGateways() {
  const nodeOf = useNodes();
  return (options: Partial<PublicServerOptions> = {}) => {
    const node = nodeOf();
    const bugs: unknown[] = [];
    const registry = new Registry();
    const traffic = createTraffic(registry);
    const content = createPublicContent(node.agent);
    const config = gatewaySchema.parse({ host: '127.0.0.1', domain: 'example.org' });
    const gateway = createPublicServer(content, {
      ...config,
      limits: visitorLimitsOf(node.agent, { ...config, ...options }),
      port: 0,
      certificate: null,
      traffic,
      log: null,
      onBug: (bug) => bugs.push(bug),
      ...options,
    });
    onTestFinished(async () => {
      await gateway.close();
      content.close();
      expect(bugs).toEqual([]);
    });

    /** `url` is a path, or begins with a host. */
    function visit(url: string, headers = {}, method: 'GET' | 'HEAD' | 'PUT' | 'OPTIONS' = 'GET') {
      const at = url.indexOf('/');
      const host = url.slice(0, at) || '192.0.2.1:8080';
      return gateway.server.inject({ method, url: url.slice(at), headers: { host, ...headers } });
    }

    async function put(code: number, bytes: Uint8Array): Promise<CID> {
      const cid = CID.createV1(code, await sha256.digest(bytes));
      node.blocks.set(`${cid}`, bytes);
      return cid;
    }

    async function publish(name: string, cid: CID | string, more = {}): Promise<void> {
      const body = { cid: `${cid}`, public: true, ...more };
      const answer = await node.call('PUT', `/v1/names/${name}`, body);
      expect(answer.status, answer.body.detail).toBe(200);
    }

    const statusOf = async (url: string): Promise<number> => (await visit(url)).statusCode;
    return { ...node, gateway, registry, traffic, visit, statusOf, put, publish };
  };
}
