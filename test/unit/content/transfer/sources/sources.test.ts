/** Blocks from gateways, when no member has them. */
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { BlockExchange } from '#content/transfer/block-exchange.ts';
import { hopTo } from '#content/transfer/sources/gateway-request.ts';
import { createGatewaySource } from '#content/transfer/sources/gateway-source.ts';
import { createQuickLimit } from '#content/transfer/sources/search-limits.ts';
import { createSources } from '#content/transfer/sources/sources.ts';
import type { BlockRequests } from '#content/transfer/transport.ts';
import { serve } from '../../../../http-server.ts';

const cidOf = async (text: string) => CID.createV1(0x55, await sha256.digest(Buffer.from(text)));
const none = () => Promise.reject(new AgentError('unavailable', 'no provider has it'));
const members = { lookup: none, fetch: none } as unknown as BlockExchange;
const requests = { peers: () => [] } as unknown as BlockRequests;
const { signal } = new AbortController();
const how = { bytesHint: null, isRead: false, signal };

async function withGateways(...answers: Parameters<typeof serve>[0][]) {
  const gateways = await Promise.all(answers.map(serve));
  const urls = gateways.map(({ url }) => url);
  const sources = createSources({ kubo: null, isStore: false, old: null }, urls);
  onTestFinished(async () => {
    await sources.close();
    await Promise.all(gateways.map((gateway) => gateway.close()));
  });
  return { ...(await sources.open(members, requests)), urls };
}

test('a pin gets its block from the honest gateway, and a read asks none', async () => {
  const cid = await cidOf('hello');
  const asked: string[] = [];
  const { forPins, forReads } = await withGateways(
    (_request, response) => response.end('lie'),
    ({ url, headers }, response) => {
      asked.push(`${url} ${headers.accept}`);
      response.end('hello');
    },
  );
  await expect(forReads.lookup(cid, signal)).rejects.toMatchObject({ code: 'unavailable' });
  expect(asked).toEqual([]);
  const session = await forPins.lookup(cid, signal);
  expect(await forPins.fetch(session, cid, how)).toEqual(Buffer.from('hello'));
  expect(asked[0]).toBe(`/ipfs/${cid}?format=raw application/vnd.ipld.raw`);
});

test('the error says what each gateway did', async () => {
  const { forPins, urls } = await withGateways(
    (_request, response) => response.end('lie'),
    (_request, response) => response.writeHead(404).end(),
    (_request, response) => response.write('hel', () => response.destroy()),
    (_request, response) => response.end(Buffer.alloc(5_000_000)),
    (_request, response) => response.writeHead(302, { location: '/elsewhere' }).end(),
  );
  const error = await forPins.lookup(await cidOf('hello'), signal).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'unavailable' });
  for (const text of [
    'no provider has it; ',
    `the gateway ${urls[0]} sent a block that does not match its hash`,
    `not in the gateway ${urls[1]}`,
    'other side closed',
    'more than 4194304 bytes',
    'HTTP 302 after 3 redirects',
  ])
    expect(error.message).toContain(text);
});

test('a silent gateway holds up 32 searches, and the others end at once', async () => {
  const { forPins } = await withGateways(() => undefined);
  const stop = new AbortController();
  const ended: string[] = [];
  const cids = await Promise.all(Array.from({ length: 40 }, (_, i) => cidOf(`dead ${i}`)));
  const all = cids.map((cid) =>
    forPins.lookup(cid, stop.signal).catch((thrown: Error) => ended.push(thrown.message)),
  );
  await expect.poll(() => ended).toHaveLength(8);
  expect(ended[0]).toContain('not asked yet');
  stop.abort();
  await Promise.all(all);
});

test('quick searches queue while they find something, but not behind dead CIDs', async () => {
  const outcomes = async (found: string | null) => {
    const limit = createQuickLimit();
    const searches = Array.from({ length: 500 }, () => limit('key', async () => found, signal));
    return (await Promise.allSettled(searches)).filter(({ status }) => status === 'fulfilled');
  };
  expect(await outcomes('block')).toHaveLength(500);
  expect((await outcomes(null)).length).toBeLessThan(150);
});

test("kubo's redirect from localhost to a subdomain is followed", async () => {
  const cid = await cidOf('hello');
  const { url, close } = await serve(({ headers: { host = '' } }, response) => {
    const location = `http://${cid}.ipfs.${host}/?format=raw`;
    if (host.startsWith('localhost')) response.writeHead(301, { location }).end();
    else response.end(host.startsWith(`${cid}.ipfs.localhost:`) ? 'hello' : 'wrong host');
  });
  const source = createGatewaySource(url.replace('127.0.0.1', 'localhost'));
  onTestFinished(async () => void (await Promise.all([source.close(), close()])));
  expect(await source.get(cid, signal)).toEqual(Buffer.from('hello'));
});

test.each([
  ['http://gateway.example/other', true],
  ['http://cid.ipfs.gateway.example/', true],
  ['https://cdn.example/', true],
  ['http://gateway.example:5001/', false],
  ['http://other.example/', false],
  ['https://192.0.2.1/', false],
  ['https://[2001:db8::1]/', false],
  ['https://a.localhost/', false],
  ['file:///block', false],
])('a redirect to %s is followed: %s', (target, isFollowed) => {
  expect(hopTo(new URL('http://gateway.example'), new URL(target)) !== null).toBe(isFollowed);
});
