import { expect, test } from 'vitest';
import { refill } from '#base/token-bucket.ts';

test('one token returns after each pause, and a fraction of one before that', () => {
  const allowance = { left: 1, countedMs: 1000 };
  refill(allowance, 4, 200, 1100);
  expect(allowance).toEqual({ left: 1.5, countedMs: 1100 });
  refill(allowance, 4, 200, 1300);
  expect(allowance).toEqual({ left: 2.5, countedMs: 1300 });
});

test('the bucket never fills beyond its maximum', () => {
  const allowance = { left: 1, countedMs: 0 };
  refill(allowance, 4, 200, 3_600_000);
  allowance.left -= 1;
  refill(allowance, 4, 200, 3_600_000);
  expect(allowance.left).toBe(3);
});

test('a debt is paid back first', () => {
  const allowance = { left: -2, countedMs: 0 };
  refill(allowance, 4, 100, 250);
  expect(allowance.left).toBe(0.5);
});

test('a changed pause applies to the time since the last refill', () => {
  const allowance = { left: 0, countedMs: 0 };
  refill(allowance, 4, 100, 100);
  refill(allowance, 4, 1000, 600);
  expect(allowance.left).toBe(1.5);
});
