/** Credentials in URLs are hidden, whatever stands around them, and nothing else is. */
import { expect, test } from 'vitest';
import { hideCredentials, hideQuoted, hideUrlSecrets, secretsIn } from '#base/secrets.ts';

test.each([
  ['from http://bellwether:t0k-en_1@127.0.0.1:9099/x', 'from http://***@127.0.0.1:9099/x'],
  ['{"source":"https://a:b@c.d/e","n":1}', '{"source":"https://***@c.d/e","n":1}'],
  ['http://:p@h and http://u:@h', 'http://***@h and http://***@h'],
  ['https://t0ken@h/x and https://u:p@ss@h', 'https://***@h/x and https://***@h'],
  ['/ip4/127.0.0.1/tcp/9096/p2p/12D3 mail a@b.c http://h:80/@x', null],
])('%s', (text, wanted) => {
  expect(hideCredentials(text)).toBe(wanted ?? text);
});

test('the query of a URL is hidden on request', () => {
  expect(hideUrlSecrets('why? https://u@h/x?sig=1 failed')).toBe('why? https://***@h/x?*** failed');
});

test.each([
  ['Bearer t"k', 'bad t"k or "t\\"k"', 'bad *** or "***"'],
  [`Basic ${btoa('me:p:w')}`, `me sent p:w as ${btoa('me:p:w')}`, 'me sent *** as ***'],
  [`Basic ${btoa('key:')}`, 'unknown key', 'unknown ***'],
  [null, 'refused', 'refused'],
])('a refusal does not quote the header %s', (authorization, text, wanted) => {
  expect(hideQuoted(text, secretsIn(authorization))).toBe(wanted);
});
