/** Only kubo's own answer says whether it has a block. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { hasBlock } from '#daemons/kubo/import-car.ts';

test.each([
  [200, true],
  [500, false],
  [401, 'unauthorized'],
  [403, 'unauthorized'],
  [502, 'unavailable'],
])('HTTP %i gives %s', async (status, result) => {
  const server = createServer((_, response) => response.writeHead(status).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const asked = hasBlock({ url, authorization: null, tls: null }, 'x', AbortSignal.timeout(20_000));
  expect(await asked.catch(({ code }) => code)).toBe(result);
  server.close();
});
