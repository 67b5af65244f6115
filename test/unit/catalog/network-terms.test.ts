/** Which pins may be looked up on the IPFS network. */
import { expect, test } from 'vitest';
import { pinsNetworkTerms } from '../../../src/catalog/network-terms.ts';
import { sizePut } from '../../../src/catalog/pin-sizes.ts';
import { useNodes } from '../pinset/names/cluster.ts';

const nodeOf = useNodes();

function setUp() {
  const node = nodeOf();
  const cidOf = async (text: string) => (await node.store({ a: text })).root;
  const originsOf = (cid: string) => pinsNetworkTerms(node.bench.db, { cid })?.origins ?? null;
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
