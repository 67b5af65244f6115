import { expect, test } from 'vitest';
import { freeBuffer } from '#base/system/free-buffer.ts';

test.each([0, 4])('a buffer of its own is detached through a view from byte %i', (start) => {
  const bytes = Buffer.allocUnsafe(Buffer.poolSize);
  freeBuffer(bytes.subarray(start));
  expect(bytes.length).toBe(0);
});

test.each([0, 1, Buffer.poolSize / 2 - 1])('%i bytes leave the shared pool alone', (length) => {
  const neighbour = Buffer.from('kept');
  freeBuffer(Buffer.allocUnsafe(length));
  expect(neighbour.toString()).toBe('kept');
});
