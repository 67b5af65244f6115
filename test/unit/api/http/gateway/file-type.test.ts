/** `/v1/content` and `/ipfs` take a file's media type from the same table. */

import { expect, test } from 'vitest';
import { fileTypeOf, mediaTypeOf } from '#api/http/gateway/file-type.ts';
import { headBytes } from '#base/system/media-type.ts';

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

const long = JSON.stringify(Array.from({ length: 900 }, (_, n) => ({ n, 'a "b"': [true, null] })));
test.each([
  ['app.cjs', 'console.log(1)', 'text/javascript'],
  ['page.php', '<!DOCTYPE html><html>', 'text/html'],
  ['page.aspx', '<html><p>Grüße', 'text/html'],
  ['source.php', '<?php echo 1;', 'text/plain'],
  ['comment', '<!-- a -- b -->\n<!-- <svg> -->\n<!DOCTYPE html><html>', 'text/html'],
  ['picture', '<!-- made by hand --><svg xmlns="x">', 'image/svg+xml'],
  ['notes', '<!-- a comment -->\n# Title', 'text/plain'],
  ['', '{ "a": [1, 2] }\n', 'application/json'],
  ['long', long, 'application/json'],
  ['lines', '{"a":1}\n'.repeat(1000), 'text/plain'],
  ['ini', '[section]\na=1\n'.repeat(1000), 'text/plain'],
  ['link', '[a](b)', 'text/plain'],
])('the gateway finds the type of %j', async (name, text, type) => {
  const head = Buffer.from(text, 'latin1').subarray(0, headBytes);
  expect((await fileTypeOf(name, async () => head)).split(';')[0]).toBe(type);
});
