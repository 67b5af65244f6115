/** `/v1/content` and `/ipfs` take a file's media type from the same table. */
import { expect, test } from 'vitest';
import { fileTypeOf, mediaTypeOf } from '../../../../src/http/gateway/file-type.ts';

const unread = (): Promise<Uint8Array> => Promise.reject(new Error('the name should decide'));

test.each([
  ['app.wasm', 'application/wasm'],
  ['lib/app.mjs', 'text/javascript; charset=utf-8'],
  ['font.WOFF2', 'font/woff2'],
  ['data.json', 'application/json'],
  ['notes.md', 'text/markdown; charset=utf-8'],
])('%s is %s at both', async (name, type) => {
  expect(mediaTypeOf(name)).toBe(type);
  expect(await fileTypeOf(name, unread)).toBe(type);
});

test.each([
  ['page.html', 'text/html; charset=utf-8'],
  ['config.yml', 'application/yaml'],
  ['backup.tar', 'application/octet-stream'],
  ['clip.ts', 'application/octet-stream'],
  ['json', 'application/octet-stream'],
  ['site.css/none', 'application/octet-stream'],
  ['x.constructor', 'application/octet-stream'],
])('/v1/content keeps the type of %s', (name, type) => expect(mediaTypeOf(name)).toBe(type));
