/** For whom a former authority key still speaks. */
import { expect, test } from 'vitest';
import type { NodeFile } from '#cluster/datadir/data-folder.ts';
import { countsAsMember } from '#cluster/node/node-identity.ts';

const file = (pastEpochs: string[]) => ({ state: 'member', pastEpochs }) as unknown as NodeFile;
const enrolled = { state: 'enrolled' } as unknown as NodeFile;
const members = [{ peerId: 'a' }];

test.each([
  ['a member', 'a', members, file([]), true],
  ['a stranger', 'x', members, file([]), false],
  ['anybody, for a machine that has just joined', 'a', [], enrolled, false],
  ['anybody, after a rejoin, until the log is there', 'a', [], file(['e1']), true],
  ['a stranger, after a rejoin, once it is there', 'x', members, file(['e1']), false],
])('%s', (_, peer, known, node, counts) => {
  expect(countsAsMember(peer, known, node)).toBe(counts);
});
