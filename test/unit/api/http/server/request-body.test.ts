import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { readSmallBody } from '#api/http/server/request-body.ts';

test('the pieces of a small body become one buffer', async () => {
  const request = new PassThrough();
  request.write('one ');
  const body = readSmallBody(request);
  request.end('two');
  expect(`${await body}`).toBe('one two');
});

test('a small body that breaks off is refused, during the read or before it', async () => {
  const request = new PassThrough();
  request.write('one');
  const refusal = expect(readSmallBody(request)).rejects.toThrow('broke off');
  await once(request.destroy(), 'close');
  await refusal;
  await expect(readSmallBody(request)).rejects.toThrow('broke off');
});
