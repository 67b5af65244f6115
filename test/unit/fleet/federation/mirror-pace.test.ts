/** When the mirror lists and compares. */
import { expect, test } from 'vitest';
import { createMirrorPace } from '#fleet/federation/mirror-pace.ts';

const inputs = { source: 'term 1, process 1', peers: 'a b', appliedIndex: 7 };

/** A mirror that took 1 s to list 20,000 pins, and has compared them all. */
function rested() {
  const clock = { ms: 1000 };
  const pace = createMirrorPace(() => clock.ms);
  pace.isRoundDue(inputs);
  pace.listed(0, 20_000);
  pace.scanned(false);
  expect(pace.isRoundDue(inputs)).toBe(true);
  pace.scanned(true);
  expect(pace.isRoundDue(inputs)).toBe(false);
  return { clock, pace };
}

test('a resting pinset is listed after 30 ms for each pin', () => {
  const { clock, pace } = rested();
  clock.ms = 599_999;
  expect([pace.isRoundDue(inputs), pace.listedAgoMs()]).toEqual([false, 599_999]);
  clock.ms = 600_000;
  expect([pace.isRoundDue(inputs), pace.isListDue()]).toEqual([true, true]);
});

test('while there is work, listing takes a twentieth of the time', () => {
  const { clock, pace } = rested();
  pace.noteWork();
  clock.ms = 19_999;
  expect([pace.isRoundDue(inputs), pace.isListDue()]).toEqual([true, false]);
  clock.ms = 20_000;
  expect(pace.isListDue()).toBe(true);
});

test('a new term or process is listed at once', () => {
  const { pace } = rested();
  expect(pace.isRoundDue({ ...inputs, source: 'term 1, process 2' })).toBe(true);
  expect([pace.isListDue(), pace.listedAgoMs()]).toEqual([true, null]);
});

test('a change in the catalog causes one round, and no listing', () => {
  const { pace } = rested();
  const changed = { ...inputs, appliedIndex: 8 };
  expect([pace.isRoundDue(changed), pace.isRoundDue(changed)]).toEqual([true, false]);
});

test('other peers cause a scan of all pins, also from the middle', () => {
  const { pace } = rested();
  const changed = { ...inputs, peers: 'a b c' };
  pace.scanned(false);
  const due = [true, false, true].map((isAtStart) => {
    const isDue = pace.isRoundDue(changed);
    pace.scanned(isAtStart);
    return isDue;
  });
  expect([...due, pace.isRoundDue(changed)]).toEqual([true, true, true, false]);
});
