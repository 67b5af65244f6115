import { expect, test } from 'vitest';
import { createDiskQuota } from '#content/stores/disk-quota.ts';

test('a full disk has no fewer than 0 bytes free', () => {
  const taken = () => ({ bytes: 0, writingBytes: 500 });
  const limits = { reserveBytes: () => 0, storeBytesMax: null };
  const quota = createDiskQuota({ monoMs: () => 0, diskFree: () => 100, taken }, limits);
  expect(() => quota.ensure(10)).toThrow('10 bytes do not fit: 0 bytes free');
});
