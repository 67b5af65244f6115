/** A host at the public gateway stands for one thing. */
import { expect, test } from 'vitest';
import type { WantedSettings } from '#files/names/rules.ts';
import { useGateways } from '../../api/http/gateway/public/gateway.ts';

const gatewayOf = useGateways();

async function setUp() {
  const node = gatewayOf();
  const siteOf = async (text: string) => (await node.store({ 'index.html': text })).root;
  const cid = await siteOf('shop');
  await node.publish('shop', cid);
  const set = (name: string, settings: WantedSettings) =>
    node.agent.pinset.names.move(
      node.agent.access.owner,
      { name, settings, gatewayDomain: 'example.org', timeoutMs: 1000 },
      { cid },
    );
  return { ...node, siteOf, cid, set };
}

test('a domain that is taken is refused, and a free subdomain is reserved', async () => {
  const { set, cid } = await setUp();
  for (const labels of ['shop.', `${cid}.ipfs.`, 'k51abc.ipns.', ''])
    await expect(set('other', { domain: `${labels}example.org` }), labels).rejects.toMatchObject({
      code: 'conflict',
    });
  await set('shop', { domain: 'shop.example.org' });
  await set('other', { domain: 'www.example.org' });
  await expect(set('www', { public: true })).rejects.toThrow('domain of the name other');
});

test('a domain that was stored without that check takes over nothing', async () => {
  const { publish, visit, siteOf, cid } = await setUp();
  const other = await siteOf('other');
  const pages = { shop: 'shop', [`${cid}.ipfs`]: 'shop', www: 'other' };
  for (const [labels, page] of Object.entries(pages)) {
    await publish('other', other, { domain: `${labels}.example.org` });
    expect((await visit(`${labels}.example.org/`)).body, labels).toBe(page);
  }
});
