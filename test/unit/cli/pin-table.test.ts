import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { pinItems } from '#cli/pin-import.ts';

const cid = 'QmUB9Nr7RpqNYQpyh4W9r3RQNttiPQ6BQ9iQLkw9LztJFz';
const read = (column: string, cell: string) =>
  Readable.from(pinItems(Readable.from([Buffer.from(`cid,${column}\n${cid},${cell}`)]))).toArray();

test.each([
  ['2131-03-04T12:00:00Z', '2131-03-04T12:00:00Z'],
  ['2131-03-04 12:00:00 UTC', '2131-03-04T12:00:00Z'],
  ['2131-03-04T12:00:00+0530', '2131-03-04T12:00:00+05:30'],
  ['2131-03-04 12:00:00.5-05', '2131-03-04T12:00:00.5-05:00'],
])('a table may give an expiry as %s', async (cell, expiresAt) => {
  expect((await read('expiresAt', cell))[0]).toMatchObject({ pin: { cid, expiresAt } });
});

test.each([
  ['min', 'n/a'],
  ['max', '2.5'],
  ['expiresAt', '2131-03-04 12:00:00'],
  ['expiresAt', '03/04/2131'],
])('the error for a bad %s names the column and the cell %s', async (column, cell) => {
  const error = expect.stringContaining(`${column}: got "${cell}"`);
  expect((await read(column, cell))[0]).toEqual({ line: 2, error });
});
