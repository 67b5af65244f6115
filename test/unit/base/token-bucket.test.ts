import { expect, test } from 'vitest';
import { refill } from '#base/token-bucket.ts';

test('one token returns after each pause, and a fraction of one before that', () => {
  const bucket = { tokens: 1, countedMs: 1000 };
  refill(bucket, { capacity: 4, intervalMs: 200 }, 1100);
  expect(bucket).toEqual({ tokens: 1.5, countedMs: 1100 });
  refill(bucket, { capacity: 4, intervalMs: 200 }, 1300);
  expect(bucket).toEqual({ tokens: 2.5, countedMs: 1300 });
});

test('the bucket never fills beyond its maximum', () => {
  const bucket = { tokens: 1, countedMs: 0 };
  refill(bucket, { capacity: 4, intervalMs: 200 }, 3_600_000);
  bucket.tokens -= 1;
  refill(bucket, { capacity: 4, intervalMs: 200 }, 3_600_000);
  expect(bucket.tokens).toBe(3);
});

test('a debt is paid back first', () => {
  const bucket = { tokens: -2, countedMs: 0 };
  refill(bucket, { capacity: 4, intervalMs: 100 }, 250);
  expect(bucket.tokens).toBe(0.5);
});

test('a changed pause applies to the time since the last refill', () => {
  const bucket = { tokens: 0, countedMs: 0 };
  refill(bucket, { capacity: 4, intervalMs: 100 }, 100);
  refill(bucket, { capacity: 4, intervalMs: 1000 }, 600);
  expect(bucket.tokens).toBe(1.5);
});
