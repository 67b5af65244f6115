/** A seeded sample of the sweep of disk faults, and the cases that could cost content. */
import { prngFor } from '../disk-faults/harm.ts';
import { cases, sweep } from '../disk-faults/sweep.ts';

const always = [
  'content/content.sqlite, index leaf: a flipped bit',
  'content/content.sqlite, header: a zeroed page',
  'content/content.sqlite-wal: a deletion',
  'content/blocks/rows/blocks.sqlite, index leaf: a zeroed page',
  'content/blocks/*/*.data: a read error',
  'log/header.?: a flipped bit',
  'catalog/catalog-*.sqlite, table internal: a flipped bit',
];
const sampled = prngFor('sample').shuffle(cases).slice(0, 4);

sweep(cases.filter((one) => always.includes(one.title) || sampled.includes(one)));
