/** The charset of a previewed file, and whether it is text at all. */
import { expect, test } from 'vitest';
import { charsetOf, isText } from '../../web/src/parts/charset.ts';

const text = 'Grüße aus Köln';
const utf16 = (words: string): Buffer => Buffer.from(words, 'utf16le');
const latin1 = (words: string): Buffer => Buffer.from(words, 'latin1');

test.each([
  ['UTF-8', Buffer.from(text), 'utf-8'],
  ['Latin-1 whose only accent is its last byte', latin1('Café'), null],
  ['UTF-8 with a damaged byte', Buffer.concat([latin1('\xff'), Buffer.from(text)]), 'utf-8'],
  ['UTF-16LE with a mark', utf16('\ufeff日本語'), 'utf-16le'],
  ['UTF-16BE with a mark', utf16('\ufeff日本語').swap16(), 'utf-16be'],
  ['UTF-16LE without one', utf16(text), 'utf-16le'],
  ['UTF-16BE without one', utf16(text).swap16(), 'utf-16be'],
  ['Latin-1', latin1(text), null],
  ['a page that names its charset', latin1(`<meta charset="koi8-r">${text}`), 'koi8-r'],
  ['a page that names an unknown one', latin1(`<meta charset="none">${text}`), null],
])('%s is text', (_, bytes, charset) => {
  expect([charsetOf(bytes), isText(bytes)]).toEqual([charset, true]);
});

test('UTF-8 may be cut inside a character', () => {
  expect(charsetOf(Buffer.from('Grü').subarray(0, 3), true)).toBe('utf-8');
});

test('a coloured log is text, and an archive is not', () => {
  expect(isText(latin1('\x1b[31mfailed\x1b[0m\r\n'))).toBe(true);
  expect(isText(latin1('PK\x03\x04\x14\0\0\0\x08\0'))).toBe(false);
  expect(isText(Buffer.alloc(4096))).toBe(false);
});
