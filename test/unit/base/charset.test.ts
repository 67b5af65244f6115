import { expect, test } from 'vitest';
import { decodeText } from '#base/charset.ts';

const utf16 = (words: string): Buffer => Buffer.from(words, 'utf16le');
const latin1 = (words: string): Buffer => Buffer.from(words, 'latin1');
const meta = (charset: string): string => `<meta charset="${charset}">`;

test.each([
  ['UTF-8', Buffer.from('Köln'), 'text/plain', 'Köln'],
  ['UTF-16LE with a mark', utf16('\ufeff日本語'), 'text/plain', '日本語'],
  ['UTF-16BE with a mark', utf16('\ufeff日本語').swap16(), 'text/plain', '日本語'],
  ['a page with its charset', latin1(`${meta('koi8-r')}\xc4\xc1`), 'text/html', 'да'],
  ['XML with its charset', latin1('<?xml encoding="Shift_JIS"?>\x93\xfa'), 'text/xml', '日'],
  ['a mark before a declaration', Buffer.from(`\ufeff${meta('koi8-r')}ö`), 'text/html', 'ö'],
  ['a page with an unknown charset', Buffer.from(`${meta('none')}ö`), 'text/html', 'ö'],
  ['a text that quotes a page', Buffer.from(`${meta('koi8-r')}ö`), 'text/markdown', 'ö'],
  ['Latin-1 without a declaration', latin1('Köln'), 'text/plain', 'K\ufffdln'],
])('%s', (_, bytes, type, end) => {
  expect(decodeText(bytes, type).replace(/^<.*>/, '')).toBe(end);
});
