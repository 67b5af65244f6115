/** When a holder renews. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { lockTtlMsMax, lockTtlMsMin } from '#base/wire/fleet/lock.ts';
import { renewalPauseMs, timetableOf } from '#fleet/locks/rules/timetable.ts';

test('whatever the wall clock says, a renewal comes in the second half of its period', async () => {
  const ttls = fc.integer({ min: lockTtlMsMin, max: lockTtlMsMax });
  await fc.assert(
    fc.property(ttls, fc.nat(120_000), fc.maxSafeNat(), (ttlMs, passedMs, wallMs) => {
      const { renewMs } = timetableOf(ttlMs);
      const atMs = passedMs + renewalPauseMs(ttlMs, passedMs, wallMs);
      expect(atMs).toBeGreaterThan(renewMs / 2 - 0.001);
      expect(atMs).toBeLessThan(Math.max(renewMs, passedMs) + 0.001);
    }),
  );
});

test.each([0, 1, 900, 2000, 3500, 3950])(
  'a holder that began at %i ms renews with the others from its second renewal on',
  (beganMs) => {
    const answerMs = 10;
    const nextAfter = (sentMs: number): number =>
      sentMs + answerMs + renewalPauseMs(14_000, answerMs, sentMs + answerMs);
    const secondMs = nextAfter(nextAfter(beganMs));
    expect([secondMs % 4000, nextAfter(secondMs) - secondMs]).toEqual([0, 4000]);
  },
);
