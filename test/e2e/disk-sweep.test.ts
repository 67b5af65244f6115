/** The cases of the sweep of disk faults that could cost content. sweep.long.test.ts has all. */
import { cases, sweep } from '../disk-faults/sweep.ts';

const sample = [
  'content/content.sqlite, index leaf: a flipped bit',
  'content/content.sqlite, header: a zeroed page',
  'content/content.sqlite-wal: a deletion',
  'content/blocks/rows/blocks.sqlite, index leaf: a zeroed page',
  'content/blocks/*/*.data: a read error',
  'log/header.?: a flipped bit',
  'catalog/catalog-*.sqlite, table internal: a flipped bit',
];

sweep(cases.filter(({ title }) => sample.includes(title)));
