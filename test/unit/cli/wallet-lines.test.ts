import { expect, test } from 'vitest';
import { walletLines } from '#cli/wallet-lines.ts';

const two = [
  { address: 'f01', balance: '2.5 FIL', default: false },
  { address: 'f02', balance: 'unavailable', default: true },
];

test.for([
  [JSON.stringify(two), ['f01: 2.5 FIL', 'f02: unavailable (default)']],
  ['[]', ['none']],
  [null, [expect.stringContaining('unavailable')]],
  ['[{', [expect.stringContaining('unavailable')]],
  [undefined, []],
] as const)('the wallets %s', ([wallets, lines]) => {
  expect(walletLines({ type: 'lotus', finding: { facts: { wallets } } as never })).toEqual(lines);
});
