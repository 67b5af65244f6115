import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { indexSchema } from '#cluster/config/search-schema.ts';
import { createEmbedder } from '#search/embed/embedder.ts';
import { defaultModel, readModel } from '#search/embed/model-files.ts';
import type { RowReader } from '#search/jobs/row-reader.ts';
import { runVectorJob } from '#search/jobs/vector-job.ts';

/** The status 0 stands for no answer. */
async function serve(answer: (body: string, request: IncomingMessage) => [number, unknown]) {
  const server = createServer(async (request, response) => {
    const [status, body] = answer(await text(request), request);
    if (status === 0) return;
    response.writeHead(status, { 'retry-after': '0.001' }).end(JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-embed-'));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, dir };
}

const embedderAt = (embedder: string, more = {}, requestMsMax?: number) =>
  createEmbedder(indexSchema.parse({ embedder, model: 'm', ...more }), '', requestMsMax);
const vectorsFor = (body: string) => ({
  data: (JSON.parse(body).input as string[])
    .map((one, index) => ({ index, embedding: [one.length, 0] }))
    .reverse(),
});

test('an endpoint gets one batch with the key, is asked again after 429, and its order is restored', async () => {
  const seen: unknown[] = [];
  const { url, dir } = await serve((body, { url: path, headers }) => {
    seen.push([path, headers.authorization, JSON.parse(body)]);
    return seen.length === 1
      ? [429, {}]
      : [
          200,
          {
            data: [
              { index: 1, embedding: [0, 3] },
              { index: 0, embedding: [2, 0] },
            ],
          },
        ];
  });
  writeFileSync(join(dir, 'key'), 'secret\n');
  const embedder = embedderAt(url, { apiKeyFile: join(dir, 'key') });
  expect(await embedder.embed(['a', 'b'])).toEqual([Float32Array.of(1, 0), Float32Array.of(0, 1)]);
  expect(seen).toEqual(
    Array(2).fill(['/v1/embeddings', 'Bearer secret', { model: 'm', input: ['a', 'b'] }]),
  );
  expect(embedder.status()).toEqual({ name: 'm', state: 'ready', detail: null });
});

test.each([400, 403, 413, 429, 500, 503, 504])(
  'a text that is refused with %i fails alone',
  async (status) => {
    const { url } = await serve((body) =>
      body.includes('long') ? [status, 'too long'] : [200, vectorsFor(body)],
    );
    const embedder = embedderAt(`${url}/v1/embeddings`);
    await expect(embedder.embed(['long'])).rejects.toMatchObject({ code: 'bad-request' });
    expect(await embedder.embed(['short'])).toHaveLength(1);
  },
);

test.each([
  [400, 'no such model', /HTTP 400 "no such model"/],
  [503, {}, /HTTP 503/],
  [200, { data: [] }, /0 embeddings for 1 texts/],
])(
  'an endpoint that always answers %i is unavailable, and the status says why',
  async (status, body, why) => {
    const embedder = embedderAt((await serve(() => [status, body])).url);
    await expect(embedder.embed(['a'])).rejects.toMatchObject({ code: 'unavailable' });
    expect(embedder.status()).toMatchObject({
      state: 'unavailable',
      detail: expect.stringMatching(why),
    });
    expect(embedder.isUsable()).toBe(false);
  },
);

test('a model file with another hash is refused, and a download of it is not kept', async () => {
  const { url, dir } = await serve(() => [200, { not: 'the tokenizer' }]);
  await expect(readModel({ name: defaultModel, dir, hub: url })).rejects.toThrow(
    /expected SHA-256/,
  );
  expect(readdirSync(dir)).toEqual([]);
  const own = { name: defaultModel, dir, hub: null };
  await expect(readModel(own)).rejects.toThrow(/tokenizer.json is missing/);
  writeFileSync(join(dir, 'tokenizer.json'), '{}');
  await expect(readModel(own)).rejects.toThrow(/set index.model too/);
});

test.each([200, 400, 401, 403, 500])(
  'an answer %i that quotes a key is shown without it',
  async (status) => {
    const key = 'sk-0123456789abcdef';
    const { url, dir } = await serve((_, { url: path, headers: { authorization = '' } }) => {
      const login = authorization.startsWith('Basic') ? atob(authorization.slice(6)) : '';
      return [status, `${'x'.repeat(170)} ${login} ${authorization} ${path}`];
    });
    writeFileSync(join(dir, 'key'), key);
    for (const embedder of [
      embedderAt(url, { apiKeyFile: join(dir, 'key') }),
      embedderAt(url.replace('//', `//${key}@`)),
      embedderAt(`${url}?key=${key}`),
    ]) {
      const error = await embedder.embed(['a']).catch(String);
      expect(error).toMatch(status === 200 ? '0 embeddings' : `HTTP ${status}`);
      expect(`${error} ${embedder.status().detail}`).not.toContain('sk-0');
    }
  },
);

/** What a job writes for files with these texts. */
async function rowsFor(url: string, texts: readonly string[]): Promise<unknown[]> {
  const entries = texts.map((body, at) => ({
    key: `$bw/text/c/00000${at}/000000`,
    value: { path: `${body}.txt`, mediaType: 'text/plain', body },
  }));
  const reader = {
    list: async (kind: string) => ({ entries: kind === 'text' ? entries : [], next: null }),
    rows: async () => [],
    query: async () => ({ pins: [], next: null }),
  };
  const written: unknown[] = [];
  const add = async (command: unknown): Promise<void> => void written.push(command);
  await runVectorJob(
    {
      reader: reader as unknown as RowReader,
      packs: { complete: async (page) => page },
      embedder: embedderAt(url),
      writePack: () => expect.fail('the results of this pin are in the log'),
    },
    {
      cid: 'c',
      resumeAfter: null,
      add,
      reach: add,
      flush: async () => undefined,
      commit: add,
      finish: add,
    },
  );
  return written;
}

test('a job embeds every text but the one that is refused, and names its file', async () => {
  const { url } = await serve((body) =>
    body.includes('long') ? [500, 'too large'] : [200, vectorsFor(body)],
  );
  expect(await rowsFor(url, ['long', 'short'])).toMatchObject([
    {
      key: '$bw/failed/c/000000',
      value: { path: 'long.txt', error: expect.stringMatching('500') },
    },
    { key: '$bw/vector/c/000001/000000/000000' },
    { key: '$bw/pin/c' },
  ]);
});

const inputOf = (body: string): string[] => JSON.parse(body).input;

test('a chunk that has more tokens than the model takes is embedded in parts', async () => {
  const { url } = await serve((body) =>
    inputOf(body).some(({ length }) => length > 400) ? [400, 'too long'] : [200, vectorsFor(body)],
  );
  expect(await rowsFor(url, ['word '.repeat(200)])).toMatchObject([
    { key: '$bw/vector/c/000000/000000/000000' },
    { key: '$bw/pin/c' },
  ]);
});

test.each([413, 504, 0])(
  'a batch that gets %i is halved, and later ones stay small',
  async (status) => {
    const refused: number[] = [];
    const { url } = await serve((body) => {
      const { length } = inputOf(body);
      if (length <= 2) return [200, vectorsFor(body)];
      refused.push(length);
      return [status, 'too much'];
    });
    const embedder = embedderAt(url, {}, status === 0 ? 500 : undefined);
    for (const _ of [1, 2]) expect(await embedder.embed([...'abcdefgh'])).toHaveLength(8);
    expect(refused).toEqual([8, 4]);
  },
);

test('an endpoint that never answers is unavailable, and no text is blamed', async () => {
  const embedder = embedderAt((await serve(() => [0, null])).url, {}, 20);
  await expect(embedder.embed(['a', 'b'])).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('no answer within 20 ms'),
  });
});

test('queries and documents get their prefixes', async () => {
  const seen: string[] = [];
  const { url } = await serve((body) => {
    seen.push(...inputOf(body));
    return [200, vectorsFor(body)];
  });
  const embedder = embedderAt(url, { queryPrefix: 'query:', documentPrefix: 'passage: ' });
  await embedder.embed(['a'], 'query');
  await embedder.embed(['b']);
  expect(seen).toEqual(['query: a', 'passage: b']);
});

test('a chunk of Korean for an endpoint has at most 510 letters', async () => {
  const [chunks = []] = await embedderAt('http://127.0.0.1').chunk(['한국어문장'.repeat(500)]);
  expect(chunks.map(({ text }) => text).join('')).toHaveLength(2500);
  for (const { text } of chunks) expect(text.normalize('NFD').length).toBeLessThanOrEqual(510);
});
