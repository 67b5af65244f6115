/** Which request goes where after which failure, and what the caller is told in the end. */
import type { RequestListener } from 'node:http';
import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { ClientError } from '#api/client/index.ts';
import {
  agent,
  answer,
  clientOf,
  deadUrl,
  eager,
  hangUp,
  never,
  refuse,
  short,
} from './servers.ts';

const entry = { type: 'embeddings', key: 'k', body: { n: 1 } } as const;
const written = answer({ version: 7 });
const notReady = answer({ ready: false }, 503);

describe('a write with an idempotency key', () => {
  test.each<[string, RequestListener]>([
    ['a broken connection', hangUp],
    ['an unknown outcome', refuse('outcome-unknown', 504)],
    ['no quorum', refuse('no-quorum', 503)],
    ['a leecher', refuse('forbidden', 403)],
    ['a token that one node refuses', refuse('unauthorized', 401)],
    ["a proxy's error", answer('Bad Gateway', 502)],
  ])('goes on after %s, under the same key, and the client stays there', async (_, failure) => {
    const [first, second] = [await agent([failure]), await agent([written])];
    const client = clientOf([await deadUrl(), first.url, second.url]);
    expect(await client.putIndexEntry(entry)).toEqual({ version: 7 });
    expect(second.seen).toEqual(first.seen);
    expect(second.seen).toMatchObject([{ key: expect.any(String), body: '{"n":1}' }]);
    await client.putIndexEntry(entry);
    expect([client.url, first.seen.length]).toEqual([second.url, 1]);
    expect(second.seen[1]?.key).not.toBe(second.seen[0]?.key);
  });

  test('leaves an agent that hangs', async () => {
    const [first, second] = [await agent([never], never), await agent([written])];
    const client = clientOf([first.url, second.url], { liveness: short });
    expect(await client.putIndexEntry(entry)).toEqual({ version: 7 });
  });

  test('leaves an agent that is cut off, when another one is ready', async () => {
    const [first, second] = [await agent([never], notReady), await agent([written])];
    const client = clientOf([first.url, second.url], { liveness: eager });
    expect(await client.putIndexEntry(entry)).toEqual({ version: 7 });
  });

  test("waits out an election, under the caller's key", async () => {
    const { url, seen } = await agent([refuse('not-leader', 503), written]);
    await clientOf(url).putIndexEntry(entry, { idempotencyKey: 'mine' });
    expect(seen.map(({ key }) => key)).toEqual(['mine', 'mine']);
  });

  test.each([
    ['no-quorum', 503, 'outcome-unknown'],
    ['unauthorized', 401, 'outcome-unknown'],
    ['bad-request', 400, 'outcome-unknown'],
    ['conflict', 409, 'conflict'],
  ])('after a broken attempt, %s (%i) ends as %s', async (refusal, status, code) => {
    const [first, second] = [await agent([hangUp]), await agent([refuse(refusal, status)])];
    const client = clientOf([first.url, second.url], { retryMs: 0 });
    const failure = await client.putIndexEntry(entry).catch((thrown: unknown) => thrown);
    const idempotencyKey = code === 'conflict' ? null : first.seen[0]?.key;
    expect(failure).toBeInstanceOf(ClientError);
    expect(failure).toMatchObject({ code, idempotencyKey });
  });

  test('that no agent took is not called unknown, and names every address', async () => {
    const [dead, { url }] = [await deadUrl(), await agent([refuse('no-quorum', 503)])];
    await expect(clientOf([url, dead]).putIndexEntry(entry, { retryMs: 0 })).rejects.toMatchObject({
      code: 'no-quorum',
      status: 503,
      message: `${url}: it is no-quorum\nno agent answers at ${dead} (ECONNREFUSED)`,
    });
  });
});

describe('a write without a key', () => {
  test('is not sent again once it may have arrived', async () => {
    const [first, second] = [await agent([hangUp]), await agent([written])];
    await expect(clientOf([first.url, second.url]).resumeCluster()).rejects.toMatchObject({
      code: 'outcome-unknown',
      idempotencyKey: null,
    });
    expect([first.seen.length, second.seen.length]).toEqual([1, 0]);
  });

  test('passes agents that did nothing, and is not given to one that is cut off', async () => {
    const [cutOff, leecher] = [
      await agent([never], notReady),
      await agent([refuse('forbidden', 403)]),
    ];
    const urls = [await deadUrl(), cutOff.url, leecher.url, (await agent([written])).url];
    expect(await clientOf(urls, { liveness: eager }).resumeCluster()).toEqual({ version: 7 });
    expect(cutOff.seen).toEqual([]);
  });

  test('is not given to an agent that hangs', async () => {
    const [first, second] = [await agent([never], never), await agent([written])];
    await clientOf([first.url, second.url], { liveness: short }).resumeCluster();
    expect(first.seen).toEqual([]);
  });

  test('refuses a key, which would promise too much', async () => {
    const client = clientOf(await deadUrl());
    await expect(client.resumeCluster({}, { idempotencyKey: 'k' })).rejects.toThrow('not honour');
  });

  test('that acts on one node needs its address', async () => {
    const [first, second] = [await agent([written]), await agent([written])];
    const client = clientOf([first.url, second.url]);
    await expect(client.leaveCluster()).rejects.toThrow('client.at(url)');
    await client.at(`${second.url}/`).leaveCluster();
    expect([first.seen.length, second.seen.length]).toEqual([0, 1]);
    expect(() => client.at('http://127.0.0.1:1')).toThrow("none of this client's addresses");
  });
});

describe('an upload', () => {
  const role = (name: string) => answer({ node: { role: name } });
  const open = () => Readable.from(['a ', 'file']);

  test('from a stream is kept from a leecher, and is never sent twice', async () => {
    const [leecher, first] = [
      await agent([role('leecher')]),
      await agent([role('master'), hangUp]),
    ];
    const second = await agent([written]);
    const client = clientOf([await deadUrl(), leecher.url, first.url, second.url]);
    await expect(client.addContent({ name: 'a', body: open() })).rejects.toMatchObject({
      code: 'outcome-unknown',
    });
    expect(leecher.seen.map(({ url }) => url)).toEqual(['/status']);
    expect([first.seen[1]?.body, second.seen]).toEqual(['a file', []]);
  });

  test('from a function is opened again', async () => {
    const [first, second] = [await agent([hangUp]), await agent([written])];
    await clientOf([first.url, second.url]).addContent({ name: 'a', body: open });
    expect(second.seen).toEqual([{ ...first.seen[0], body: 'a file' }]);
  });
});

describe('the end of a call', () => {
  test('addresses that have never worked fail at once', async () => {
    const client = clientOf([await deadUrl(), await deadUrl()], { retryMs: Infinity });
    await expect(client.getStatus()).rejects.toMatchObject({
      reason: 'unreachable',
      status: null,
      failures: [{ reason: 'unreachable' }, { reason: 'unreachable' }],
    });
  });

  test('a refusal that every agent would give is not taken further', async () => {
    const [first, second] = [await agent([refuse('not-found', 404)]), await agent([written])];
    await expect(clientOf([first.url, second.url]).getPin({ cid: 'x' })).rejects.toMatchObject({
      code: 'not-found',
      status: 404,
    });
    expect(second.seen).toEqual([]);
  });

  test('an abort leaves a write unknown only if it was sent', async () => {
    const abort = new AbortController();
    const { url, seen } = await agent([() => abort.abort()]);
    const put = () => clientOf(url).putIndexEntry(entry, { signal: abort.signal });
    await expect(put()).rejects.toMatchObject({ code: 'outcome-unknown', reason: 'aborted' });
    await expect(put()).rejects.toMatchObject({ code: 'stopped', reason: 'aborted' });
    expect(seen).toHaveLength(1);
  });

  test('a timeout ends the retries, and so does close', async () => {
    const { url } = await agent([refuse('not-leader', 503)]);
    const client = clientOf(url, { retryMs: Infinity });
    await expect(client.getPause({}, { timeoutMs: 20 })).rejects.toMatchObject({ code: 'timeout' });
    const pending = expect(client.getPause()).rejects.toThrow('the client is closed');
    await client.close();
    await pending;
  });
});
