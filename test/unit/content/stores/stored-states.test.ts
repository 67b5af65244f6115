/** The numbers are a stored format, so these tests spell them out. */
import { expect, test } from 'vitest';
import * as states from '#content/stores/stored-states.ts';

test.each([
  [-1, 'pin'],
  [0, 'releasing'],
  [4, 'block'],
  [2 ** 40 - 1, 'block'],
  [2 ** 40, 'span'],
])('the parent %d is a %s', (parent, kind) => {
  expect(states.parentKindOf(parent)).toBe(kind);
});

test.each([
  [0x55, 28],
  [0x70, 29],
  [0x71, 30],
  [0x0129, 31],
])('block 7 under the codec %d is the node %d', (code, node) => {
  expect(states.nodeOfBlock(7, states.kindOfCid({ code }))).toBe(node);
  expect([states.blockOf(node), states.codecOfNode(node)]).toEqual([7, code]);
});

test.each([
  [-1, 3, 'lost'],
  [0, -1, 'broken'],
  [0, 0, 'doubted'],
  [0, 1, 'doubted'],
  [0, 2, 'whole'],
  [9, 3, 'whole'],
])('%d bytes with the stamp %d, under the floor 2, are %s', (bytes, stamp, wholeness) => {
  expect(states.wholenessOf({ bytes, stamp }, 2)).toBe(wholeness);
});

test.each([
  [1, 'pin'],
  [0, 'orphans'],
  [-1, 'work'],
  [1 - 2 ** 52, 'work'],
  [-(2 ** 52), 'migrated'],
])('the GC lease %d is of the kind %s', (gcLease, kind) => {
  expect(states.gcLeaseKindOf(gcLease)).toBe(kind);
});
