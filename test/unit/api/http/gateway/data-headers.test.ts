import { expect, test } from 'vitest';
import { dataTypeOf, needsSandbox } from '#api/http/gateway/data-headers.ts';

test.each([
  [{ 'content-type': 'image/png' }, 'image/png'],
  [{}, 'binary/octet-stream'],
  [{ 'content-type': 'a\r\nset-cookie: b' }, 'binary/octet-stream'],
])('an object with the headers %j is %s, whatever its key', (headers, type) => {
  expect(dataTypeOf({ headers }, 'page.html')).toBe(type);
});

test('another file has the type of its extension, or none', () => {
  expect(dataTypeOf(null, 'a.png')).toBe('image/png');
  expect(dataTypeOf(null, '3f9c')).toBe('application/octet-stream');
});

test('only a PDF goes without a sandbox', () => {
  const types = ['application/pdf', 'application/pdf, text/html', 'image/svg+xml', undefined];
  expect(types.map(needsSandbox)).toEqual([false, true, true, true]);
});
