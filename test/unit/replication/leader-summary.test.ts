/** The figures of all pins on a node that doesn't lead are those of the leader, or none. */
import { expect, test } from 'vitest';
import { createLeaderSummary } from '#replication/replication.ts';

const summary = { pins: 4, underReplicated: 1, overReplicated: 0, fetching: 0, failed: 0 };

test("the leader's summary counts while reports reach it, and longer in a large cluster", () => {
  let nowMs = 5000;
  let members = 5;
  const told = createLeaderSummary(
    () => nowMs,
    () => members,
  );
  expect(told.now()).toBeNull();
  told.note(summary);
  nowMs += 6000;
  expect(told.now()).toEqual(summary);
  nowMs += 1000;
  expect(told.now()).toBeNull();
  members = 100;
  expect(told.now()).toEqual(summary);
  told.note(null);
  expect(told.now()).toBeNull();
});
