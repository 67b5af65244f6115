/** The gate's sample of the table of daemons by troubles. */
import { test } from 'vitest';
import { runRows } from './troubles/run.ts';

test('a kubo is named and healed after a full disk', (context) =>
  runRows('one-kubo', ['fullDisk'], context));
