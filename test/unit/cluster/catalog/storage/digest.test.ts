import { expect, test } from 'vitest';
import { createSetDigest, emptyDigest } from '#cluster/catalog/storage/digest.ts';

test('the digest of given rows never changes: replicas of different versions compare theirs', () => {
  const digest = createSetDigest();
  const first = digest.hashOf('pins', ['cid', 1, null]);
  const second = digest.hashOf('pins', ['é', 2.5, new Uint8Array([0, 128, 255])]);
  const third = digest.hashOf('members', ['peer', 0, null]);
  for (const row of [first, second, third]) digest.add(row);
  expect(digest.text()).toBe('186198c73e058552472ccbd25e4604a9eae290f4c8a6110c173e835655731110');
  digest.remove(first);
  digest.remove(third);
  expect(digest.text()).toBe('5556381d4b820f5ef570b0c3fce02b51be5be51f09ab8b356bc7a5a7cfe3dd6c');
  digest.remove(second);
  expect(digest.text()).toBe(emptyDigest);
});
