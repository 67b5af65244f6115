import { Registry } from '@prometheus-io/client';
import { expect, onTestFinished, test } from 'vitest';
import { serveGateway } from '#agent/ports/public-gateway.ts';
import { gatewaySchema } from '#cluster/config/gateway-schema.ts';
import { publicUrlOf, shareUrlOf } from '#files/publish/address.ts';
import { createTestAgent } from '../../api/http/test-agent.ts';

test.each([
  ['example.org', 'https://blog.example.org/'],
  [null, 'https://example.org/ipns/blog/'],
])('behind a proxy, links take gateway.url, with the domain %s', async (domain, site) => {
  const url = 'https://Example.org/';
  const config = gatewaySchema.parse({ port: 0, host: '127.0.0.1', domain, url });
  const quiet = (): void => undefined;
  const reporting = { metrics: { registry: new Registry() }, print: quiet, onBug: quiet };
  const served = await serveGateway(createTestAgent(), config, reporting);
  onTestFinished(() => served?.close());
  const address = served?.address ?? null;
  expect(publicUrlOf(address, { cid: 'bafy', name: 'blog' })).toBe(site);
  expect(shareUrlOf(address, '/share/x/')).toBe('https://example.org/share/x/');
});
