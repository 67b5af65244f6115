/** Which URLs of other members the status page passes on. */
import { expect, test } from 'vitest';
import { urlSeenFrom } from '#fleet/status/member-url.ts';

const at = (url: string, host: string) => ({
  statusUrl: `http://${url}`,
  addresses: ['/ip4/127.0.0.1/tcp/4101', `/ip4/${host}/tcp/4101`],
});
const own = at('127.0.0.1:9099', '10.0.0.1');

test.each([
  ['the default of another machine', own, at('127.0.0.1:9099', '10.0.0.2'), false],
  ['another port of another machine', own, at('127.0.0.1:9100', '10.0.0.2'), false],
  ['an open port', own, at('10.0.0.2:9099', '10.0.0.2'), true],
  ['a second agent on this machine', own, at('127.0.0.1:9100', '10.0.0.1'), true],
  ['the same, for a remote reader', at('10.0.0.1:9099', '10.0.0.1'), own, false],
])('%s', (_, reader, other, isKept) =>
  expect(urlSeenFrom(reader, other)).toBe(isKept ? other.statusUrl : null),
);
