/** How many downloads a node takes, on a real server whose responses never end. */
import { once } from 'node:events';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { createReaders, type ReadBudget, type Reader } from '#api/http/server/readers.ts';
import type { Exchange } from '#api/http/server/route.ts';
import { writeTar } from '#content/ipld/tar-folder.ts';

const large = 2 ** 30;
/** Six large downloads fit. */
const tight = { readersMax: 100, bytesMax: Infinity, largeBytesMax: 10 * 2 ** 20 };

async function serve(budget?: ReadBudget) {
  const clock = { nowMs: 0 };
  const admit = createReaders(() => clock.nowMs, budget);
  const admitted: { reader: Reader; response: ServerResponse }[] = [];
  const server = createServer((request, response) => {
    try {
      const exchange = { request: { raw: request, method: 'GET' }, reply: { raw: response } };
      const reader = admit(exchange as Exchange);
      reader.reserve(Number(request.url?.slice(1)));
      admitted.push({ reader, response });
      response.flushHeaders();
    } catch {
      response.writeHead(503).end();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const download = (bytes: number): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      get(`http://127.0.0.1:${port}/${bytes}`, { agent: false }, resolve).on('error', reject);
    });
  async function countAdmitted(count: number, bytes: number): Promise<number> {
    const answers = await Promise.all(Array.from({ length: count }, () => download(bytes)));
    return answers.filter(({ statusCode }) => statusCode === 200).length;
  }
  return { admit, clock, admitted, download, countAdmitted };
}

test('large downloads leave room for small ones, and both are limited', async () => {
  const { countAdmitted } = await serve();
  expect(await countAdmitted(220, 20e6)).toBe(215);
  expect(await countAdmitted(300, 1000)).toBe(512 - 215);
});

test.each([
  ['usual blocks', (reader: Reader) => reader.reserveBlock(2 ** 20), 5],
  ['larger blocks', (reader: Reader) => [4, 4, 2].map((n) => reader.reserveBlock(n * 2 ** 20)), 3],
  ['a pipe', (reader: Reader) => reader.reservePipe(), 2],
])('a download is charged for %s', async (_what, reserve, others) => {
  const { admitted, countAdmitted } = await serve(tight);
  await countAdmitted(1, large);
  for (const { reader } of admitted) reserve(reader);
  expect(await countAdmitted(6, large)).toBe(others);
});

test('a client that leaves cancels its read and frees its place', async () => {
  const { admitted, download, countAdmitted } = await serve(tight);
  const first = await download(large);
  await countAdmitted(5, large);
  first.destroy();
  await expect.poll(() => admitted[0]?.reader.signal.aborted).toBe(true);
  expect(await countAdmitted(2, large)).toBe(1);
});

test('a download that has stalled gives way to a new one', async () => {
  const { clock, admitted, countAdmitted } = await serve(tight);
  await countAdmitted(6, large);
  admitted[5]?.response.write(Buffer.alloc(32 * 1024 * 1024));
  expect(await countAdmitted(1, large)).toBe(0);
  clock.nowMs += 30_000;
  expect(await countAdmitted(2, large)).toBe(1);
  expect(admitted.flatMap(({ response }, at) => (response.destroyed ? at : []))).toEqual([5]);
});

test('of three large listings that grow together, two are refused early', async () => {
  const { admitted, countAdmitted } = await serve();
  await countAdmitted(3, 0);
  const reached = new Map(admitted.map(({ reader }) => [reader, 0]));
  const growing = new Set(reached.keys());
  for (let entries = 2000; entries <= 1_000_000; entries += 2000)
    for (const reader of growing) {
      try {
        reader.reserveListing(entries);
        reached.set(reader, entries);
      } catch (thrown) {
        expect(thrown).toMatchObject({ code: 'overloaded' });
        growing.delete(reader);
      }
    }
  expect([...reached.values()].sort((a, b) => a - b)).toEqual([76_000, 114_000, 1_000_000]);
});

test.each([
  ['bytes', tight],
  ['readers', { readersMax: 6, largeBytesMax: Infinity }],
])('clients get equal shares of the %s', async (_limit, limits) => {
  let client = 'a';
  const budget = { ...limits, bytesMax: Infinity, clientOf: () => client };
  const { admitted, countAdmitted } = await serve(budget);
  const counts: number[] = [];
  for (client of ['a', 'b', 'c', 'a', 'b']) counts.push(await countAdmitted(8, large));
  expect(counts).toEqual([6, 3, 2, 0, 0]);
  expect(admitted.filter(({ reader }) => !reader.signal.aborted)).toHaveLength(6);
});

test("visitors get what the API's readers leave, and never end one of those", async () => {
  const budget = { ...tight, bytesMax: 11 * 2 ** 20 };
  const api = await serve(budget);
  const yieldsTo = { readers: api.admit, bytesMin: 2 * 2 ** 20 };
  const visitors = await serve({ ...budget, yieldsTo });
  const running = ({ admitted }: typeof api) => admitted.filter((one) => !one.response.destroyed);
  expect(await api.countAdmitted(2, large)).toBe(2);
  expect(await visitors.countAdmitted(8, large)).toBe(4);
  expect(await api.countAdmitted(1, 1000)).toBe(1);
  expect(running(visitors)).toHaveLength(4);
  expect(await api.countAdmitted(8, large)).toBe(4);
  expect(running(visitors)).toHaveLength(1);
  expect(await visitors.countAdmitted(1, large)).toBe(0);
  expect(await visitors.countAdmitted(2, 500_000)).toBe(2);
  expect(running(api)).toHaveLength(7);
});

test('a download waits for room, but not in one of the last places', async () => {
  const { admitted, countAdmitted } = await serve({ ...tight, readersMax: 10 });
  await countAdmitted(6, large);
  await countAdmitted(3, 0);
  const waiting = admitted[8]?.reader.reserveSoon(large);
  await countAdmitted(1, 0);
  const refused = admitted[9]?.reader.reserveSoon(large);
  for (const { response } of admitted.slice(0, 2)) response.destroy();
  await expect(refused).rejects.toMatchObject({ code: 'overloaded' });
  await expect(waiting).resolves.toBeUndefined();
});

test('an archive of folders is not built ahead of its reader', async () => {
  let taken = 0;
  function* folders() {
    for (; taken < 100_000; taken++)
      yield { path: `${taken}`, type: 'directory', bytes: 0 } as const;
  }
  const archive = writeTar(folders(), () => Readable.from([]));
  await expect.poll(() => archive.readableLength).toBeGreaterThan(0);
  expect(taken).toBeLessThan(100_000);
  archive.destroy();
});
