/** The first table of docs/access.md. */
import { expect, onTestFinished, test } from 'vitest';
import { createHttpServer } from '../../../../src/http/server/server.ts';
import { createTestAgent } from '../test-agent.ts';

test.each([
  '/pinning/pins',
  '/v1/api-tokens',
  '/v1/audit',
  '/v1/backup',
  '/v1/federation/service.json',
  '/v1/kubo/pins',
  '/v1/names/site/key',
  '/v1/s3-seed',
])('GET %s needs a token even on loopback', async (url) => {
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
  const { server, close } = createHttpServer(createTestAgent(), options);
  onTestFinished(close);
  expect((await server.inject(url)).statusCode).toBe(401);
});
