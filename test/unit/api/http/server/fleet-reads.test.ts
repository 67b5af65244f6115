/** What a local program reads without a token: the first table of docs/access.md. */
import { expect, onTestFinished, test } from 'vitest';
import { showsOnlyFleet, withoutContent } from '#api/http/server/fleet-reads.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import type { ReadToken } from '#cluster/config/schema.ts';
import { createTestAgent } from '../test-agent.ts';

function portWith(readToken?: ReadToken) {
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
  const port = createHttpServer(createTestAgent(), { ...options, ...(readToken && { readToken }) });
  onTestFinished(port.close);
  return port;
}

test('every route needs a token, except those of the fleet and the open pages', async () => {
  const { server, routes } = portWith();
  for (const route of routes.filter((one) => !one.open)) {
    const url = route.url.replace('{type}', 'ipfs').replace(/\{\*?\w+\}/g, 'x');
    const { statusCode } = await server.inject({ method: route.method, url });
    expect(statusCode === 401, `${route.method} ${route.url}`).toBe(!showsOnlyFleet(route));
  }
});

test.each([
  '/pinning/pins',
  '/v1/api-tokens',
  '/v1/audit',
  '/v1/backup',
  '/v1/federation/service.json',
  '/v1/kubo/pins',
  '/v1/names/site/key',
  '/v1/s3-seed',
  '/v1/suspended',
])('GET %s needs a token even with `readToken: auto`', async (url) => {
  expect((await portWith('auto').server.inject(url)).statusCode).toBe(401);
});

const v0 = 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG';
const v1 = 'bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354';

test.each([
  [{ text: 'a write to @pay/2027.csv fails' }, { text: 'a write to @[hidden] fails' }],
  [{ text: `${v0} and ${v1}.` }, { text: '[hidden] and [hidden].' }],
  [{ stranded: [{ name: 'pay', cid: v1 }] }, { stranded: [{ name: '[hidden]', cid: '[hidden]' }] }],
  [{ text: `block BCIQ${'D'.repeat(52)} is bad` }, { text: 'block [hidden] is bad' }],
  [{ peer_id: v0, owner: 'ann@host' }, null],
])('%j is shown as %j', (answer, shown) => {
  expect(JSON.parse(withoutContent(JSON.stringify(answer)))).toEqual(shown ?? answer);
});
