import { expect, test } from 'vitest';
import { pinsNote } from '../../web/src/pages/pins-note.ts';

type Page = Parameters<typeof pinsNote>[0];

test.each([
  ['every node runs', { state: 'alive' }, {}, 'none lacks copies', 'good'],
  ['a worker is down', { state: 'failed' }, {}, 'none below its minimum', 'plain'],
  ['a store is down', { state: 'alive' }, { unknown: [{}] }, 'none below its minimum', 'plain'],
  ['a witness is down', { state: 'failed', role: 'witness' }, {}, 'none lacks copies', 'good'],
  [
    'a pin was just added',
    { state: 'alive' },
    { underReplicated: 1, arriving: 1 },
    '1 just added, being copied',
    'plain',
  ],
  ['pins are short', { state: 'failed' }, { underReplicated: 2 }, '2 short of copies', 'warn'],
])('the note on pins when %s', (_, member, counts, note, tone) => {
  const page = {
    members: [{ role: 'worker', ...member }],
    replication: { pins: 8, underReplicated: 0, checking: 0, unknown: [], ...counts },
  };
  expect(pinsNote(page as unknown as Page)).toEqual({ note, tone });
});
