/** Which pins may be looked up on the IPFS network. */
import { expect, test } from 'vitest';
import { pinsFetchPermit } from '#cluster/catalog/pins/fetch-permit.ts';
import { sizePut, sizesUnused } from '#cluster/catalog/pins/pin-sizes.ts';
import { useNodes } from '../../../files/names/cluster.ts';

const nodeOf = useNodes();

function setUp() {
  const node = nodeOf();
  const cidOf = async (text: string) => (await node.store({ a: text })).root;
  const originsOf = (cid: string) => pinsFetchPermit(node.bench.db, { cid })?.origins ?? null;
  return { ...node, cidOf, originsOf };
}

test('a pin by CID is looked up until the cluster has had its content', async () => {
  const { agent, call, cidOf, originsOf } = setUp();
  const cid = await cidOf('one');
  expect(originsOf(cid)).toBeNull();
  await call('PUT', `/v1/pins/${cid}`, {});
  expect(originsOf(cid)).toEqual([]);
  await agent.propose(sizePut(cid, 1), { idempotency: null, timeoutMs: 1000 });
  expect(originsOf(cid)).toBeNull();
});

test('a pinning request gives its origins to its own CID only', async () => {
  const { call, cidOf, originsOf } = setUp();
  const [cid, other] = [await cidOf('one'), await cidOf('two')];
  await call('POST', '/pinning/pins', { cid, origins: ['/one'] });
  await call('POST', '/pinning/pins', { cid: other, name: cid, origins: ['/two'] });
  expect([originsOf(cid), originsOf(other)]).toEqual([['/one'], ['/two']]);
});

test('of a name only the current version is looked up, and only with listings', async () => {
  const { call, set, cidOf, originsOf } = setUp();
  const [earlier, current] = [await cidOf('one'), await cidOf('two')];
  await set('site', earlier);
  await set('site', current);
  expect([originsOf(earlier), originsOf(current)]).toEqual([null, []]);
  await call('PUT', '/v1/names/site', { cid: current, listing: false });
  expect(originsOf(current)).toBeNull();
});

test('the pin of a share is not looked up', async () => {
  const { call, store, pinOf, originsOf } = setUp();
  const { root, cids } = await store({ 'in/a': 'one' });
  const inner = cids.in ?? '';
  await call('PUT', `/v1/pins/${root}`, {});
  await call('POST', '/v1/shares', { path: `${root}/in`, ttlSeconds: 60 });
  expect([pinOf(inner)?.bytes, originsOf(inner)]).toEqual([null, null]);
});

type Api = (call: ReturnType<typeof setUp>['call'], root: string) => Promise<{ status: number }>;
const apis: Record<string, Api> = {
  'a pin of a path in a name': (call) => call('PUT', '/v1/pins/@private%2Fin', {}),
  'a pin of a path in a CID': (call, root) => call('PUT', `/v1/pins/${root}%2Fin`, {}),
  'a list of pins': (call) => call('POST', '/v1/pins/batch', { pin: [{ cid: '@private/in' }] }),
  'a name': (call) => call('PUT', '/v1/names/other', { cid: '@private/in' }),
  'a pinning request': (call) => call('POST', '/pinning/pins', { cid: '@private/in' }),
};

test.each(Object.entries(apis))('the inner CID of %s is not looked up', async (_, api) => {
  for (const isShared of [false, true]) {
    const { call, set, store, pinOf, originsOf } = setUp();
    const { root, cids } = await store({ 'in/a': 'one' });
    const inner = cids.in ?? '';
    await set('private', root);
    if (isShared) await call('POST', '/v1/shares', { path: `${root}/in`, ttlSeconds: 60 });
    expect((await api(call, root)).status).toBeLessThan(300);
    expect([pinOf(inner)?.bytes, originsOf(inner)]).toEqual([null, null]);
  }
});

test('the mark of an inner CID outlasts a change of the pin, and goes with the pin', async () => {
  const { bench, call, store, originsOf } = setUp();
  const { root, cids } = await store({ 'in/a': 'one' });
  const unused = () => sizesUnused(bench.db, { after: null, limit: 10 }).keys;
  await call('PUT', `/v1/pins/${root}%2Fin`, {});
  await call('PUT', `/v1/pins/${cids.in}`, { labels: { a: 'b' } });
  expect([originsOf(cids.in ?? ''), unused()]).toEqual([null, []]);
  await call('DELETE', `/v1/pins/${cids.in}`);
  expect(unused()).toEqual([`$bw/size/${cids.in}/`]);
});

test('a change by @NAME does not end the search for a CID that was asked for', async () => {
  const { call, set, cidOf, originsOf } = setUp();
  const cid = await cidOf('one');
  await set('wiki', cid);
  expect((await call('PUT', '/v1/pins/@wiki', { min: 1 })).status).toBe(200);
  expect(originsOf(cid)).toEqual([]);
});
