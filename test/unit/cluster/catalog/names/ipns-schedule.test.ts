/** The IPNS state with which a cluster goes on after it has lost its last entries. */
import { expect, test } from 'vitest';
import type { CidText } from '#base/brand.ts';
import { afterLoss, lifetimeMs } from '#cluster/catalog/names/ipns-schedule.ts';
import type { Ipns } from '#cluster/catalog/names/names.ts';

const dayMs = 86_400_000;
const savedMs = 1000 * dayMs;

const saved = (sequence: number): Ipns => ({
  id: 'k51',
  sealedKey: '',
  sequence,
  record: { cid: 'bafy' as CidText, expiresAtMs: savedMs + lifetimeMs, base64: '' },
});

test.each([
  { clocks: 'right', sequence: savedMs, lost: savedMs + dayMs, nowMs: savedMs + 2 * dayMs },
  { clocks: 'once ahead', sequence: 2 * savedMs, lost: 2 * savedMs + 5000, nowMs: savedMs + dayMs },
  { clocks: 'now behind', sequence: savedMs, lost: savedMs + dayMs, nowMs: savedMs - 20 * dayMs },
])(
  'with clocks that are $clocks, a record above the lost ones is due',
  ({ sequence, lost, nowMs }) => {
    const next = afterLoss(saved(sequence), nowMs);
    expect(next.record).toBeNull();
    expect(next.sequence).toBeGreaterThan(lost);
  },
);

test('with right clocks the sequence stays the time, so a later restore gets above it', () => {
  expect(afterLoss(saved(savedMs), savedMs + dayMs).sequence).toBe(savedMs + dayMs);
});

test('a name without its key keeps the record that it has', () => {
  const ipns: Ipns = { ...saved(savedMs), isKeyMissing: true };
  expect(afterLoss(ipns, savedMs + dayMs).record).toEqual(ipns.record);
});
