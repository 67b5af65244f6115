/** Whom a content host stays linked with while it fetches nothing. */
import { expect, test, vi } from 'vitest';
import { createProviderLinks } from '../../../../src/content/transfer/provider-links.ts';

/** The hosts that one with this address dials, among `others` with a public and a private one each. */
function dialledFrom(address: string, others: number): string[] {
  const dialled: string[] = [];
  const host = {
    peerId: 'self',
    addresses: () => [address],
    connected: () => false,
    isIndirect: () => false,
    dial: async (peerId: string) => void dialled.push(peerId),
  };
  const deps = { host, monoMs: () => 0, random: () => 0, onSettled: () => undefined };
  const links = createProviderLinks(deps);
  const at = (net: string, i: number) => ({
    peerId: `${net}${i}`,
    addresses: [`/ip4/${net}.0.0.${i}/tcp/4102`],
  });
  links.set(Array.from({ length: others }, (_, i) => [at('5', i), at('10', i)]).flat());
  links.keepLinked();
  return dialled;
}

test('among few all stay linked, among many only those that the others can not dial', () => {
  expect(dialledFrom('/ip4/5.9.0.1/tcp/4102', 3)).toHaveLength(6);
  expect(dialledFrom('/ip4/5.9.0.1/tcp/4102', 60)).toEqual([]);
  const many = dialledFrom('/ip4/192.168.1.5/tcp/4102', 60);
  expect(many.length).toBeGreaterThan(0);
  expect(many.filter((peerId) => peerId.startsWith('10'))).toEqual([]);
});

test('a lost link through another member does not wait out the backoff of direct dials', async () => {
  const host = {
    peerId: 'self',
    addresses: () => [],
    isLinked: true,
    connected: () => host.isLinked,
    isIndirect: () => host.isLinked,
    dial: vi.fn(() => Promise.reject(new Error('no answer'))),
  };
  const settled = vi.fn();
  const links = createProviderLinks({ host, monoMs: () => 0, random: () => 0, onSettled: settled });
  links.set([{ peerId: 'hidden', addresses: ['/ip4/10.0.0.2/tcp/4102'] }]);
  links.connectAll();
  await vi.waitFor(() => expect(settled).toHaveBeenCalledTimes(1));
  links.connectAll();
  expect(links.isDialing()).toBe(false);
  host.isLinked = false;
  links.connectAll();
  await vi.waitFor(() => expect(host.dial).toHaveBeenCalledTimes(2));
});
