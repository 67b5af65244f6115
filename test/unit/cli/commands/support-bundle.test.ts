import { expect, test } from 'vitest';
import { textWithoutSecrets } from '#cli/commands/support-bundle.ts';

test.each([
  [`secret is ${'ab'.repeat(32)}`, 'secret is REMOVED'],
  ['jwt eyJhbGc.eyJBbGxvdyI6.c2ln', 'jwt REMOVED'],
  ['GET http://user:pass@host/x', 'GET http://REMOVED@host/x'],
  ['Authorization: Bearer abcdefgh123', 'Authorization: Bearer REMOVED'],
  ['{"password":"hunter22","name":"master-1"}', '{"password":"REMOVED","name":"master-1"}'],
  ['?api_key=abcdef123&x=1', '?api_key=REMOVED&x=1'],
])('%s', (text, cleaned) => {
  expect(textWithoutSecrets(text)).toBe(cleaned);
});
