import { expect, test } from 'vitest';
import { isLoopback } from '#base/system/loopback.ts';

test('loopback is localhost, 127.0.0.0/8 and ::1', () => {
  const inside = ['localhost', '127.0.0.1', '127.255.0.9', '::1', '::ffff:127.0.0.1'];
  const outside = ['', '127.example.org', '127.0.0.1.example.org', '128.0.0.1', '10.127.0.1', '::'];
  expect([...inside, ...outside].filter(isLoopback)).toEqual(inside);
});
