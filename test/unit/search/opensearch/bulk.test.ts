/** Bulk requests to a server that takes only some. */
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { indexSchema } from '#cluster/config/search-schema.ts';
import { createOpenSearchClient } from '#search/opensearch/client.ts';
import type { Document } from '#search/opensearch/documents.ts';
import { createIndexApi, type Write } from '#search/opensearch/index-api.ts';
import { serve } from '../../../http-server.ts';

const writeOf = (path: string, bytes = 1000): Write => [
  `c/text/${path}`,
  { path, body: 'x'.repeat(bytes) } as Document,
];
const many = Array.from({ length: 40 }, (_, at) => writeOf(`${at}`));

/** `statusOf` may return 0 to drop the connection. A document with the path `bad` is refused. */
async function open(statusOf: (bytes: number) => number) {
  const stored: string[] = [];
  const refusedBytes: number[] = [];
  const server = await serve(async (request, response) => {
    const body = await text(request);
    const status = statusOf(body.length);
    if (status !== 200 && body !== '') refusedBytes.push(body.length);
    if (status === 0) return void response.destroy();
    if (status !== 200) return void response.writeHead(status).end('<html>');
    const paths = [...body.matchAll(/"path":"(\w+)"/g)].map(([, path]) => String(path));
    stored.push(...paths.filter((path) => path !== 'bad'));
    const refusal = { status: 400, error: { type: 'mapper_parsing_exception' } };
    const items = paths.map((path) => ({ index: path === 'bad' ? refusal : { status: 201 } }));
    response.end(JSON.stringify({ found: false, items }));
  });
  const settings = { ...indexSchema.parse({}).opensearch, url: server.url, epoch: 'e' };
  const client = createOpenSearchClient(settings);
  onTestFinished(async () => void (await Promise.all([client.close(), server.close()])));
  return {
    index: createIndexApi(client, settings, new AbortController().signal),
    stored,
    refusedBytes,
  };
}

test.each([413, 429, 504, 0])(
  'a request that gets %i is halved, and later ones stay small',
  async (status) => {
    const { index, stored, refusedBytes } = await open((bytes) => (bytes > 12_000 ? status : 200));
    await index.write(many, 1);
    await index.write(many, 2);
    expect(stored).toEqual([...many, ...many].map(([, document]) => document?.path));
    expect(refusedBytes).toHaveLength(2);
    expect(index.refused).toEqual([]);
  },
);

test('a document that is refused alone is named, and the others are written', async () => {
  const { index, stored } = await open((bytes) => (bytes > 12_000 ? 413 : 200));
  await index.write([writeOf('a'), writeOf('huge', 20_000), writeOf('bad'), writeOf('b')], 1);
  expect(stored).toEqual(['a', 'b']);
  expect(index.refused).toEqual([
    { cid: 'c', path: 'huge', error: expect.stringContaining('HTTP 413') },
    { cid: 'c', path: 'bad', error: expect.stringContaining('mapper_parsing_exception') },
  ]);
});

test.each([403, 502, 0])(
  'a server that always answers %i fails at once, and nothing is left out',
  async (status) => {
    const { index, refusedBytes } = await open(() => status);
    await expect(index.write(many, 1)).rejects.toMatchObject({ code: 'unavailable' });
    expect([refusedBytes.length, index.refused]).toEqual([1, []]);
  },
);
