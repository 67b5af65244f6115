import type { NetworkInterfaceInfo } from 'node:os';
import { expect, test } from 'vitest';
import { isOwnUrl } from '#cli/client/is-loopback.ts';

const interfaces = {
  eth0: [{ address: '10.0.0.7' }, { address: '2001:db8::7' }] as NetworkInterfaceInfo[],
  gone: undefined,
};

test.each([
  ['http://127.0.0.1:9099', true],
  ['http://127.1:9099', true],
  ['http://[::1]:9099', true],
  ['https://LOCALHOST', true],
  ['http://10.0.0.7:9099', true],
  ['http://[2001:DB8:0::7]:9099', true],
  ['http://10.0.0.8:9099', false],
  ['http://[2001:db8::8]:9099', false],
  ['http://127.0.0.1@10.0.0.8:9099', false],
  ['http://127.0.0.1.example.org', false],
  ['http://master-1:9099', false],
])('%s leads surely to this machine: %s', (url, own) => {
  expect(isOwnUrl(url, interfaces)).toBe(own);
});
