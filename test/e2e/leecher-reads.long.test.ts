/** Leechers in the lab of distant sites. */
import { test } from 'vitest';
import { runInLab } from '../lab/run.ts';

test('the first read of a leecher reaches holders that it cannot dial', (context) =>
  runInLab(context, 'leecherReads'));
