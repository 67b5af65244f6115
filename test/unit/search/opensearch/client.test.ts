/** The settings of OpenSearch, and what is said when the server at its address does not serve. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { indexIssues, indexSchema } from '#cluster/config/search-schema.ts';
import { createOpenSearchClient } from '#search/opensearch/client.ts';
import { createIndexApi } from '#search/opensearch/index-api.ts';

async function indexAt(listener: RequestListener, more = {}) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/behind/proxy/`;
  const { opensearch } = indexSchema.parse({ opensearch: { url, ...more } });
  const client = createOpenSearchClient(opensearch);
  onTestFinished(async () => {
    await client.close();
    server.close().closeAllConnections();
  });
  return createIndexApi(client, { ...opensearch, epoch: 'e' }, new AbortController().signal);
}

test.each([
  [200, '<html>', 'the answer is not JSON'],
  [200, '{}', "the answer is not one of OpenSearch's"],
  [404, 'Not here', 'HTTP 404 Not Found'],
  [401, 'Unauthorized', 'HTTP 401 Unauthorized'],
  [
    503,
    '{"error":{"root_cause":[{"type":"no_shard","reason":"gone"}]}}',
    'HTTP 503 no_shard: gone',
  ],
])('the answer %i %s is named', async (status, body, why) => {
  const index = await indexAt((_, response) => response.writeHead(status).end(body));
  await expect(index.progress()).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringMatching(`^OpenSearch at http://127.*/proxy: ${why}$`),
  });
});

test('a server that does not answer is given up', async () => {
  const index = await indexAt(() => undefined);
  await expect(index.progress(20)).rejects.toThrow('no answer within 20 ms');
});

test('the login is read from its file for each request, and no error quotes it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-login-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const passwordFile = join(dir, 'password');
  const index = await indexAt(
    ({ url, headers }, response) => {
      const login = atob(headers.authorization?.slice('Basic '.length) ?? '');
      if (login === 'me:right one') response.end('{"found":true,"_version":7}');
      else response.writeHead(403).end(JSON.stringify({ error: `${login} may not read ${url}` }));
    },
    { username: 'me', passwordFile },
  );
  await expect(index.progress()).rejects.toThrow(`index.opensearch.passwordFile: ${passwordFile}`);
  writeFileSync(passwordFile, 'wrong one\n');
  await expect(index.progress()).rejects.toThrow(
    'HTTP 403 me:*** may not read /behind/proxy/bellwether-e-v1/_doc/progress',
  );
  writeFileSync(passwordFile, 'right one\r\n');
  expect(await index.progress()).toBe(7);
});

test('settings that cannot work are refused', () => {
  const issuesOf = (given: object): string[] => {
    const { data, error } = indexSchema.safeParse(given);
    return data ? indexIssues(data) : error.issues.map(({ path }) => path.join('.'));
  };
  expect(issuesOf({ engine: 'opensearch' })).toEqual([
    'index.opensearch.url: the engine opensearch needs it',
  ]);
  expect(issuesOf({ opensearch: { username: 'me' } })).toEqual([
    expect.stringContaining('together'),
  ]);
  for (const url of ['host:9200', 'http://me@host', 'http://me:secret@host', 'http://host?key=1'])
    expect(issuesOf({ opensearch: { url } })).toEqual(['opensearch.url']);
  for (const prefix of ['*', 'a/b', 'A', '_all', ''])
    expect(issuesOf({ opensearch: { prefix } })).toEqual(['opensearch.prefix']);
});
