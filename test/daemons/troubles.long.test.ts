/** The table of daemons by troubles. Each row has its own cluster, and a cell for each daemon. */
import { test } from 'vitest';
import { type Row, rows, troubles } from './troubles/rows.ts';
import { runRows } from './troubles/run.ts';

test.for(Object.keys(rows) as Row[])('managed daemons: %s', (row, context) =>
  runRows('managed', [row], context),
);

test.for(Object.keys(troubles) as Row[])('external daemons: %s', (row, context) =>
  runRows('external', [row], context),
);
