import { expect, test } from 'vitest';
import { bestGatewayOf } from '#files/publish/address.ts';

const gateway = (name: string, host: string, isUp = true) => ({
  name,
  isUp,
  address: { url: `http://${host}:8080`, domain: null },
});

test('links lead to a gateway that is up, that others can reach, and that every node agrees on', () => {
  const best = [
    gateway('c', '10.0.0.3'),
    gateway('d', '10.0.0.4'),
    gateway('b', '127.0.0.1'),
    gateway('a', '10.0.0.1', false),
  ];
  for (const [at, { address }] of best.entries())
    expect(bestGatewayOf(best.slice(at).reverse())).toBe(address);
  expect(bestGatewayOf([])).toBeNull();
});
